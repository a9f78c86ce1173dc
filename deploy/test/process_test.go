package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

const (
	// stopGrace is the time that internal/app allows after the drain, to release leases and store results.
	stopGrace = 15 * time.Second
	// longestCall is the limit of a tool's timeout.
	longestCall = time.Hour
	// consoleDrain is the time that the console allows for requests in flight.
	consoleDrain = 5 * time.Second
)

func TestGracePeriodCoversShutdown(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, _ *manifest, w workload, cfg *config.Config) {
		drain := map[config.Role]time.Duration{
			config.RoleWorker:     cfg.Worker.DrainTimeout,
			config.RoleDispatcher: cfg.Dispatcher.DrainTimeout + longestCall,
			config.RoleReconciler: cfg.Reconciler.DrainTimeout + longestCall,
			config.RoleOperator:   consoleDrain,
		}[w.role()]
		var preStop time.Duration
		if l := w.container().Lifecycle; l != nil {
			preStop = time.Duration(l.PreStop.Sleep.Seconds) * time.Second
		}
		if grace := time.Duration(*w.pod.Spec.TerminationGracePeriodSeconds) * time.Second; grace <= preStop+drain+stopGrace {
			t.Errorf("%s is killed after %s, but needs more than %s + %s + %s", w.name, grace, preStop, drain, stopGrace)
		}
		// A Service still sends requests to a pod for a moment after it starts to terminate.
		if served := len(w.container().Ports) > 1; served != (preStop > 0) {
			t.Errorf("%s: preStop is %s; it receives requests: %v", w.name, preStop, served)
		}
	})
}

func TestPortsAndProbesMatchConfiguration(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, _ *manifest, w workload, cfg *config.Config) {
		c, got, want := w.container(), map[string]string{}, map[string]string{"admin": cfg.HTTP.Address(w.role())}
		switch {
		case w.role() == config.RoleOperator:
			want["http"] = cfg.Console.Listen
		case w.role() == config.RoleReconciler && cfg.Reconciler.Callbacks.Listen != "":
			want["callbacks"] = cfg.Reconciler.Callbacks.Listen
		}
		for _, p := range c.Ports {
			got[p.Name] = fmt.Sprint(":", p.ContainerPort)
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s has the ports %v, but listens on %v", w.name, got, want)
		}
		// A Service must reach the callback port while the gate is closed. The console's probe ignores the gate by itself.
		ready := "/readyz"
		if want["callbacks"] != "" {
			ready += "?exclude=gate&exclude=contract"
		}
		if path := c.ReadinessProbe.HTTPGet.Path; path != ready {
			t.Errorf("%s: the readiness probe gets %s, want %s", w.name, path, ready)
		}
		// The cluster test runs only readiness probes.
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe} {
			if probe == nil || probe.HTTPGet.Path != "/livez" || probe.HTTPGet.Port.StrVal != "admin" {
				t.Errorf("%s: startup and liveness probes must get /livez from the port admin", w.name)
			}
		}
	})
}

func TestRolloutOutlastsMigration(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, m *manifest, w workload, _ *config.Config) {
		args := w.pod.Spec.InitContainers[0].Args
		wait, _ := time.ParseDuration(args[slices.Index(args, "--wait")+1])
		migration := time.Duration(*m.jobs[0].Spec.ActiveDeadlineSeconds) * time.Second
		rollout := time.Duration(*w.deployment.Spec.ProgressDeadlineSeconds) * time.Second
		if migration >= wait || wait >= rollout {
			t.Errorf("%s: want migration %s < wait for the schema %s < rollout %s", w.name, migration, wait, rollout)
		}
		if w.deployment.Spec.Strategy.RollingUpdate.MaxUnavailable.IntValue() != 0 {
			t.Errorf("%s: a rollout removes old pods before new ones are ready", w.name)
		}
	})
}

// Otherwise a restart of the database while the reconcilers are replaced would need an operator.
func TestReconcilersHaveAWitnessOrALastingDisk(t *testing.T) {
	t.Parallel()
	overlays, err := os.ReadDir(k8sDir + "/overlays")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range overlays {
		m := overlay(t, folder.Name())
		for _, w := range m.processes() {
			if w.role() != config.RoleReconciler || loadConfig(t, m, w).Contract.WitnessConfigMap != "" {
				continue
			}
			c := w.container()
			if !slices.ContainsFunc(c.VolumeMounts, func(v corev1.VolumeMount) bool {
				return w.volume(v.Name).PersistentVolumeClaim != nil && slices.Contains(c.Env, corev1.EnvVar{Name: "STATE_DIRECTORY", Value: v.MountPath})
			}) {
				t.Errorf("%s of %s has neither", w.name, folder.Name())
			}
		}
	}
}

func TestFileWitnessReplacesTheConfigMapInProduction(t *testing.T) {
	t.Parallel()
	text, err := renderWith(k8sDir+"/overlays/production", k8sDir+"/components/witness")
	if err != nil {
		t.Fatal(err)
	}
	m := decode(t, text)
	for _, w := range m.processes() {
		if w.role() != config.RoleMigrator && loadConfig(t, m, w).Contract.WitnessFile == "" {
			t.Errorf("%s has no witness file", w.name)
		}
	}
}

func TestEditionComponentChangesNothing(t *testing.T) {
	t.Parallel()
	texts, err := rendered()
	if err != nil {
		t.Fatal(err)
	}
	if texts["base with edition-2"] != texts["base"] {
		t.Error("the component changes the base")
	}
	for name, text := range texts {
		if strings.Contains(text, "LEASEHOLD_EDITION") {
			t.Errorf("%s sets the edition", name)
		}
	}
}

func TestToolsHaveATemporaryFolderAndFailedJobsKeepTheirLog(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, w := range m.processes() {
			writable := slices.ContainsFunc(w.container().VolumeMounts, func(v corev1.VolumeMount) bool { return v.MountPath == "/tmp" && !v.ReadOnly })
			if !writable && w.role() != config.RoleMigrator {
				t.Errorf("%s cannot write to /tmp", w.name)
			}
			if w.deployment == nil && w.pod.Spec.RestartPolicy != corev1.RestartPolicyNever {
				t.Errorf("Kubernetes deletes the pod of %s when the Job fails", w.name)
			}
		}
	})
}
