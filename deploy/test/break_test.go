package deploy_test

import (
	"slices"
	"strings"
	"testing"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// fault breaks one place of a rendered overlay, and names what must be said of it.
type fault struct {
	name  string
	spoil func(m *manifest, worker *corev1.PodSpec)
	want  string
}

// A check that never fails looks exactly like a manifest without a fault.
func TestEachFaultIsFound(t *testing.T) {
	t.Parallel()
	for name, list := range map[string][]fault{
		"dev":             slices.Concat(podFaults, configFaults, releaseFaults, neighbourFaults),
		"production":      scalerFaults,
		"production-keda": kedaFaults,
		"production-cnpg": clusterFaults,
	} {
		for _, tt := range list {
			t.Run(tt.name, func(t *testing.T) {
				t.Parallel()
				m := overlay(t, name)
				if list := faults(t, m); len(list) > 0 {
					t.Fatalf("before: %q", list)
				}
				tt.spoil(m, podOf(m, "worker"))
				if got := strings.Join(faults(t, m), "\n"); !strings.Contains(got, tt.want) {
					t.Errorf("found %q, want %q in it", got, tt.want)
				}
			})
		}
	}
}

func podOf(m *manifest, name string) *corev1.PodSpec {
	return &m.workload("leasehold-" + name).pod.Spec
}

func settingsOf(m *manifest) map[string]string {
	return m.configMaps[slices.IndexFunc(m.configMaps, func(c *corev1.ConfigMap) bool { return strings.HasPrefix(c.Name, "leasehold-config") })].Data
}

func policyOf(m *manifest, name string) *networkingv1.NetworkPolicy {
	return m.policies[slices.IndexFunc(m.policies, func(p *networkingv1.NetworkPolicy) bool { return p.Name == name })]
}

var podFaults = []fault{
	{"namespace without a standard", func(m *manifest, _ *corev1.PodSpec) {
		delete(m.namespaces[0].Labels, "pod-security.kubernetes.io/enforce")
	}, "does not enforce"},
	{"object without a namespace", func(m *manifest, _ *corev1.PodSpec) {
		m.homes["Service leasehold-console"] = ""
	}, `Service leasehold-console is in namespace ""`},
	{"runs as somebody else", func(_ *manifest, w *corev1.PodSpec) {
		*w.SecurityContext.RunAsUser = 1000
	}, "does not run as 65532"},
	{"writable root", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].SecurityContext.ReadOnlyRootFilesystem = nil
	}, "may write to its root file system"},
	{"writable root of who runs first", func(_ *manifest, w *corev1.PodSpec) {
		w.InitContainers[0].SecurityContext.ReadOnlyRootFilesystem = nil
	}, "schema may write to its root file system"},
	{"token mounted", func(_ *manifest, w *corev1.PodSpec) {
		w.AutomountServiceAccountToken = nil
	}, "is given a token"},
	{"memory without a limit", func(_ *manifest, w *corev1.PodSpec) {
		delete(w.Containers[0].Resources.Limits, corev1.ResourceMemory)
	}, "no limit of its memory"},
	{"processor with a limit", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Resources.Limits[corev1.ResourceCPU] = resource.MustParse("1")
	}, "is throttled"},
	{"account of another", func(_ *manifest, w *corev1.PodSpec) {
		w.ServiceAccountName = "leasehold-dispatcher"
	}, "shares its service account"},
	{"spread by other pods", func(_ *manifest, w *corev1.PodSpec) {
		w.TopologySpreadConstraints[0].LabelSelector.MatchLabels["app.kubernetes.io/name"] = "worker"
	}, "by the pods of somebody else"},
	{"not spread over zones", func(_ *manifest, w *corev1.PodSpec) {
		w.TopologySpreadConstraints = w.TopologySpreadConstraints[1:]
	}, "is not spread over topology.kubernetes.io/zone"},
	{"selects nobody", func(m *manifest, _ *corev1.PodSpec) {
		m.workload("leasehold-worker").selector.MatchLabels["app.kubernetes.io/name"] = "worker"
	}, "does not select its own pods"},
	{"no budget", func(m *manifest, _ *corev1.PodSpec) {
		m.budgets[0].Spec.Selector.MatchLabels["app.kubernetes.io/name"] = "nobody"
	}, "has 0 disruption budgets"},
	{"budget that lets no node be drained", func(m *manifest, _ *corev1.PodSpec) {
		m.budgets[0].Spec.MaxUnavailable = &intstr.IntOrString{}
	}, "could not be drained"},
	{"service of nobody", func(m *manifest, _ *corev1.PodSpec) {
		m.services[0].Spec.Selector["app.kubernetes.io/name"] = "nobody"
	}, "finds the pods of 0 workloads"},
	{"service of another port", func(m *manifest, _ *corev1.PodSpec) {
		m.services[0].Spec.Ports[0].TargetPort = intstr.FromString("web")
	}, "has no port web"},
}

