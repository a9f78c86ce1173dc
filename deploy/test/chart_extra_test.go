package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// The checks of all manifests also cover testdata/extras.yaml: logins, probes, grace periods, budgets and network policies.
const (
	withExtras      = "chart with extras"
	extraReconciler = "leasehold-reconciler-with-the-longest-name-of-all-45-ch"
)

func valuesFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func configText(t *testing.T, m *manifest, name string) string {
	t.Helper()
	return volumeFiles(t, m, *m.process(t, name).volume("config"), "/etc/leasehold")["config.yaml"]
}

// withoutMigration lists all processes but the migration Job, which validates the settings of every Deployment.
func withoutMigration(m *manifest) []workload {
	return slices.DeleteFunc(m.processes(), func(w workload) bool { return w.name == m.jobs[0].Name })
}

func TestExtraDeploymentsChangeNoOtherPod(t *testing.T) {
	t.Parallel()
	m := overlay(t, withExtras)
	without := chart(t, append(slices.Clone(chartValues[withExtras]), "--set", "extraDeployments=null")...)
	if len(m.deployments) != 8 || len(without.deployments) != 4 || len(m.budgets) != 8 {
		t.Fatalf("%d Deployments and %d budgets, and %d Deployments without the entries", len(m.deployments), len(m.budgets), len(without.deployments))
	}
	for _, w := range withoutMigration(without) {
		if got := m.process(t, w.name); !reflect.DeepEqual(got, w) {
			t.Errorf("%s has changed:\n got %v\nwant %v", w.name, got.pod, w.pod)
		}
	}
	if !reflect.DeepEqual(m.scalers, without.scalers) {
		t.Errorf("the autoscalers have changed: %v", m.scalers)
	}
}

func TestEachSelectorOfTheChartMatchesOneDeployment(t *testing.T) {
	t.Parallel()
	m := overlay(t, withExtras)
	check := func(what string, selector *metav1.LabelSelector, want string) {
		for _, d := range m.deployments {
			if got := selects(selector, d.Spec.Template.Labels); got != (d.Name == want) {
				t.Errorf("%s selects the pods of %s: %v", what, d.Name, got)
			}
		}
	}
	for _, d := range m.deployments {
		check("the Deployment "+d.Name, d.Spec.Selector, d.Name)
		check("the spread of "+d.Name, d.Spec.Template.Spec.TopologySpreadConstraints[0].LabelSelector, d.Name)
	}
	for _, s := range m.services {
		want, metrics := strings.CutSuffix(s.Name, "-metrics")
		if s.Name == "leasehold-callbacks" {
			want = "leasehold-reconciler"
		}
		check("the Service "+s.Name, &metav1.LabelSelector{MatchLabels: s.Spec.Selector}, want)
		if job := s.Labels[m.monitors[0].Spec.JobLabel]; metrics && job != want {
			t.Errorf("%s has the Prometheus job %s", want, job)
		}
		if problems := validation.IsDNS1035Label(s.Name); problems != nil {
			t.Errorf("%s: %s", s.Name, problems)
		}
	}
}

