package deploy_test

import (
	"fmt"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

const (
	chartDir    = "../helm"
	fingerprint = "f01234567"
	withKEDA    = "chart with KEDA"
)

// chartValues has the flags of each variant of the chart that the checks of all manifests cover.
// All narrow egress.apiServer as the guide advises.
var chartValues = map[string][]string{
	"chart":                 {"-f", "testdata/api-server.yaml"},
	"chart with everything": {"-f", "testdata/api-server.yaml", "-f", "testdata/everything.yaml"},
	"chart with extras":     {"-f", "testdata/api-server.yaml", "-f", "testdata/everything.yaml", "-f", "testdata/extras.yaml"},
	withKEDA:                {"-f", "testdata/api-server.yaml", "-f", "testdata/everything.yaml", "-f", "testdata/keda.yaml"},
}

func renderChart(flags ...string) (string, error) {
	return helmTemplate(chartDir, append([]string{"--set", "image=leasehold:v1,fingerprint=" + fingerprint}, flags...)...)
}

func helmTemplate(dir string, flags ...string) (string, error) {
	args := []string{"helm", "kubernetes-helm=4.2", "helm", "template", dir, "-n", "leasehold"}
	out, err := exec.Command(rootDir+"/.ci/with.sh", append(args, flags...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("helm: %w\n%s", err, out)
	}
	_, text, _ := strings.Cut(string(out), "---\n") // the first call also reports the installation
	return text, nil
}

func chart(t *testing.T, flags ...string) *manifest {
	t.Helper()
	overlay(t, "chart") // this installs Helm once
	text, err := renderChart(flags...)
	if err != nil {
		t.Fatal(err)
	}
	return decode(t, text)
}

// safeguards keeps the settings in which the chart and the overlays must agree.
func safeguards(pod corev1.PodSpec) corev1.PodSpec {
	containers := func(list []corev1.Container) (kept []corev1.Container) {
		for _, c := range list {
			kept = append(kept, corev1.Container{
				Name: c.Name, SecurityContext: c.SecurityContext, Lifecycle: c.Lifecycle,
				StartupProbe: c.StartupProbe, LivenessProbe: c.LivenessProbe, ReadinessProbe: c.ReadinessProbe,
			})
		}
		return kept
	}
	pod.InitContainers = containers(pod.InitContainers)
	pod.Containers = containers(pod.Containers)
	pod.Volumes = nil
	pod.ImagePullSecrets = nil
	return pod
}

func TestChartAndOverlaysHaveTheSameSecuritySettingsProbesAndGracePeriods(t *testing.T) {
	t.Parallel()
	helm, kustomize := chart(t), overlay(t, "production")
	helm.jobs[0].Name = kustomize.jobs[0].Name
	for _, w := range kustomize.processes() {
		if got, want := safeguards(helm.process(t, w.name).pod.Spec), safeguards(w.pod.Spec); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the chart has\n%s\nthe overlay has\n%s", w.name, &got, &want)
		}
	}
}

func TestChartFitsAHundredConnectionsDuringARollout(t *testing.T) {
	t.Parallel()
	// Apart from its pool, a process may LISTEN. A worker has two more connections for its leases.
	outsidePool := map[config.Role]int{config.RoleWorker: 3, config.RoleDispatcher: 1, config.RoleOperator: 1}
	const ofJob, spare = 3, 10
	m, steady := chart(t), 0
	for _, w := range m.processes() {
		if w.deployment != nil {
			steady += int(*w.deployment.Spec.Replicas) * (loadConfig(t, m, w).Database.MaxConns + outsidePool[w.role()])
		}
	}
	rollout := 2*steady + ofJob // every old pod may still drain
	documented := fmt.Sprintf("up to %d database connections, and %d during a rollout", steady, rollout)
	if rollout+spare > 100 || !strings.Contains(read(t, rootDir+"/docs/operations/deploy.md"), documented) {
		t.Errorf("the chart uses %s: too many, or not what the guide says", documented)
	}
}

func TestChartKeepsTheUsersSettings(t *testing.T) {
	t.Parallel()
	const file = "edition: 2\ndatabase: {max_conns: 20}\nconsole: {oidc: {issuer: 'https://id.example.com'}}\n# 12345678901234567890\n"
	m := chart(t, "--set-literal", "config="+file, "--set", "ingress.enabled=true,ingress.host=shop.example.com,secrets.env=all,secrets.toolsEnv=tools")
	cfg := loadConfig(t, m, m.process(t, "leasehold-console"))
	if cfg.Database.MaxConns != 20 || cfg.Console.UsersFile != "" || cfg.Console.PublicURL != "https://shop.example.com" {
		t.Errorf("%d connections, console %+v", cfg.Database.MaxConns, cfg.Console)
	}
	if !slices.ContainsFunc(m.configMaps, func(c *corev1.ConfigMap) bool { return c.Data["config.yaml"] == file }) {
		t.Error("the file has changed")
	}
	for _, w := range m.processes() {
		if from := w.container().EnvFrom; from[0].SecretRef.Name != "all" || (len(from) == 2) != w.callsTools() {
			t.Errorf("%s has the variables of %v", w.name, from)
		}
	}
}

func TestChartNamesAWrongValue(t *testing.T) {
	t.Parallel()
	overlay(t, "chart")
	for value, want := range map[string]string{
		"image=": "set image", "fingerprint=": "serve secrets", "dsn=x": "dsn", "worker.replica=3": "replica", "secrets.tool=x": "tool",
		"ingress.enabled=true": "ingress.host", "config=leasehold.yaml": "--set-file", "egress.tools[0].port=1": "port",
		"pod.sidecar[0].name=x": "sidecar", "pod.sidecars[0].name=x": "image", "worker.pod.spec.volumes=x": "volumes", "env.X.value=1": "valueFrom",
		"migrate.image=x": "image", "worker.dsn=postgres://a:b@db/shop": "worker.dsn has a password", "console.dsn=password=b": "console.dsn has a password",
		"reconciler.serviceAccount.name=leasehold-dispatcher":                      "reconciler.serviceAccount.create",
		"worker.serviceAccount.create=false,worker.serviceAccount.annotations.a=b": "worker.serviceAccount.annotations",
	} {
		if _, err := renderChart("--set", value); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}
