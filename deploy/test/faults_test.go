package deploy_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/leasehold/leasehold/internal/config"
)

// handBack is what a process may need after its drain (stopGrace in
// internal/app): to hand leases back, to store answers, to close.
const handBack = 15 * time.Second

// consoleDrain is how long the console answers requests that are under way
// (shutdownTimeout in internal/console).
const consoleDrain = 5 * time.Second

func TestRenderedManifestsHaveNoFault(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, fault := range faults(t, m) {
			t.Error(fault)
		}
	})
}

// faults judges one manifest by every relation.
func faults(t *testing.T, m *manifest) []string {
	t.Helper()
	list := namespaceFaults(m)
	configs := map[config.Role]*config.Config{}
	for _, w := range m.workloads() {
		list = append(list, securityFaults(w)...)
		list = append(list, mountFaults(m, w)...)
		list = append(list, selectorFaults(w)...)
		list = append(list, imageFaults(m, w)...)
		if !w.ours() {
			continue
		}
		cfg, err := configOf(t, m, w)
		if err != nil {
			list = append(list, fmt.Sprintf("%s: its configuration does not load: %v", w.name, err))
			continue
		}
		configs[roleOf(w)] = cfg
		if w.isJob() {
			continue // no probes, nothing to drain
		}
		list = append(list, graceFaults(w, cfg)...)
		list = append(list, portFaults(w, cfg)...)
		list = append(list, rolloutFaults(m, w)...)
	}
	list = append(list, jobFaults(m)...)
	list = append(list, serviceFaults(m)...)
	list = append(list, budgetFaults(m)...)
	list = append(list, networkFaults(m, configs)...)
	list = append(list, scalingFaults(t, m, configs)...)
	list = append(list, monitoringFaults(m)...)
	return append(list, databaseFaults(m, configs)...)
}

func namespaceFaults(m *manifest) (list []string) {
	var names []string
	for _, n := range m.namespaces {
		names = append(names, n.Name)
		for _, mode := range []string{"enforce", "audit", "warn"} {
			if n.Labels["pod-security.kubernetes.io/"+mode] != "restricted" {
				list = append(list, fmt.Sprintf("namespace %s does not %s the restricted standard", n.Name, mode))
			}
		}
	}
	for _, object := range slices.Sorted(maps.Keys(m.homes)) {
		if !slices.Contains(names, m.homes[object]) {
			list = append(list, fmt.Sprintf("%s is in namespace %q, which is not there", object, m.homes[object]))
		}
	}
	return list
}

// selectorFaults: whoever selects pods by labels must mean these.
func selectorFaults(w workload) (list []string) {
	if w.isJob() {
		return nil
	}
	if !selects(w.selector, w.pod.Labels) {
		list = append(list, w.name+" does not select its own pods")
	}
	spread := map[string]bool{}
	for _, c := range w.pod.Spec.TopologySpreadConstraints {
		spread[c.TopologyKey] = true
		if !selects(c.LabelSelector, w.pod.Labels) {
			list = append(list, fmt.Sprintf("%s is spread over %s by the pods of somebody else", w.name, c.TopologyKey))
		}
	}
	for _, key := range []string{"topology.kubernetes.io/zone", "kubernetes.io/hostname"} {
		if w.ours() && !spread[key] {
			list = append(list, fmt.Sprintf("%s is not spread over %s", w.name, key))
		}
	}
	return list
}

func selects(selector *metav1.LabelSelector, of map[string]string) bool {
	s, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && s.Matches(labels.Set(of))
}

// imageFaults: a tag that moves, or none, starts whatever is there that day.
func imageFaults(m *manifest, w workload) (list []string) {
	for _, c := range w.containers() {
		if tag := tagOf(c.Image); !m.isBase() && (tag == "" || tag == "latest") {
			list = append(list, fmt.Sprintf("%s: image %s has no tag of its own", w.name, c.Image))
		}
	}
	return list
}

// isBase reports whether an overlay's part, the version among it, is still missing.
func (m *manifest) isBase() bool {
	return strings.HasPrefix(m.name, "base") && !strings.HasSuffix(m.name, "version")
}