var configFaults = []fault{
	{"grace shorter than the drain", func(_ *manifest, w *corev1.PodSpec) {
		*w.TerminationGracePeriodSeconds = 15
	}, "is killed after 15s"},
	{"grace of the console without its pause", func(m *manifest, _ *corev1.PodSpec) {
		*podOf(m, "console").TerminationGracePeriodSeconds = 25
	}, "leasehold-console is killed after 25s"},
	{"console stops at once", func(m *manifest, _ *corev1.PodSpec) {
		podOf(m, "console").Containers[0].Lifecycle = nil
	}, "leasehold-console: preStop pauses for 0s"},
	{"worker pauses for nobody", func(m *manifest, w *corev1.PodSpec) {
		w.Containers[0].Lifecycle = podOf(m, "console").Containers[0].Lifecycle
	}, "leasehold-worker: preStop pauses for 5s"},
	{"probe of a port that is not there", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Ports[0].Name = "metrics"
	}, "probe's port admin is not there"},
	{"probe of a port that nobody listens on", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Ports[0].ContainerPort = 8080
	}, `listens on ":9101"`},
	{"console listens elsewhere", func(m *manifest, _ *corev1.PodSpec) {
		setEnv(podOf(m, "console"), "LEASEHOLD_CONSOLE_LISTEN", ":8088")
	}, `leasehold-console listens on ":8088" as http`},
	{"liveness asks for readiness", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].LivenessProbe.HTTPGet.Path = "/readyz"
	}, "has no liveness probe on /livez"},
	{"unknown key in the file", func(m *manifest, _ *corev1.PodSpec) {
		settingsOf(m)["config.yaml"] = "worker:\n  hartbeat_interval: 2s\n"
	}, "its configuration does not load"},
	{"unknown variable", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Env = append(w.Containers[0].Env, corev1.EnvVar{Name: "LEASEHOLD_DATABASE_DSN_FIEL", Value: "x"})
	}, "LEASEHOLD_DATABASE_DSN_FIEL"},
	{"connection string is not there", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].VolumeMounts = w.Containers[0].VolumeMounts[:1]
	}, "its configuration does not load"},
	{"worker with the tools' credentials", func(_ *manifest, w *corev1.PodSpec) {
		w.Volumes[1].Projected.Sources[0].Secret.Name = "leasehold-tools"
	}, "a stale worker would have a way"},
	{"worker with the dispatcher's role", func(m *manifest, w *corev1.PodSpec) {
		w.Volumes[1].Projected.Sources[0].Secret.Name = secretName(podOf(m, "dispatcher").Volumes[1])
	}, "of another role"},
	{"worker with what migrates", func(_ *manifest, w *corev1.PodSpec) {
		w.Volumes[1].Projected.Sources[0].Secret.Name = "leasehold-migrator-database"
	}, "of another role"},
	{"secret that nobody generates", func(m *manifest, _ *corev1.PodSpec) {
		m.secrets = m.secrets[:1]
	}, "neither generated nor in the README"},
	{"key that the secret has not", func(m *manifest, _ *corev1.PodSpec) {
		setEnv(podOf(m, "console"), "LEASEHOLD_CONSOLE_USERS_FILE", "/run/secrets/leasehold/console/people")
	}, `needs the key "people"`},
	{"volume that may be written", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].VolumeMounts[0].ReadOnly = false
	}, "may write to /etc/leasehold"},
}

func setEnv(pod *corev1.PodSpec, name, value string) {
	for i, v := range pod.Containers[0].Env {
		if v.Name == name {
			pod.Containers[0].Env[i].Value = value
		}
	}
}

