package httptool

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
)

var update = flag.Bool("update", false, "write the table of answers into docs/reference/tools/")

const docs = "../../../docs/reference/tools/"

func TestDocsStatusAndPresetTablesMatchAdapter(t *testing.T) {
	t.Parallel()
	doctest.Generated(t, docs+"http.md", "answers", answerTable(), *update)
	doctest.Generated(t, docs+"http-presets.md", "presets", presetTable(), *update)
}

func presetTable() string {
	var b strings.Builder
	b.WriteString("| Preset | Class | Key | In progress | Key conflict | Query | Capabilities |\n|---|---|---|---|---|---|---|\n")
	for _, p := range presets() {
		c := p.config
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s | %s |\n", p.name, c.Capabilities.Class, keyCell(c.Key),
			statusCell(c, tools.InProgress), statusCell(c, tools.KeyConflict), queryCell(p), promiseCell(c.Capabilities))
	}
	return b.String()
}

func keyCell(k Key) string {
	var where []string
	for name, value := range map[string]string{"header": k.Header, "param": k.Param, "pointer": k.Pointer} {
		if value != "" {
			where = append(where, name+" `"+value+"`")
		}
	}
	if k.Format == "" {
		return ""
	}
	return strings.Join(append(where, "`"+k.Format+"`"), ", ")
}

func statusCell(c Config, kind tools.Kind) string {
	var list []string
	for _, r := range c.Answers {
		if r.Means == string(kind) {
			list = append(list, strings.TrimSpace(strings.Trim(fmt.Sprint(r.Status), "[]")+" "+strings.Join(append(slices.Clone(r.In), r.Contains...), ", ")))
		}
	}
	return strings.Join(list, "; ")
}

func queryCell(p preset) string {
	q := p.config.Query
	switch {
	case q == nil:
		return ""
	case p.item:
		return "GET `url`/`${key}`, owner"
	}
	return cmp.Or(q.Method, "GET") + " `url`, owner"
}

func promiseCell(c Promise) string {
	var list []string
	if c.Retention > 0 {
		list = append(list, fmt.Sprintf("retention %.0fh", c.Retention.Hours()))
	}
	if c.RejectsMismatch != nil {
		list = append(list, "rejects_mismatch")
	}
	if c.Repeatable != nil {
		list = append(list, "repeatable")
	}
	return strings.Join(list, ", ")
}

// answerTable renders the outcome of each status, grouping statuses with equal outcomes.
func answerTable() string {
	var rows []string
	of := make(map[string][]string)
	for status := 200; status < 600; status++ {
		row := answerRow(status)
		if row == answerRow(599) {
			continue // "any other"
		}
		if !slices.Contains(rows, row) {
			rows = append(rows, row)
		}
		of[row] = append(of[row], fmt.Sprint(status))
	}
	var b strings.Builder
	b.WriteString("| Status | First attempt | Resend | Query |\n|---|---|---|---|\n")
	for _, row := range rows {
		label := strings.Join(of[row], ", ")
		if row == answerRow(299) {
			label = "2xx except 202"
		}
		fmt.Fprintf(&b, "| %s %s\n", label, row)
	}
	fmt.Fprintf(&b, "| any other %s\n", answerRow(599))
	return b.String()
}

func answerRow(status int) string {
	first, _ := byHTTP(status, tools.ClassNone, 1)
	firstKey, _ := byHTTP(status, tools.ClassIdempotencyKey, 1)
	again, _ := byHTTP(status, tools.ClassNone, 2)
	againKey, _ := byHTTP(status, tools.ClassIdempotencyKey, 2)
	asked, _ := queryByHTTP(status)
	return fmt.Sprintf("| %s | %s | %s |", both(first, firstKey), both(again, againKey), asked)
}

func both(other, key tools.Kind) string {
	if other == key {
		return string(other)
	}
	return fmt.Sprintf("%s (idempotency_key: %s)", other, key)
}
