package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// allPods also returns the pods that drop logins and revert a migration, which few checks need.
func (m *manifest) allPods() []workload {
	pods := m.processes()
	for _, c := range m.cronJobs {
		if c.Name != auditName {
			pods = append(pods, workload{c.Name, c.Namespace, nil, &c.Spec.JobTemplate.Spec.Template})
		}
	}
	return pods
}

func variable(c *corev1.Container, name string) (found corev1.EnvVar) {
	for _, v := range c.Env {
		if v.Name == name {
			found = v
		}
	}
	return found
}

// volumeAt returns the name of the volume that a container mounts at path, or "".
func volumeAt(c *corev1.Container, path string) (name string) {
	for _, mount := range c.VolumeMounts {
		if mount.MountPath == path {
			name = mount.Name
		}
	}
	return name
}

// account returns the annotations of the service account that the chart creates under a name.
func (m *manifest) account(name string) (annotations map[string]string, created bool) {
	for _, a := range m.accounts {
		if a.Name == name {
			return a.Annotations, true
		}
	}
	return nil, false
}

func TestChartExtendsEveryPod(t *testing.T) {
	t.Parallel()
	pods := chart(t, "-f", "testdata/extended.yaml").allPods()
	if len(pods) != 8 {
		t.Fatalf("%d pods, want four Deployments and four Jobs", len(pods))
	}
	for _, w := range pods {
		spec := w.pod.Spec
		if w.pod.Labels["team"] != "shop" || w.pod.Annotations["mesh"] != "on" || !strings.HasPrefix(w.pod.Labels["app.kubernetes.io/name"], "leasehold-") {
			t.Errorf("%s: labels %v, annotations %v", w.name, w.pod.Labels, w.pod.Annotations)
		}
		if user := spec.SecurityContext; *user.RunAsUser != 1000660000 || user.FSGroup != nil || w.volume("socket") == nil {
			t.Errorf("%s: security context %v, volumes %v", w.name, user, spec.Volumes)
		}
		// As init containers that restart, sidecars start before the wait for the schema, outlast a drain and let a Job complete.
		for i, name := range []string{"proxy", "agent"} {
			c := spec.InitContainers[i]
			if c.Name != name || *c.RestartPolicy != corev1.ContainerRestartPolicyAlways || *c.SecurityContext.AllowPrivilegeEscalation {
				t.Errorf("%s: init container %d is %v", w.name, i, &c)
			}
		}
		for _, c := range slices.Concat(spec.InitContainers[2:], spec.Containers) {
			if volumeAt(&c, "/run/socket") != "socket" || variable(&c, "NODE").ValueFrom.FieldRef.FieldPath != "spec.nodeName" {
				t.Errorf("%s: container %v", w.name, &c)
			}
		}
	}
}

func TestChartKeepsARolesAdditionsToItsOwnPods(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", "testdata/extended.yaml")
	for name, want := range map[string]string{
		"leasehold-worker":     "existing leasehold-worker:v1 [] proxy:worker LIMIT=7 calls= dsn=",
		"leasehold-dispatcher": "tools with-tools:v1 [process dispatcher] proxy:all LIMIT=5000000 calls=tools dsn=host=db user=dispatcher",
		"leasehold-reconciler": "tools leasehold:v1 [process reconciler] proxy:all LIMIT=5000000 calls= dsn=",
		"leasehold-console":    "leasehold-console leasehold:v1 [console] proxy:all LIMIT=5000000 calls= dsn=",
		auditName:              "tools leasehold:v1 [failover audit] proxy:all LIMIT=5000000 calls=tools dsn=",
		m.jobs[0].Name:         "leasehold-migrate leasehold:v1 [serve setup] proxy:all LIMIT=5000000 calls= dsn=",
	} {
		w := m.process(t, name)
		c := w.container()
		got := fmt.Sprintf("%s %s %v %s LIMIT=%s calls=%s dsn=%s", w.pod.Spec.ServiceAccountName, c.Image, c.Args,
			w.pod.Spec.InitContainers[0].Image, variable(c, "LIMIT").Value, w.pod.Labels["calls"], variable(c, "LEASEHOLD_DATABASE_DSN").Value)
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
		if schema, waits := w.initContainer("schema"); waits && schema.container().Image != "leasehold:v1" {
			t.Errorf("%s waits for the schema with %s, which has no commands", name, schema.container().Image)
		}
	}

	worker := m.process(t, "leasehold-worker")
	if pool, grace := loadConfig(t, m, worker).Database.MaxConns, *worker.pod.Spec.TerminationGracePeriodSeconds; pool != 9 || grace != 150 {
		t.Errorf("the worker's own settings give it %d connections and %d s to stop", pool, grace)
	}
	if items := secretItems(*m.process(t, "leasehold-dispatcher").volume("database")); len(items) != 1 || items[0].Key != "ca.crt" {
		t.Errorf("a pod with its own login mounts %v of the derived one", items)
	}
}

func TestChartCreatesAndBindsTheNamedAccounts(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", "testdata/extended.yaml")
	tools, _ := m.account("tools")
	owner, _ := m.account("leasehold-migrate")
	if _, created := m.account("existing"); created || len(m.accounts) != 3 || tools["identity"] != "tools" || owner["identity"] != "owner" {
		t.Errorf("accounts: %v", m.accounts)
	}
	var bound []string
	for _, b := range m.bindings {
		for _, s := range b.Subjects {
			bound = append(bound, b.Name+" "+s.Name)
		}
	}
	want := []string{"leasehold-witness-reader existing", "leasehold-witness-reader tools", "leasehold-witness-writer tools", "leasehold-witness-writer leasehold-console"}
	if !slices.Equal(bound, want) {
		t.Errorf("the witness is open to %q", bound)
	}
}

// A Job's pod cannot change, and Argo CD always renders revision 1.
func TestMigrationJobIsRenamedWithItsPodAndRepeatedByASync(t *testing.T) {
	t.Parallel()
	var names []string
	for _, value := range []string{"enabled=true", "pod.labels.a=b", "migrate.pod.annotations.a=b", "migrate.serviceAccount.name=owner", "migrate.serviceAccount.annotations.a=b"} {
		job := chart(t, "--set", value).jobs[0]
		if slices.Contains(names, job.Name) || job.Annotations["argocd.argoproj.io/hook"] != "Sync" {
			t.Errorf("with %s, the Job is %s with %v", value, job.Name, job.Annotations)
		}
		names = append(names, job.Name)
	}
}

func TestChartRendersAsASubchart(t *testing.T) {
	t.Parallel()
	overlay(t, "chart")
	parent := t.TempDir()
	const parentChart = "{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: leasehold, version: '*', condition: leasehold.enabled}]}"
	if err := os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte(parentChart), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(parent, "charts", "leasehold"), os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	text, err := helmTemplate(parent, "--set", "leasehold.enabled=true,leasehold.image=shop,leasehold.worker.pod.env.LIMIT=5000,leasehold.fingerprint="+fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	if limit := variable(decode(t, text).process(t, "leasehold-worker").container(), "LIMIT"); limit.Value != "5000" {
		t.Errorf("LIMIT is %q", limit.Value)
	}
}