var releaseFaults = []fault{
	{"job with a fixed name", func(m *manifest, _ *corev1.PodSpec) {
		m.jobs[0].Name = "leasehold-migrate"
	}, "is not named by its content"},
	{"process of another version", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Image = "leasehold-worker:v2"
	}, "is of another version"},
	{"who runs first of another version", func(_ *manifest, w *corev1.PodSpec) {
		w.InitContainers[0].Image = "leasehold:v2"
	}, "is of another version"},
	{"image without a tag", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Image = "leasehold-worker"
	}, "has no tag of its own"},
	{"image of whatever is the latest", func(m *manifest, _ *corev1.PodSpec) {
		m.sets[0].Spec.Template.Spec.Containers[0].Image = "postgres:latest"
	}, "has no tag of its own"},
	{"job that could not be applied again", func(m *manifest, _ *corev1.PodSpec) {
		m.jobs[0].Spec.Template.Spec.Volumes[0].Projected.Sources[0].Secret.Name += "-k5t9bm7f2d"
	}, "whose name follows its content"},
	{"job without an end", func(m *manifest, _ *corev1.PodSpec) {
		m.jobs[0].Spec.ActiveDeadlineSeconds = nil
	}, "may hang, or stay, for ever"},
	{"nobody waits for the schema", func(_ *manifest, w *corev1.PodSpec) {
		w.InitContainers = nil
	}, "waits 0s for the schema"},
	{"waits too short a time", func(_ *manifest, w *corev1.PodSpec) {
		w.InitContainers[0].Args[3] = "10m"
	}, "waits 10m0s for the schema"},
	{"roll-out given up too early", func(m *manifest, _ *corev1.PodSpec) {
		*m.workload("leasehold-worker").deployment.Spec.ProgressDeadlineSeconds = 600
	}, "counts as failed before"},
	{"old pods go before new ones are ready", func(m *manifest, _ *corev1.PodSpec) {
		m.workload("leasehold-worker").deployment.Spec.Strategy.RollingUpdate.MaxUnavailable.IntVal = 1
	}, "before new ones are ready"},
	{"somebody else runs first", func(_ *manifest, w *corev1.PodSpec) {
		w.InitContainers[0].Name = "wait"
	}, "runs before it"},
}

var neighbourFaults = []fault{
	{"nothing is closed", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "default-deny").Spec.PolicyTypes = nil
	}, "may reach port 80 of any pod of leasehold: true"},
	{"nothing is closed to the outside", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "default-deny").Spec.PolicyTypes = nil
		policyOf(m, "leasehold-names").Spec.PodSelector.MatchLabels = map[string]string{"app.kubernetes.io/part-of": "leasehold"}
	}, "any pod of leasehold may reach port 443 of the internet: true"},
	{"no names", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-names").Spec.Egress = nil
	}, "leasehold-worker may reach port 53 of DNS: false"},
	{"no database", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-database").Spec.PodSelector.MatchLabels["app.kubernetes.io/part-of"] = "all"
	}, "leasehold-worker may reach port 5432 of postgres: false"},
	{"database lets nobody in", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "postgres").Spec.Ingress = nil
	}, "leasehold-worker may reach port 5432 of postgres: false"},
	{"worker reaches tools", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-tools").Spec.PodSelector.MatchExpressions[0].Values = []string{"leasehold-worker", "leasehold-dispatcher", "leasehold-reconciler"}
	}, "leasehold-worker may reach port 443 of the internet: true"},
	{"dispatcher reaches no tool", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "payments").Spec.Ingress = nil
	}, "leasehold-dispatcher may reach port 8090 of payments: false"},
	{"dispatcher reaches the metadata", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-tools").Spec.Egress[0].To[0].IPBlock.Except = nil
	}, "the cloud's metadata: true"},
	{"metrics for everybody", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-metrics").Spec.Ingress[0].From = nil
	}, "somebody else's pod may reach port 9101"},
	{"metrics for nobody", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-metrics").Spec.Ingress[0].Ports[0].Port.StrVal = "metrics"
	}, "Prometheus may reach port 9101 of leasehold-worker: false"},
	{"console for nobody", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-console").Spec.Ingress = nil
	}, "an ingress may reach port 8080 of leasehold-console: false"},
}