func graceFaults(w workload, cfg *config.Config) []string {
	drain := map[config.Role]time.Duration{
		config.RoleWorker:     cfg.Worker.DrainTimeout,
		config.RoleDispatcher: cfg.Dispatcher.DrainTimeout,
		config.RoleReconciler: cfg.Reconciler.DrainTimeout,
		config.RoleOperator:   consoleDrain,
	}[roleOf(w)]
	var grace, pause time.Duration
	if s := w.pod.Spec.TerminationGracePeriodSeconds; s != nil {
		grace = time.Duration(*s) * time.Second
	}
	if l := w.container().Lifecycle; l != nil && l.PreStop != nil && l.PreStop.Sleep != nil {
		pause = time.Duration(l.PreStop.Sleep.Seconds) * time.Second
	}
	var list []string
	if grace <= pause+drain+handBack {
		list = append(list, fmt.Sprintf("%s is killed after %s, but needs its preStop pause %s, its drain timeout %s, %s more, and a moment",
			w.name, grace, pause, drain, handBack))
	}
	// Requests go on coming for a moment to whoever is behind a Service.
	if served := roleOf(w) == config.RoleOperator || cfg.Reconciler.Callbacks.Listen != "" && roleOf(w) == config.RoleReconciler; served != (pause > 0) {
		list = append(list, fmt.Sprintf("%s: preStop pauses for %s; requests come to it: %v", w.name, pause, served))
	}
	return list
}

// listens are the addresses that a process listens on, by the name of their port.
func listens(w workload, cfg *config.Config) map[string]string {
	list := map[string]string{"admin": cfg.HTTP.Address(roleOf(w))}
	switch {
	case roleOf(w) == config.RoleOperator:
		list["http"] = cfg.Console.Listen
	case roleOf(w) == config.RoleReconciler && cfg.Reconciler.Callbacks.Listen != "":
		list["callbacks"] = cfg.Reconciler.Callbacks.Listen
	}
	return list
}

func portFaults(w workload, cfg *config.Config) (list []string) {
	c := w.container()
	listening := listens(w, cfg)
	for _, p := range c.Ports {
		if want := ":" + strconv.Itoa(int(p.ContainerPort)); listening[p.Name] != want {
			list = append(list, fmt.Sprintf("%s listens on %q as %s; its port is %s", w.name, listening[p.Name], p.Name, want))
		}
		delete(listening, p.Name)
	}
	for name, address := range listening {
		list = append(list, fmt.Sprintf("%s listens on %s, but has no port %s", w.name, address, name))
	}
	for _, probe := range []struct {
		name string
		is   *corev1.Probe
		path string
	}{
		{"startup", c.StartupProbe, "/livez"},
		{"liveness", c.LivenessProbe, "/livez"},
		{"readiness", c.ReadinessProbe, "/readyz"},
	} {
		if probe.is == nil || probe.is.HTTPGet == nil || probe.is.HTTPGet.Path != probe.path {
			list = append(list, fmt.Sprintf("%s has no %s probe on %s", w.name, probe.name, probe.path))
			continue
		}
		if port := probe.is.HTTPGet.Port; !hasPort(c, port) || port.String() != "admin" {
			list = append(list, fmt.Sprintf("%s: the %s probe's port %s is not there, or is not admin", w.name, probe.name, port.String()))
		}
	}
	return list
}

func hasPort(c *corev1.Container, port intstr.IntOrString) bool {
	return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool {
		return port.Type == intstr.String && p.Name == port.StrVal || port.Type == intstr.Int && p.ContainerPort == port.IntVal
	})
}

// rolloutFaults: a new version waits for its schema while the old one works, and
// nobody calls that a failure before the migration may have failed.
func rolloutFaults(m *manifest, w workload) (list []string) {
	var wait time.Duration
	for _, c := range w.pod.Spec.InitContainers {
		if len(c.Args) == 4 && slices.Equal(c.Args[:3], []string{"migrate", "status", "--wait"}) {
			wait, _ = time.ParseDuration(c.Args[3])
		}
		if c.Name != "schema" || repository(c.Image) != "leasehold" {
			list = append(list, fmt.Sprintf("%s: %s (%s) runs before it", w.name, c.Name, c.Image))
		}
	}
	for _, j := range m.jobs {
		if limit := j.Spec.ActiveDeadlineSeconds; limit != nil && wait <= time.Duration(*limit)*time.Second {
			list = append(list, fmt.Sprintf("%s waits %s for the schema; %s may take %ds", w.name, wait, j.Name, *limit))
		}
	}
	d := w.deployment
	if d == nil {
		return append(list, w.name+" is no Deployment")
	}
	if p := d.Spec.ProgressDeadlineSeconds; p == nil || time.Duration(*p)*time.Second <= wait {
		list = append(list, fmt.Sprintf("%s: a roll-out counts as failed before its pods give up waiting for the schema (%s)", w.name, wait))
	}
	if r := d.Spec.Strategy.RollingUpdate; r == nil || r.MaxUnavailable == nil || r.MaxUnavailable.IntValue() != 0 {
		list = append(list, w.name+": a roll-out takes old pods away before new ones are ready")
	}
	return list
}

