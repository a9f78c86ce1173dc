package deploy_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	adapter "sigs.k8s.io/prometheus-adapter/pkg/config"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// scaledObject is the part of a KEDA ScaledObject that the tests read.
type scaledObject struct {
	Spec struct {
		ScaleTargetRef struct{ Name string }
		Fallback       struct{ Behavior string }
		Triggers       []struct{ Metadata, AuthenticationRef map[string]string }

		MinReplicaCount, MaxReplicaCount int
	}
}

// scaler is a HorizontalPodAutoscaler or a ScaledObject.
type scaler struct {
	target string // the Deployment
	query  string // the PromQL query, or "" if the adapter has no rule for the metric
	perPod string // the target value per pod
}

func (m *manifest) allScalers(t *testing.T) (list []scaler) {
	t.Helper()
	queries := adapterQueries(t)
	for _, h := range m.scalers {
		e := h.Spec.Metrics[0].External
		list = append(list, scaler{h.Spec.ScaleTargetRef.Name, queries[e.Metric.Name], e.Target.AverageValue.String()})
	}
	for _, o := range m.scaled {
		trigger := o.Spec.Triggers[0].Metadata
		list = append(list, scaler{o.Spec.ScaleTargetRef.Name, oneLine(trigger["query"]), trigger["threshold"]})
	}
	return list
}

// adapterQueries returns prometheus-adapter's query for each metric, in the namespace leasehold.
func adapterQueries(t *testing.T) map[string]string {
	t.Helper()
	var rules adapter.MetricsDiscoveryConfig
	if err := yaml.UnmarshalStrict([]byte(read(t, "../prometheus/adapter.yaml")), &rules); err != nil {
		t.Fatal(err)
	}
	list := map[string]string{}
	for _, r := range rules.ExternalRules {
		list[r.Name.As] = oneLine(strings.ReplaceAll(r.MetricsQuery, "<<.LabelMatchers>>", `namespace="leasehold"`))
	}
	return list
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func TestAutoscalersFitTheirDeployments(t *testing.T) {
	t.Parallel()
	// A test in test/e2e/observability generates this page from the registered metrics.
	exported := read(t, rootDir+"/docs/reference/metrics.md")
	metric := regexp.MustCompile(`(\w+)\{`)
	eachDeployment(t, func(t *testing.T, m *manifest, w workload, cfg *config.Config) {
		for _, s := range m.allScalers(t) {
			if s.target != w.name {
				continue
			}
			if w.deployment.Spec.Replicas != nil {
				t.Errorf("%s sets replicas, so each apply would override the autoscaler", w.name)
			}
			if s.query == "" {
				t.Errorf("%s: no query serves the autoscaler's metric", w.name)
			}
			for _, name := range metric.FindAllStringSubmatch(s.query, -1) {
				if !regexp.MustCompile("`" + name[1] + "[`{]").MatchString(exported) {
					t.Errorf("%s: no process exports %s", w.name, name[1])
				}
			}
			slots := cfg.Worker.Slots
			if w.role() == config.RoleDispatcher {
				slots = cfg.Dispatcher.Slots
				if slots == 0 {
					for _, tool := range cfg.Tools {
						slots += tool.Slots
					}
				}
			}
			// The base has no tools, and therefore no dispatcher slots.
			if perPod, _ := strconv.Atoi(s.perPod); perPod < 1 || slots > 0 && perPod > slots {
				t.Errorf("%s: the target is %q per pod, but a pod has %d slots", w.name, s.perPod, slots)
			}
		}
	})
}

func TestKEDAKeepsItsReplicasWithoutPrometheus(t *testing.T) {
	t.Parallel()
	objects := slices.Concat(overlay(t, "production-keda").scaled, overlay(t, withKEDA).scaled)
	if len(objects) == 0 {
		t.Fatal("the overlay has no ScaledObject")
	}
	for _, o := range objects {
		if o.Spec.Fallback.Behavior != "currentReplicasIfHigher" {
			t.Errorf("%s may scale down while its load is unknown", o.Spec.ScaleTargetRef.Name)
		}
	}
}

func TestChartScalesEachDeploymentOnItsOwnWorkWithKEDA(t *testing.T) {
	t.Parallel()
	queries := adapterQueries(t)
	workers := func(job string) string {
		return strings.ReplaceAll(queries["leasehold_worker_demand"], `job="leasehold-worker"`, `job="`+job+`"`)
	}
	dispatchers := func(tools string) string {
		return strings.ReplaceAll(queries["leasehold_dispatcher_demand"], `namespace="leasehold"`, `namespace="leasehold"`+tools)
	}
	want := map[string]string{
		"leasehold-worker":     "2-20 at 8: " + workers("leasehold-worker"),
		"leasehold-reports":    "1-3 at 40: " + workers("leasehold-reports"),
		"leasehold-dispatcher": "2-10 at 16: " + dispatchers(`,tool!~"ship"`),
		"leasehold-shipping":   "2-4 at 16: " + dispatchers(`,tool=~"ship"`),
	}
	m := overlay(t, withKEDA)
	if len(m.scaled) != len(want) || len(m.scalers) != 0 {
		t.Fatalf("%d ScaledObjects and %d HorizontalPodAutoscalers", len(m.scaled), len(m.scalers))
	}
	for _, o := range m.scaled {
		name, trigger := o.Spec.ScaleTargetRef.Name, o.Spec.Triggers[0]
		settings := trigger.Metadata
		got := fmt.Sprintf("%d-%d at %s: %s", o.Spec.MinReplicaCount, o.Spec.MaxReplicaCount, settings["threshold"], oneLine(settings["query"]))
		if got != want[name] {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want[name])
		}
		if settings["serverAddress"] != "http://prometheus-operated.monitoring.svc:9090" || settings["authModes"] != "bearer" || trigger.AuthenticationRef["name"] != "prometheus" {
			t.Errorf("%s has the trigger %v", name, trigger)
		}
	}
	for tools, matcher := range map[string]string{"": "", `pdf\,fs.*`: `,tool=~"pdf|fs[.].*"`} {
		m := chart(t, "--set", "autoscaling.enabled=true,autoscaling.keda.enabled=true,dispatcher.pod.env.LEASEHOLD_SENDERS_ONLY_TOOLS="+tools)
		if got := m.allScalers(t)[0].query; got != dispatchers(matcher) {
			t.Errorf("with the tools %q, the query is %s", tools, got)
		}
	}
}

func TestGuideScalesAnExtraDeployment(t *testing.T) {
	t.Parallel()
	example := doctest.Blocks(doctest.Section(t, rootDir+"/docs/operations/scaling.md", "Scale automatically"), "yaml")[0]
	m := chart(t, "-f", valuesFile(t, example))
	if replicas := m.process(t, "leasehold-reports").deployment.Spec.Replicas; len(m.scaled) != 3 || replicas != nil {
		t.Errorf("%d ScaledObjects, and fixed replicas %v", len(m.scaled), replicas)
	}
}
