//go:build suite

package observability_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func promtool(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	if err != nil {
		t.Errorf("promtool %s: %v (`.ci/setup.sh test` installs it)\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertRulesPassTheirPromtoolTests(t *testing.T) {
	t.Parallel()
	promtool(t, "check", "rules", "--lint=all", "--lint-fatal", rulesFile)
	promtool(t, "test", "rules", "../../../deploy/prometheus/rules_test.yaml")
	tests, err := os.ReadFile("../../../deploy/prometheus/rules_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules(t) {
		if !strings.Contains(string(tests), fmt.Sprintf(`alertname="%s", alertstate="firing", `, r.Alert)) {
			t.Errorf("nothing shows that %s fires", r.Alert)
		}
	}
}

// The test passes the dashboards' queries to promtool as recording rules.
func TestDashboardQueriesAreValidPromQL(t *testing.T) {
	t.Parallel()
	type record struct {
		Record string `yaml:"record"`
		Expr   string `yaml:"expr"`
	}
	var list []record
	for _, d := range dashboards(t) {
		for _, e := range d.expressions() {
			list = append(list, record{fmt.Sprintf("dashboard:query:%d", len(list)), e})
		}
	}
	raw, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboards", "rules": list}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "dashboards.yaml")
	if err := os.WriteFile(file, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