// hashed is the end that kustomize gives to the name of what has a content.
var hashed = regexp.MustCompile(`-[bcdfghkmt2-9]{10}$`)

func jobFaults(m *manifest) (list []string) {
	for _, j := range m.jobs {
		c := j.Spec.Template.Spec.Containers[0]
		if !slices.Equal(c.Args, []string{"migrate", "up"}) || len(c.Command) != 0 {
			list = append(list, fmt.Sprintf("%s runs %v %v, not migrate up", j.Name, c.Command, c.Args))
		}
		if j.Spec.ActiveDeadlineSeconds == nil || j.Spec.TTLSecondsAfterFinished == nil {
			list = append(list, j.Name+" may hang, or stay, for ever")
		}
		if !hashed.MatchString(j.Name) {
			list = append(list, j.Name+" is not named by its content: the next version could not be applied")
		}
		for _, v := range j.Spec.Template.Spec.Volumes {
			if v.ConfigMap != nil || hashed.MatchString(secretName(v)) {
				list = append(list, fmt.Sprintf("%s mounts %s, whose name follows its content: it could not be applied again", j.Name, v.Name))
			}
		}
		for _, w := range m.workloads() {
			for _, x := range w.containers() {
				if w.ours() && tagOf(x.Image) != tagOf(c.Image) {
					list = append(list, fmt.Sprintf("%s is of another version (%s) than %s (%s)", w.name, x.Image, j.Name, c.Image))
				}
			}
		}
	}
	return list
}

// serviceFaults: a Service that finds nobody is silent about it.
func serviceFaults(m *manifest) (list []string) {
	for _, s := range m.services {
		found := 0
		for _, w := range m.workloads() {
			if w.namespace != s.Namespace || !labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(w.pod.Labels)) {
				continue
			}
			found++
			for _, p := range s.Spec.Ports {
				if !hasPort(w.container(), p.TargetPort) {
					list = append(list, fmt.Sprintf("service %s: %s has no port %s", s.Name, w.name, p.TargetPort.String()))
				}
			}
		}
		if found != 1 || len(s.Spec.Selector) == 0 {
			list = append(list, fmt.Sprintf("service %s finds the pods of %d workloads", s.Name, found))
		}
	}
	return list
}

func budgetFaults(m *manifest) (list []string) {
	for _, w := range m.workloads() {
		if !w.ours() || w.isJob() {
			continue
		}
		found := 0
		for _, b := range m.budgets {
			if b.Namespace != w.namespace || !selects(b.Spec.Selector, w.pod.Labels) {
				continue
			}
			found++
			if b.Spec.MaxUnavailable == nil || b.Spec.MaxUnavailable.IntValue() != 1 || b.Spec.UnhealthyPodEvictionPolicy == nil {
				list = append(list, fmt.Sprintf("budget %s: a node could not be drained, or too much of it", b.Name))
			}
		}
		if found != 1 {
			list = append(list, fmt.Sprintf("%s has %d disruption budgets", w.name, found))
		}
	}
	return list
}

func TestFileWitnessReplacesTheConfigMapInProduction(t *testing.T) {
	t.Parallel()
	text, err := renderWith(k8sDir+"/overlays/production", k8sDir+"/components/witness")
	if err != nil {
		t.Fatal(err)
	}
	m, err := decode("production with a witness file", text)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"worker", "dispatcher", "reconciler", "console"} {
		if cfg, err := configOf(t, m, *m.workload("leasehold-" + name)); err != nil || cfg.Contract.WitnessFile == "" {
			t.Errorf("the %s has no witness file: %v", name, err)
		}
	}
}
