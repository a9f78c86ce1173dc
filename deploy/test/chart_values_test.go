package deploy_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func (m *manifest) service(t *testing.T, name string) *corev1.Service {
	t.Helper()
	i := slices.IndexFunc(m.services, func(s *corev1.Service) bool { return s.Name == name })
	if i < 0 {
		t.Fatalf("there is no Service %s", name)
	}
	return m.services[i]
}

// Kubernetes expands $(NAME) only if NAME is earlier in the list.
func TestChartListsAVariableAfterThoseThatItNames(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", valuesFile(t, `
env:
  A_ESCAPED: $$(Z_LAST) $(MISSING) $(A_ESCAPED)
  DATABASE_URL: postgres://$(DB_LOGIN)@db/shop
  DB_LOGIN: shop:$(DB_PASSWORD)
  DB_PASSWORD: {valueFrom: {secretKeyRef: {name: db, key: password}}}
  E_CACHE: $(GOMEMLIMIT)
  PING: $(PONG)
  PONG: $(PING)
  Z_LAST: z
extraDeployments:
  more: {role: worker}
`))
	want := []string{"A_ESCAPED", "DB_PASSWORD", "DB_LOGIN", "DATABASE_URL", "GOMEMLIMIT", "E_CACHE", "PONG", "PING", "Z_LAST"}
	for _, w := range m.allPods() {
		for _, c := range slices.Concat(w.pod.Spec.InitContainers, w.pod.Spec.Containers) {
			var names []string
			for _, v := range c.Env {
				if !strings.Contains(v.Name, "LEASEHOLD_") {
					names = append(names, v.Name)
				}
			}
			if !slices.Equal(names, want) {
				t.Errorf("%s, container %s: %v", w.name, c.Name, names)
			}
		}
	}
}

func TestChangedIdentityReplacesThePodsOfItsAccount(t *testing.T) {
	t.Parallel()
	values := valuesFile(t, `
dispatcher: {serviceAccount: {annotations: {identity: wrong}}}
reconciler: {serviceAccount: {name: leasehold-dispatcher, create: false}}
extraDeployments:
  shared: {role: dispatcher}
  own: {role: dispatcher, serviceAccount: {annotations: {identity: wrong}}}
  guest: {role: worker, serviceAccount: {name: leasehold-own, create: false}}
`)
	before := map[string]string{}
	for _, w := range chart(t, "-f", values).allPods() {
		before[w.name] = w.pod.String()
	}
	for owner, want := range map[string]string{
		"dispatcher":           "audit dispatcher reconciler shared",
		"extraDeployments.own": "guest own",
		"console":              "console",
		"migrate":              "drop-logins migrate migrate-down",
	} {
		var replaced []string
		for _, w := range chart(t, "-f", values, "--set", owner+".serviceAccount.annotations.identity=right").allPods() {
			if before[w.name] != w.pod.String() {
				name, _, _ := strings.Cut(strings.TrimPrefix(w.name, "leasehold-"), "-1-") // the Job has a suffix
				replaced = append(replaced, name)
			}
		}
		if slices.Sort(replaced); strings.Join(replaced, " ") != want {
			t.Errorf("a new identity of %s replaces %v, want %s", owner, replaced, want)
		}
	}
}

func TestChartLabelsAndAnnotatesDeploymentsAndMetricsServices(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", valuesFile(t, `
worker:
  deploymentLabels: {team: shop, tier: gold, app.kubernetes.io/name: mine}
  deploymentAnnotations: {reload: "true"}
extraDeployments:
  more: {role: worker, deploymentLabels: {tier: silver}}
monitoring:
  enabled: true
  service: {labels: {team: shop, app.kubernetes.io/component: mine}, annotations: {scrape: "true"}}
`))
	for name, want := range map[string]string{"leasehold-worker": "shop gold true", "leasehold-more": "shop silver true", "leasehold-console": "  "} {
		d := m.process(t, name).deployment
		if got := d.Labels["team"] + " " + d.Labels["tier"] + " " + d.Annotations["reload"]; got != want || d.Labels["app.kubernetes.io/name"] != name {
			t.Errorf("%s: labels %v, annotations %v", name, d.Labels, d.Annotations)
		}
		if s := m.service(t, name+"-metrics"); s.Labels["team"] != "shop" || s.Annotations["scrape"] != "true" {
			t.Errorf("%s: labels %v, annotations %v", s.Name, s.Labels, s.Annotations)
		}
	}
	checkScrapes(t, m)
}

func TestServiceOfAnotherTypeIsReachableFromOutside(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", valuesFile(t, `
config: {reconciler: {callbacks: {listen: ":9104"}}}
console:
  service: {type: LoadBalancer, port: 443, loadBalancerSourceRanges: [203.0.113.0/24], labels: {team: shop}, annotations: {tls: "on"}}
reconciler:
  service: {type: NodePort, nodePort: 30104, externalTrafficPolicy: Local}
extraDeployments:
  more: {role: reconciler}
`))
	for name, want := range map[string]string{
		"leasehold-console":   "LoadBalancer 443 0 [203.0.113.0/24]  map[team:shop] map[tls:on]",
		"leasehold-callbacks": "NodePort 80 30104 [] Local map[] map[]",
	} {
		s := m.service(t, name)
		port := s.Spec.Ports[0]
		if got := fmt.Sprintf("%s %d %d %v %s %v %v", s.Spec.Type, port.Port, port.NodePort, s.Spec.LoadBalancerSourceRanges,
			s.Spec.ExternalTrafficPolicy, s.Labels, s.Annotations); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
		backend, target := m.resolve(name+".leasehold.svc", port.Port)
		if backend.namespace == "" || !m.reaches(internet, backend, target, corev1.ProtocolTCP) || m.reaches(internet, backend, 9100, corev1.ProtocolTCP) {
			t.Errorf("%s: the internet must reach port %d of %s, but not its metrics", name, target, backend.name)
		}
	}
}

func TestInitContainersRunBetweenTheSidecarsAndTheWaitForTheSchema(t *testing.T) {
	t.Parallel()
	m := chart(t, "-f", valuesFile(t, `
pod:
  sidecars: [{name: proxy, image: proxy}]
  initContainers: [{name: roots, image: all}]
worker:
  pod: {initContainers: [{name: warm, image: worker}, {name: roots, image: worker}]}
extraDeployments:
  more: {role: worker, pod: {initContainers: [{name: fonts, image: more}]}}
`))
	for name, want := range map[string]string{
		"leasehold-console": "proxy=proxy (stays) roots=all schema=leasehold:v1",
		"leasehold-worker":  "proxy=proxy (stays) roots=worker warm=worker schema=leasehold:v1",
		"leasehold-more":    "proxy=proxy (stays) roots=all fonts=more schema=leasehold:v1",
		m.jobs[0].Name:      "proxy=proxy (stays) roots=all",
	} {
		var got []string
		for _, c := range m.process(t, name).pod.Spec.InitContainers {
			got = append(got, c.Name+"="+c.Image)
			if c.RestartPolicy != nil {
				got = append(got, "(stays)")
			}
			if c.SecurityContext == nil {
				t.Errorf("%s: the standard `restricted` refuses %s", name, c.Name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s:\n got %v\nwant %s", name, got, want)
		}
	}
}

func TestChartRendersExtraObjectsAsTemplates(t *testing.T) {
	t.Parallel()
	const (
		asMap    = `{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {text: '{{ .Release.Namespace }} {{ "{{" }} kept }}'}}`
		asString = `"{apiVersion: v1, kind: Secret, metadata: {name: b}, stringData: {text: {{ quote .Values.image }} }}"`
	)
	for _, objects := range []string{"[%s, %s]", "{a: %s, b: %s, removed: null}"} {
		got := map[string]string{}
		for _, s := range chart(t, "-f", valuesFile(t, "extraObjects: "+fmt.Sprintf(objects, asMap, asString))).secrets {
			got[s.Name] = s.StringData["text"]
		}
		if !maps.Equal(got, map[string]string{"a": "leasehold {{ kept }}", "b": "leasehold:v1"}) {
			t.Errorf("%s: got %v", objects, got)
		}
	}
}

func TestChartCanLeaveOutTheNetworkPolicies(t *testing.T) {
	t.Parallel()
	if left := chart(t, "--set", "networkPolicy.enabled=false,extraDeployments.more.role=worker").policies; len(left) != 0 {
		t.Errorf("%d policies are left", len(left))
	}
}

// With --reuse-values, Helm gives the chart the defaults of the installed release, which lack the newer values.
func TestChartNeedsNoDefaultOfANewerValue(t *testing.T) {
	t.Parallel()
	flags := []string{"--set", "monitoring.enabled=true,autoscaling.enabled=true"}
	overlay(t, "chart")
	want, _ := renderChart(flags...)
	got, err := renderChart(append(flags, "--set", "networkPolicy=null,extraObjects=null,autoscaling.keda=null,"+
		"monitoring.service=null,monitoring.dashboards=null,monitoring.additionalRuleLabels=null")...)
	if err != nil || got != want {
		t.Errorf("the objects differ: %v", err)
	}
}

func TestChartNamesAWrongValueOfAnObject(t *testing.T) {
	t.Parallel()
	overlay(t, "chart")
	const keda = "autoscaling.enabled=true,autoscaling.keda.enabled=true,"
	for _, c := range []struct{ value, want string }{
		{"worker.deploymentLabels.tier=1", "/worker/deploymentLabels/tier"},
		{"extraDeployments.a.role=worker,extraDeployments.a.deploymentAnnotations.on=true", "/extraDeployments/a/deploymentAnnotations/on"},
		{"extraDeployments.a.role=reconciler,extraDeployments.a.service.port=1", "'service'"},
		{"worker.service.port=1", "/worker/service"},
		{"console.service.type=Headless", "/console/service/type"},
		{"console.service.nodePort=30000", "'type'"},
		{"console.service.type=NodePort,console.service.loadBalancerClass=a", "/console/service/type"},
		{"reconciler.service.type=NodePort", "reconciler.callbacks.listen"},
		{"pod.initContainers[0].name=a", "/pod/initContainers/0"},
		{"pod.initContainers[0].name=schema,pod.initContainers[0].image=a", "already has a container called schema"},
		{"extraObjects[0].kind=Secret", "/extraObjects/0"},
		{"networkPolicy.create=false", "'create'"},
		{"monitoring.additionalRuleLabels.severity=low", "/monitoring/additionalRuleLabels/severity"},
		{"monitoring.additionalRuleLabels.my-team=shop", "'my-team'"},
		{"monitoring.dashboards.labels.grafana_dashboard=1", "/monitoring/dashboards/labels/grafana_dashboard"},
		{"autoscaling.keda.serverAddress=prometheus:9090", "/autoscaling/keda/serverAddress"},
		{"autoscaling.keda.metadata.query=up", "/autoscaling/keda/metadata/query"},
		{"autoscaling.maxReplicas.console=3", "autoscaling.maxReplicas.console"},
		{"autoscaling.enabled=true,autoscaling.maxReplicas.a=3,extraDeployments.a.role=worker", "needs autoscaling.keda.enabled"},
		{keda + "worker.replicas=0", "worker.replicas must be"},
		{keda + "autoscaling.maxReplicas.a=1,extraDeployments.a.role=worker", "extraDeployments.a.replicas must be"},
	} {
		if _, err := renderChart("--set", c.value); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.value, err, c.want)
		}
	}
}
