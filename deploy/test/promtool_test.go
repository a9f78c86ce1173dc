//go:build release

package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// KEDA and the adapter must use the same queries. Queued work counts once, however many reconcilers report it.
func TestScalingQueriesCountQueuedAndActiveWork(t *testing.T) {
	t.Parallel()
	queries := adapterQueries(t)
	m := overlay(t, "production-keda")
	for _, s := range m.allScalers(t) {
		if want := queries[strings.ReplaceAll(s.target, "-", "_")+"_demand"]; s.query != want || want == "" {
			t.Errorf("KEDA's query is %q, the adapter's %q", s.query, want)
		}
	}
	// Two reconcilers each report 30 queued runs, and two workers execute 10 and 20. Seven operations
	// are queued, apart from those of the tool "other". Three calls are in flight, and none has ended.
	test := `
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - {series: 'leasehold_runs_ready{namespace="leasehold",pod="a",workflow="plan",queue="default"}', values: '30x20'}
      - {series: 'leasehold_runs_ready{namespace="leasehold",pod="b",workflow="plan",queue="default"}', values: '30x20'}
      - {series: 'leasehold_runs_ready{namespace="other",pod="a",workflow="plan",queue="default"}', values: '900x20'}
      # Backlogs that no worker of this Deployment serves.
      - {series: 'leasehold_runs_ready{namespace="leasehold",pod="a",workflow="typo",queue="default"}', values: '800x20'}
      - {series: 'leasehold_runs_ready{namespace="leasehold",pod="a",workflow="plan",queue="gpu"}', values: '700x20'}
      - {series: 'leasehold_worker_serves{namespace="leasehold",job="gpu",workflow="plan",queue="gpu"}', values: '1x20'}
      - {series: 'leasehold_worker_slots_in_use{namespace="leasehold",job="gpu"}', values: '5x20'}
      - {series: 'leasehold_worker_serves{namespace="leasehold",job="leasehold-worker",pod="c",workflow="plan",queue="default"}', values: '1x20'}
      - {series: 'leasehold_worker_serves{namespace="leasehold",job="leasehold-worker",pod="d",workflow="plan",queue="default"}', values: '1x20'}
      - {series: 'leasehold_worker_slots_in_use{namespace="leasehold",job="leasehold-worker",pod="c"}', values: '10x20'}
      - {series: 'leasehold_worker_slots_in_use{namespace="leasehold",job="leasehold-worker",pod="d"}', values: '20x20'}
      - {series: 'leasehold_operations_prepared{namespace="leasehold",pod="a",tool="charge"}', values: '7x20'}
      - {series: 'leasehold_operations_prepared{namespace="leasehold",pod="b",tool="charge"}', values: '7x20'}
      - {series: 'leasehold_operations_prepared{namespace="leasehold",pod="a",tool="other"}', values: '500x20'}
      - {series: 'leasehold_dispatch_calls_in_flight{namespace="leasehold",pod="e",tool="export"}', values: '3x20'}
    promql_expr_test:
      - {expr: 'workers', eval_time: 8m, exp_samples: [{labels: 'workers', value: 60}]}
      - {expr: 'dispatchers', eval_time: 8m, exp_samples: [{labels: 'dispatchers', value: 10}]}
  # No worker or dispatcher is up: the demand is still a number.
  - interval: 30s
    input_series:
      - {series: 'leasehold_runs_ready{namespace="leasehold",pod="a",workflow="plan",queue="default"}', values: '30x20'}
      - {series: 'leasehold_operations_prepared{namespace="leasehold",pod="a",tool="charge"}', values: '7x20'}
    promql_expr_test:
      - {expr: 'workers', eval_time: 8m, exp_samples: [{labels: 'workers', value: 0}]}
      - {expr: 'dispatchers', eval_time: 8m, exp_samples: [{labels: 'dispatchers', value: 7}]}
`
	rules := "groups:\n  - name: demand\n    rules:\n" +
		"      - record: workers\n        expr: " + strconv.Quote(queries["leasehold_worker_demand"]) +
		"\n      - record: dispatchers\n        expr: " + strconv.Quote(queries["leasehold_dispatcher_demand"]) + "\n"
	promtool(t, rules, test)
}

// A Prometheus evaluates each release's rules over all installations.
func TestAlertsWithATeamsLabelsCoverOnlyItsNamespace(t *testing.T) {
	t.Parallel()
	overlay(t, "chart")
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	check := func(test string) {
		text, err := helmTemplate(dir, "--set", "image=shop,monitoring.enabled=true,monitoring.additionalRuleLabels.team=shop,fingerprint="+fingerprint)
		if err != nil {
			t.Fatal(err)
		}
		rules, err := yaml.Marshal(decode(t, text).rules[0].Spec)
		if err != nil {
			t.Fatal(err)
		}
		promtool(t, string(rules), "rule_files: [rules.yaml]\n"+test)
	}
	check("tests: []") // the real rules still parse

	const rule = "spec: {groups: [{name: test, rules: [{alert: Down, expr: 'up == 0 or absent(other) # a comment'}]}]}"
	if err := os.WriteFile(filepath.Join(dir, "rules.yaml"), []byte(rule), 0o600); err != nil {
		t.Fatal(err)
	}
	check(`
tests:
  - interval: 1m
    input_series:
      - {series: 'up{namespace="leasehold"}', values: '0x2'}
      - {series: 'up{namespace="staging"}', values: '0x2'}
    alert_rule_test:
      - {alertname: Down, eval_time: 1m, exp_alerts: [{exp_labels: {team: shop, namespace: leasehold}}, {exp_labels: {team: shop}}]}
`)
}

// promtool runs a unit test of rules, which the test names as rules.yaml.
func promtool(t *testing.T, rules, test string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"rules.yaml": rules, "test.yaml": test} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput()
	if err != nil {
		t.Errorf("%v (`.ci/setup.sh test` installs promtool)\n%s", err, out)
	}
}
