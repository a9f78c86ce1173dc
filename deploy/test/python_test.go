package deploy_test

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

const appToolsPort = 9122

// pythonApp returns the app's two processes. The sidecar is the only container of its workload.
func (m *manifest) pythonApp(t *testing.T) (sidecar, tools workload) {
	t.Helper()
	sidecar, found := m.process(t, "leasehold-worker").initContainer("workflows")
	all := m.workloads()
	i := slices.IndexFunc(all, func(w workload) bool { return w.name == "app-tools" })
	if i < 0 || !found {
		t.Fatal("the tools or the sidecar are missing")
	}
	return sidecar, all[i]
}

// documentedApp renders the production overlay with the additions of the guide.
func documentedApp(t *testing.T) *manifest {
	t.Helper()
	root := t.TempDir()
	if err := os.CopyFS(root, os.DirFS(k8sDir)); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(root, "overlays", "shop")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(read(t, rootDir+"/docs/operations/python-app.md"))
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte("resources: [../production]\n"+block[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := render(dir)
	if err != nil {
		t.Fatal(err)
	}
	return decode(t, text)
}

func TestPythonContainersHaveOnlyTheirOwnSecret(t *testing.T) {
	t.Parallel()
	m := documentedApp(t)
	worker := m.process(t, "leasehold-worker")
	sidecar, tools := m.pythonApp(t)
	secrets := map[workload]string{sidecar: "leasehold-app-workflows", tools: "leasehold-app-tools"}
	for _, w := range m.processes() {
		if describe, ok := w.initContainer("describe"); ok {
			secrets[describe] = "none"
		}
	}
	for w, secret := range secrets {
		apiToken := *w.pod.Spec.AutomountServiceAccountToken
		for _, mount := range w.container().VolumeMounts {
			if v := w.volume(mount.Name); v.EmptyDir == nil && secretName(*v) != secret || v.Name == "completed" {
				t.Errorf("%s mounts %s", w.name, v.Name)
			}
			apiToken = apiToken && mount.MountPath != "/var/run/secrets/kubernetes.io/serviceaccount"
		}
		if apiToken {
			t.Errorf("%s has a token for the Kubernetes API", w.name)
		}
		if !reflect.DeepEqual(w.container().SecurityContext, worker.container().SecurityContext) ||
			!reflect.DeepEqual(w.pod.Spec.SecurityContext, worker.pod.Spec.SecurityContext) {
			t.Errorf("%s has another security context than the worker", w.name)
		}
	}
}

// The guide lists the component after components/version, which has then set its images already.
func TestEachProcessDerivesItsEntriesFromTheOverlaysImages(t *testing.T) {
	t.Parallel()
	m := documentedApp(t)
	sidecar, _ := m.pythonApp(t)
	images := map[string]string{"describe": sidecar.container().Image, "complete": m.process(t, "leasehold-console").container().Image}
	for _, w := range m.processes() {
		for name, image := range images {
			step, found := w.initContainer(name)
			if found != (w.role() != config.RoleMigrator) || found && step.container().Image != image {
				t.Errorf("%s: got %v, want the image %s in all but the migration", step.name, step.pod.Spec.Containers, image)
			}
		}
	}
}

func TestPythonToolsAreReachedOnlyByTheirCallers(t *testing.T) {
	t.Parallel()
	m := documentedApp(t)
	tools, port := m.resolve("app-tools.leasehold.svc", appToolsPort)
	check := func(want bool, from, to endpoint, port int32) {
		if m.reaches(from, to, port, corev1.ProtocolTCP) != want {
			t.Errorf("%s can reach port %d of %s: %v, want %v", from.name, port, to.name, !want, want)
		}
	}
	for _, w := range m.workloads() {
		check(w.callsTools(), w.endpoint(), tools, port)
	}
	namesake := pod("a dispatcher of another namespace", "other", m.process(t, "leasehold-dispatcher").pod.Labels)
	for _, from := range []endpoint{namesake, prometheus, internet} {
		check(false, from, tools, port)
	}
	check(true, tools, dns, 53)
	check(false, tools, private, 5432)
	check(false, tools, internet, 443)
}

func TestPythonRolloutLetsWorkFinish(t *testing.T) {
	t.Parallel()
	sidecar, tools := documentedApp(t).pythonApp(t)
	for _, w := range []workload{sidecar, tools} {
		if c := w.container(); c.Image != "registry.example.com/shop:v1" || c.ReadinessProbe == nil {
			t.Errorf("%s has the image %s and the readiness probe %v", w.name, c.Image, c.ReadinessProbe)
		}
	}
	if c := sidecar.container(); c.RestartPolicy == nil || *c.RestartPolicy != corev1.ContainerRestartPolicyAlways || c.StartupProbe != nil {
		t.Error("the workflows must be a sidecar without a startup probe")
	}
	// In seconds: the longest timeout of a tool, and the server's waits for its connections and threads.
	const timeout, closing = 3600, 8
	preStop := tools.container().Lifecycle.PreStop.Sleep.Seconds
	if grace := *tools.pod.Spec.TerminationGracePeriodSeconds; preStop == 0 || grace <= preStop+closing+timeout {
		t.Errorf("the tools have a preStop of %d s and are killed after %d s", preStop, grace)
	}
	if tools.deployment.Spec.Strategy.RollingUpdate.MaxUnavailable.IntValue() != 0 {
		t.Error("a rollout removes old pods before new ones are ready")
	}
}
