package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	adapter "sigs.k8s.io/prometheus-adapter/pkg/config"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/internal/config"
)

// scaledObject is what the relations are about of KEDA's.
type scaledObject struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		ScaleTargetRef  struct{ Name string }
		MinReplicaCount int32
		MaxReplicaCount int32
		Triggers        []struct {
			Type       string
			MetricType string
			Metadata   map[string]string
		}
	}
}

// scaler is one way to choose the number of a Deployment's pods.
type scaler struct {
	name, target string
	least, most  int32
	query        string // what Prometheus is asked; "" if nobody serves the metric
	each         string // how much of it is for one pod
}

func (m *manifest) allScalers(t *testing.T) (list []scaler) {
	t.Helper()
	queries := adapterQueries(t)
	for _, h := range m.scalers {
		s := scaler{name: h.Name, most: h.Spec.MaxReplicas}
		if r := h.Spec.ScaleTargetRef; r.Kind == "Deployment" && r.APIVersion == "apps/v1" {
			s.target = r.Name
		}
		if h.Spec.MinReplicas != nil {
			s.least = *h.Spec.MinReplicas
		}
		for _, metric := range h.Spec.Metrics {
			if e := metric.External; e != nil && e.Target.AverageValue != nil {
				s.query, s.each = queries[e.Metric.Name], e.Target.AverageValue.String()
			}
		}
		list = append(list, s)
	}
	for _, o := range m.scaled {
		s := scaler{name: o.Metadata.Name, target: o.Spec.ScaleTargetRef.Name, least: o.Spec.MinReplicaCount, most: o.Spec.MaxReplicaCount}
		for _, trigger := range o.Spec.Triggers {
			if trigger.Type == "prometheus" && trigger.MetricType == "AverageValue" {
				s.query, s.each = oneLine(trigger.Metadata["query"]), trigger.Metadata["threshold"]
			}
		}
		list = append(list, s)
	}
	return list
}

// adapterQueries are what prometheus-adapter asks for each metric that it serves, in
// the namespace of this installation.
func adapterQueries(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../prometheus/adapter.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var rules adapter.MetricsDiscoveryConfig
	if err := yaml.UnmarshalStrict(text, &rules); err != nil {
		t.Fatal(err)
	}
	list := map[string]string{}
	for _, r := range rules.ExternalRules {
		list[r.Name.As] = oneLine(strings.ReplaceAll(r.MetricsQuery, "<<.LabelMatchers>>", `namespace="leasehold"`))
	}
	return list
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func scalingFaults(t *testing.T, m *manifest, configs map[config.Role]*config.Config) (list []string) {
	t.Helper()
	exported := exportedMetrics(t)
	scaled := map[string]bool{}
	for _, s := range m.allScalers(t) {
		w := m.workload(s.target)
		if w == nil || w.deployment == nil {
			list = append(list, fmt.Sprintf("scaler %s: there is no Deployment %q", s.name, s.target))
			continue
		}
		if scaled[s.target] {
			list = append(list, fmt.Sprintf("%s is scaled twice", s.target))
		}
		scaled[s.target] = true
		if w.deployment.Spec.Replicas != nil {
			list = append(list, fmt.Sprintf("%s: its number of pods is set back by each apply, and by scaler %s", s.target, s.name))
		}
		if s.least < 2 || s.most <= s.least {
			list = append(list, fmt.Sprintf("scaler %s: %d to %d pods", s.name, s.least, s.most))
		}
		used := usedMetrics(s.query)
		if len(used) == 0 {
			list = append(list, fmt.Sprintf("scaler %s: nobody serves its metric", s.name))
		}
		for _, name := range used {
			if !slices.Contains(exported, name) {
				list = append(list, fmt.Sprintf("scaler %s: no process exports %s", s.name, name))
			}
		}
		each, err := resource.ParseQuantity(s.each)
		cfg := configs[roleOf(*w)]
		if err != nil || cfg == nil {
			list = append(list, fmt.Sprintf("scaler %s: %q for each pod", s.name, s.each))
			continue
		}
		slots := int64(cfg.Worker.Slots)
		if roleOf(*w) == config.RoleDispatcher {
			if slots = int64(cfg.Dispatcher.Slots); slots == 0 {
				for _, tool := range cfg.Tools {
					slots += int64(tool.Slots)
				}
			}
			if slots == 0 {
				continue // no tools yet
			}
		}
		if each.Value() > slots || each.Value() < 1 {
			list = append(list, fmt.Sprintf("scaler %s: %s for each pod, which has %d slots: it would never be enough", s.name, s.each, slots))
		}
	}
	return list
}

// metric is the name of one of ours in a query; what follows tells it from a label
// and from a value.
var metricName = regexp.MustCompile(`\b(?:leasehold|lease|tool|workflow|protected)_[a-z_]+\b`)

func usedMetrics(query string) (list []string) {
	outside := regexp.MustCompile(`\{[^}]*\}`).ReplaceAllString(query, "{}")
	for _, name := range metricName.FindAllString(outside, -1) {
		for _, suffix := range []string{"_sum", "_count", "_bucket"} {
			name = strings.TrimSuffix(name, suffix)
		}
		list = append(list, name)
	}
	return list
}

// exportedMetrics are those of docs/reference/metrics.md, which a test in
// test/e2e/observability generates from what the programs register.
func exportedMetrics(t *testing.T) (list []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(rootDir, "docs", "reference", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z_]+)(?:\\{[^}]*\\})?` \\|").FindAllStringSubmatch(string(text), -1) {
		list = append(list, row[1])
	}
	if len(list) < 40 {
		t.Fatalf("docs/reference/metrics.md has %d metrics", len(list))
	}
	return list
}