func TestExtraDeploymentsInheritAndOverrideTheirRolesValues(t *testing.T) {
	t.Parallel()
	m := overlay(t, withExtras)
	for name, want := range map[string]string{
		"leasehold-old":   "0 leasehold:v0 leasehold-worker 128Mi/512Mi pool=work tolerations=1 labels=/ KEPT=",
		"leasehold-heavy": "2 leasehold:v1 leasehold-heavy 128Mi/4Gi pool=large tolerations=0 labels=tools/large KEPT=role",
		"leasehold-plain": "2 leasehold:v1 leasehold-dispatcher 128Mi/512Mi pool=work tolerations=1 labels=tools/ KEPT=role",
		extraReconciler:   "2 leasehold:v1 lookups 64Mi/256Mi pool=work tolerations=1 labels=/ KEPT=",
	} {
		w := m.process(t, name)
		c, spec := w.container(), w.pod.Spec
		got := fmt.Sprintf("%d %s %s %s/%s pool=%s tolerations=%d labels=%s/%s KEPT=%s", *w.deployment.Spec.Replicas, c.Image, spec.ServiceAccountName,
			c.Resources.Requests.Memory(), c.Resources.Limits.Memory(), spec.NodeSelector["pool"], len(spec.Tolerations),
			w.pod.Labels["calls"], w.pod.Labels["size"], variable(c, "KEPT").Value)
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	if from := variable(m.process(t, "leasehold-heavy").container(), "ZONE").ValueFrom; from.FieldRef != nil || from.SecretKeyRef == nil {
		t.Errorf("the entry's variable does not replace the role's: %v", from)
	}
}

func TestExtraAccountsHaveTheirOwnIdentityAndTheirRolesAccess(t *testing.T) {
	t.Parallel()
	m := overlay(t, withExtras)
	if annotations, _ := m.account("leasehold-heavy"); fmt.Sprint(annotations) != "map[cloud:heavy]" || len(m.accounts) != 7 {
		t.Errorf("accounts: %v", m.accounts)
	}
	bound := map[string][]string{}
	for _, b := range m.bindings {
		for _, s := range b.Subjects {
			bound[b.Name] = append(bound[b.Name], s.Name)
		}
	}
	want := map[string][]string{
		"leasehold-witness-reader": {"leasehold-worker", "leasehold-dispatcher", "leasehold-heavy"},
		"leasehold-witness-writer": {"leasehold-reconciler", "leasehold-console", "lookups"},
	}
	if !reflect.DeepEqual(bound, want) {
		t.Errorf("the witness is open to %q", bound)
	}
}

func TestADeploymentsSettingsApplyOnlyToIt(t *testing.T) {
	t.Parallel()
	m := overlay(t, withExtras)
	const shared = "pprof=true [order] cache=64 [default] slots=10 batch=100"
	for name, want := range map[string]string{
		"leasehold-old":        "pprof=false [] cache=0 [default] slots=10 batch=100",
		"leasehold-worker":     "pprof=true [order] cache=64 [default.v2] slots=5 batch=100",
		"leasehold-dispatcher": "pprof=true [order] cache=64 [default] slots=10 batch=7",
		"leasehold-plain":      shared,
		"leasehold-console":    shared,
		auditName:              shared,
	} {
		cfg := loadConfig(t, m, m.process(t, name))
		w := cfg.Worker
		if got := fmt.Sprintf("pprof=%v %v cache=%d %v slots=%d batch=%d", cfg.HTTP.Pprof, w.Workflows, w.CacheMiB, w.Queues, w.Slots, cfg.Dispatcher.ClaimBatch); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	// An older release would refuse even an empty section that it does not know.
	if text := configText(t, m, "leasehold-old"); strings.Contains(text, "prefilter") || strings.Contains(text, "dispatcher") {
		t.Errorf("unsetConfig has left:\n%s", text)
	}
}

func TestChangedSettingsRollOutOnlyTheirDeployment(t *testing.T) {
	t.Parallel()
	before := overlay(t, withExtras)
	after := chart(t, append(slices.Clone(chartValues[withExtras]), "--set", "extraDeployments.old.config.worker.cache_mib=1")...)
	if before.jobs[0].Name == after.jobs[0].Name {
		t.Error("the migration Job does not run again, so nothing validates the new settings")
	}
	for _, w := range withoutMigration(before) {
		if changed := !reflect.DeepEqual(after.process(t, w.name).pod, w.pod); changed != (w.name == "leasehold-old") {
			t.Errorf("%s is rolled out: %v", w.name, changed)
		}
	}
}

func TestOnlyTheOrdinaryReconcilersListenForCallbacks(t *testing.T) {
	t.Parallel()
	const tools = `config: {tools: [{name: ship, kind: http, callback: {secrets: [{file: /run/secrets/leasehold/tools/ship}]},
  config: {url: "https://ship.example.com/orders", capabilities: {class: none, max_request: 30s}}}]}`
	for _, place := range []string{
		"config.reconciler.callbacks.listen", "reconciler.config.reconciler.callbacks.listen",
		"env.LEASEHOLD_RECONCILER_CALLBACKS_LISTEN", "reconciler.pod.env.LEASEHOLD_RECONCILER_CALLBACKS_LISTEN",
	} {
		m := chart(t, "-f", valuesFile(t, tools), "--set", place+"=:9104,secrets.tools=leasehold-tools,extraDeployments.heavy.role=reconciler")
		if _, port := m.resolve("leasehold-callbacks.leasehold.svc", 80); port != 9104 {
			t.Errorf("with %s, the Service leads to port %d", place, port)
		}
		for name, want := range map[string]bool{"leasehold-reconciler": true, "leasehold-heavy": false} {
			w := m.process(t, name)
			listens, login := loadConfig(t, m, w).Reconciler.Callbacks.Listen != "", w.volume("callback-database") != nil
			if listens != want || login != want {
				t.Errorf("with %s, %s listens: %v; has the login: %v", place, name, listens, login)
			}
		}
	}
}

func TestSettingsOverAFileKeepTheTextOfItsOtherSections(t *testing.T) {
	t.Parallel()
	const tools = `tools:
- name: ship # Helm would change 12345678901234567890 and no
  kind: http
  config:
    url: https://ship.example.com/orders
    headers: {X-Gift: no}
    capabilities: {class: none, max_request: 30s}
`
	const file = "---\n\"worker\":\n  slots: 7\n# a comment\n  cache_mib: 8\n" + tools + "log: {level: debug}"
	m := chart(t, "--set-literal", "config="+file, "-f", valuesFile(t, "worker: {config: {worker: {cache_mib: 0}, http: {pprof: true}}, unsetConfig: [log.level]}"))
	if got, want := configText(t, m, "leasehold-worker"), "---\n"+tools+"http:\n  pprof: true\nworker:\n  cache_mib: 0\n  slots: 7\n"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := configText(t, m, "leasehold-dispatcher"); got != file {
		t.Errorf("the shared file has changed:\n%s", got)
	}
}

func TestChartNamesAWrongValueOfADeployment(t *testing.T) {
	t.Parallel()
	overlay(t, "chart")
	entry := func(fields string) string { return "extraDeployments: {x: {role: worker, " + fields + "}}\n" }
	long := strings.Repeat("x", 46)
	for _, c := range []struct{ values, want string }{
		{"extraDeployments: {x: {replicas: 1}}", "missing property 'role'"},
		{"extraDeployments: {x: {role: console}}", "/extraDeployments/x/role"},
		{"extraDeployments: {worker: {role: worker}}", "extraDeployments.worker: the chart already uses"},
		{"extraDeployments: {migrate: {role: worker}}", "extraDeployments.migrate: the chart already uses"},
		{"extraDeployments: {v1.2: {role: worker}}", "extraDeployments.v1.2: a name has"},
		{"extraDeployments: {" + long + ": {role: worker}}", long + ": a name has"},
		{"extraDeployments: {x: {role: reconciler, config: {reconciler: {callbacks: {listen: ':1'}}}}}", "extraDeployments.x sets reconciler.callbacks.listen"},
		{entry("replica: 1"), "'replica'"},
		{entry("replicas: -1"), "/extraDeployments/x/replicas"},
		{entry("config: file.yaml"), "/extraDeployments/x/config"},
		{entry("dsn: password=b"), "extraDeployments.x.dsn has a password"},
		{entry("serviceAccount: {name: leasehold-worker}"), "extraDeployments.x.serviceAccount.create"},
		{entry("unsetConfig: [worker.slot]") + "config: {worker: {slots: 1}}", "extraDeployments.x.unsetConfig has worker.slot,"},
		{entry("unsetConfig: [tools.0.name]") + "config: {tools: [{name: a}]}", "extraDeployments.x.unsetConfig has tools.0.name,"},
		{entry("config: {http: {listen: ':1'}}"), "extraDeployments.x.config has http.listen"},
		{entry("config: {worker: {queues: [a]}}") + "worker: {pod: {env: {LEASEHOLD_WORKER_QUEUES: b}}}", "LEASEHOLD_WORKER_QUEUES overrides it"},
		{entry("config: {worker: {slots: 2}}") + `config: '{"worker": {"slots": 1}}'`, "extraDeployments.x.config cannot change worker"},
	} {
		if _, err := renderChart("-f", valuesFile(t, c.values)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.values, err, c.want)
		}
	}
}

// guideExample renders an example of the guide's section on extra Deployments.
func guideExample(t *testing.T, index int, flags ...string) *manifest {
	t.Helper()
	examples := doctest.Blocks(doctest.Section(t, rootDir+"/docs/operations/deploy.md", "Add Deployments"), "yaml")
	return chart(t, append([]string{"-f", valuesFile(t, examples[index])}, flags...)...)
}

func TestGuideKeepsOldWorkersOnTheirQueue(t *testing.T) {
	t.Parallel()
	m := guideExample(t, 1)
	for name, want := range map[string]string{
		"leasehold-worker":    "leasehold:v1 [process worker] [default.v2]",
		"leasehold-worker-v1": "registry.example.com/shop/leasehold:v1 [process worker] [default]",
	} {
		w := m.process(t, name)
		if got := fmt.Sprintf("%s %v %v", w.container().Image, w.container().Args, loadConfig(t, m, w).Worker.Queues); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	if left := guideExample(t, 1, "--set", "extraDeployments.worker-v1=null").deployments; len(left) != 4 {
		t.Errorf("%d Deployments are left after the entry was removed", len(left))
	}
}

func TestGuideGivesAHeavyToolItsOwnSenders(t *testing.T) {
	t.Parallel()
	const tools = "tools: [{name: render, kind: http, config: {url: 'https://render.example.com/', capabilities: {class: none, max_request: 30s}}}]\n"
	m := guideExample(t, 0, "--set-literal", "config="+tools)
	for name, want := range map[string]string{
		"leasehold-dispatcher":       "only [] except [render] as leasehold-dispatcher",
		"leasehold-reconciler":       "only [] except [render] as leasehold-reconciler",
		"leasehold-heavy-dispatcher": "only [render] except [] as leasehold-heavy-dispatcher",
		"leasehold-heavy-reconciler": "only [render] except [] as leasehold-heavy-dispatcher",
	} {
		w := m.process(t, name)
		senders := loadConfig(t, m, w).Senders
		if got := fmt.Sprintf("only %v except %v as %s", senders.OnlyTools, senders.ExceptTools, w.pod.Spec.ServiceAccountName); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	// Only the Deployments that send get the key senders.
	for _, name := range []string{"leasehold-worker", "leasehold-console", auditName, m.jobs[0].Name} {
		if text := configText(t, m, name); text != tools {
			t.Errorf("%s has the configuration\n%s", name, text)
		}
	}
}
