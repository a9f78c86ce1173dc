//go:build suite

package observability_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const (
	rulesFile = "../../../deploy/prometheus/rules.yaml"
	runbooks  = "../../../docs/operations/runbooks.md"
	runbookAt = "https://github.com/leasehold/leasehold/blob/main/docs/operations/runbooks.md#"
)

type rule struct {
	Alert, Record, Expr string
	Labels, Annotations map[string]string
}

// rules returns the alerts.
func rules(t *testing.T) []rule {
	t.Helper()
	return slices.DeleteFunc(allRules(t), func(r rule) bool { return r.Alert == "" })
}

// allRules includes the recording rules.
func allRules(t *testing.T) []rule {
	t.Helper()
	raw, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(raw, &file); err != nil {
		t.Fatal(err)
	}
	var out []rule
	for _, g := range file.Groups {
		out = append(out, g.Rules...)
	}
	return out
}

var labelList = regexp.MustCompile(`\b(sum|max|min|count|count_values|avg)\s*\(|\b(by|on)\s*\([^)]*\)`)

// A rule that dropped these labels would mix the installations of one Prometheus.
func TestRulesKeepInstallationsApart(t *testing.T) {
	t.Parallel()
	for _, r := range allRules(t) {
		for _, list := range labelList.FindAllString(r.Expr, -1) {
			if !strings.Contains(list, "(cluster, namespace") {
				t.Errorf("%q drops the installation's labels in:\n%s", list, r.Expr)
			}
		}
	}
}

func TestAlertsAndRunbooksMatchOneToOne(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(runbooks)
	if err != nil {
		t.Fatal(err)
	}
	headings := regexp.MustCompile(`(?m)^### (Leasehold\w+)$`).FindAllStringSubmatch(string(page), -1)
	var have []string
	for _, h := range headings {
		have = append(have, h[1])
	}
	for _, r := range rules(t) {
		at := slices.Index(have, r.Alert)
		if at < 0 || r.Annotations["runbook_url"] != runbookAt+strings.ToLower(r.Alert) {
			t.Errorf("%s: the runbook %q is not there", r.Alert, r.Annotations["runbook_url"])
			continue
		}
		have = slices.Delete(have, at, at+1)
		if s := r.Labels["severity"]; s != "page" && s != "ticket" || r.Annotations["summary"] == "" {
			t.Errorf("%s: severity %q, summary %q", r.Alert, s, r.Annotations["summary"])
		}
		_, text, _ := strings.Cut(string(page), "\n### "+r.Alert+"\n\n")
		if !strings.HasPrefix(text, "*"+r.Labels["severity"]+"*. ") {
			t.Errorf("%s: the runbook does not say that it is a %s", r.Alert, r.Labels["severity"])
		}
	}
	if len(have) > 0 {
		t.Errorf("runbooks of alerts that there are not: %v", have)
	}
}

var (
	texts     = regexp.MustCompile(`"[^"]*"`)
	brackets  = regexp.MustCompile(`\{[^}]*\}|\[[^\]]*\]`)
	grouping  = regexp.MustCompile(`\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)`)
	functions = regexp.MustCompile(`[a-zA-Z_]\w*\s*\(`)
	words     = regexp.MustCompile(`\b[a-zA-Z_][\w:]*\b`)
	operators = []string{"and", "or", "unless", "bool", "offset", "group_left", "group_right"}
)

// metricsOf returns the metric names in a PromQL expression. It treats any unrecognised word as a
// name, because a false alarm is better than an empty panel.
func metricsOf(expr string) []string {
	for _, not := range []*regexp.Regexp{texts, brackets, grouping, functions} {
		expr = not.ReplaceAllString(expr, " ")
	}
	return slices.DeleteFunc(words.FindAllString(expr, -1), func(w string) bool { return slices.Contains(operators, w) })
}