var scalerFaults = []fault{
	{"scales nobody", func(m *manifest, _ *corev1.PodSpec) {
		m.scalers[0].Spec.ScaleTargetRef.Name = "leasehold"
	}, `there is no Deployment "leasehold"`},
	{"metric that nobody serves", func(m *manifest, _ *corev1.PodSpec) {
		m.scalers[0].Spec.Metrics[0].External.Metric.Name = "leasehold_demand"
	}, "nobody serves its metric"},
	{"scaled by the processor", func(m *manifest, _ *corev1.PodSpec) {
		m.scalers[0].Spec.Metrics = []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType}}
	}, "nobody serves its metric"},
	{"more for each pod than it has slots", func(m *manifest, _ *corev1.PodSpec) {
		*m.scalers[1].Spec.Metrics[0].External.Target.AverageValue = resource.MustParse("200")
	}, "it would never be enough"},
	{"number of its own", func(m *manifest, _ *corev1.PodSpec) {
		three := int32(3)
		m.workload("leasehold-worker").deployment.Spec.Replicas = &three
	}, "is set back by each apply"},
	{"one pod", func(m *manifest, _ *corev1.PodSpec) {
		*m.scalers[0].Spec.MinReplicas = 1
	}, "1 to 20 pods"},
	{"not scraped", func(m *manifest, _ *corev1.PodSpec) {
		m.monitors[0].Spec.Selector.MatchLabels["app.kubernetes.io/part-of"] = "leasehold"
	}, "leasehold-worker is scraped 0 times"},
	{"scraped at another port", func(m *manifest, _ *corev1.PodSpec) {
		m.monitors[0].Spec.Endpoints[0].Port = "http"
	}, "asks http of service"},
	{"console sends people elsewhere to sign in", func(m *manifest, _ *corev1.PodSpec) {
		settingsOf(m)["config.yaml"] += "\n" // kept valid below
		settingsOf(m)["config.yaml"] = strings.Replace(settingsOf(m)["config.yaml"], "console:\n",
			"console:\n  oidc: {issuer: 'https://id.example.com', client_id: x, viewers: [a]}\n", 1)
	}, "leasehold-console may reach port 443 of the internet: false"},
	{"traces that no policy lets out", func(m *manifest, _ *corev1.PodSpec) {
		settingsOf(m)["config.yaml"] += "\ntracing: {endpoint: 'http://collector.observability.svc:4318'}\n"
	}, "leasehold-worker may reach port 4318 of the collector: false"},
}

var kedaFaults = []fault{
	{"metric that nobody exports", func(m *manifest, _ *corev1.PodSpec) {
		m.scaled[0].Spec.Triggers[0].Metadata["query"] = "max(leasehold_runs_waiting)"
	}, "no process exports leasehold_runs_waiting"},
	{"scales somebody else", func(m *manifest, _ *corev1.PodSpec) {
		m.scaled[0].Spec.ScaleTargetRef.Name = "worker"
	}, `there is no Deployment "worker"`},
	{"scaled twice", func(m *manifest, _ *corev1.PodSpec) {
		m.scaled[0].Spec.ScaleTargetRef.Name = m.scaled[1].Spec.ScaleTargetRef.Name
	}, "is scaled twice"},
}

var clusterFaults = []fault{
	{"commits wait for nobody", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.PostgreSQL.Synchronous.Number = 0
	}, "may lose what was acknowledged"},
	{"durability that gives way", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.PostgreSQL.Synchronous.DataDurability = "preferred"
	}, "may lose what was acknowledged"},
	{"two servers", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.Instances = 2
	}, "stops all commits"},
	{"commits that do not wait", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.PostgreSQL.Parameters["synchronous_commit"] = "local"
	}, "synchronous_commit"},
	{"too few connections", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.PostgreSQL.Parameters["max_connections"] = "100"
	}, "all processes together may open"},
	{"contract that asks for less", func(m *manifest, _ *corev1.PodSpec) {
		settingsOf(m)["config.yaml"] = strings.Replace(settingsOf(m)["config.yaml"], "synchronous", "asynchronous", -1)
	}, "does not ask for it"},
	{"no witness", func(_ *manifest, w *corev1.PodSpec) {
		w.Containers[0].Env = slices.DeleteFunc(w.Containers[0].Env, func(v corev1.EnvVar) bool {
			return v.Name == "LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP"
		})
	}, "needs contract.witness"},
	{"updates by itself", func(m *manifest, _ *corev1.PodSpec) {
		settingsOf(m)["config.yaml"] = strings.NewReplacer("reopen: lossless", "", "platform_fences: true", "").Replace(settingsOf(m)["config.yaml"])
	}, "close the gate when nobody looks"},
	{"witness out of reach", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-witness").Spec.Egress = nil
	}, "leasehold-worker may reach port 6443 of the API server: false"},
	{"connections without TLS", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.PostgreSQL.PgHBA = nil
	}, "without TLS"},
	{"owner without the right to make roles", func(m *manifest, _ *corev1.PodSpec) {
		m.clusters[0].Spec.Bootstrap.InitDB.PostInitSQL = nil
	}, "may not make roles"},
	{"database for everybody", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-db").Spec.Ingress[0].From = nil
	}, "somebody else's pod may reach port 5432"},
	{"operator cannot look", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-db").Spec.Ingress[1].Ports = policyOf(m, "leasehold-db").Spec.Ingress[1].Ports[:1]
	}, "the database's operator may reach port 8000 of leasehold-db: false"},
	{"any database may be reached", func(m *manifest, _ *corev1.PodSpec) {
		policyOf(m, "leasehold-database").Spec.Egress[0].To = nil
	}, "may reach port 5432 of the internet: true"},
}
