package deploy_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

func TestMigrationJobLoadsTheSharedConfiguration(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		job, audit := m.process(t, m.jobs[0].Name), m.process(t, auditName)
		if v := job.volume("config"); v == nil || v.ConfigMap.Name != audit.volume("config").ConfigMap.Name {
			t.Fatalf("the Job has the volume %v", v)
		}
		if got, want := loadConfig(t, m, job), loadConfig(t, m, audit); len(got.Tools) != len(want.Tools) || got.Worker.DrainTimeout != want.Worker.DrainTimeout {
			t.Error("the Job does not read the file")
		}
	})
}

func TestChartsMigrationJobValidatesEachDeploymentsOwnSettings(t *testing.T) {
	t.Parallel()
	m := chart(t, "--set", "worker.config.worker.slotz=3,console.pod.env.LEASEHOLD_LOG_LEVEL=loud,console.pod.env.TOKEN=x,dispatcher.pod.env.TOKEN=x",
		"--set", "extraDeployments.pdf.role=dispatcher,extraDeployments.pdf.config.log.format=pdf")
	job := m.process(t, m.jobs[0].Name)
	if n := len(job.pod.Spec.InitContainers); n != 3 {
		t.Errorf("%d init containers, want one for each Deployment with settings", n)
	}
	for name, refused := range map[string]string{"worker": "worker.slotz", "console": "log.level", "pdf": "log.format"} {
		check, found := job.initContainer("check-" + name)
		if !found || !slices.Equal(check.container().Args, []string{"config", "validate", "--offline"}) {
			t.Fatalf("the Job does not validate %s", name)
		}
		_, environ := mountPod(t, m, check)
		if _, err := config.Load(config.Options{Environ: environ}); err == nil || !strings.Contains(err.Error(), refused) {
			t.Errorf("%s: got %v, want an error about %s", name, err, refused)
		}
		if variable(check.container(), "TOKEN").Name != "" {
			t.Errorf("the Job has the other variables of %s", name)
		}
	}
}

// A Job's template is immutable, and has the ConfigMap's name.
func TestAnotherConfigurationGivesAnotherMigrationJob(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(k8sDir)); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "overlays", "*", "config.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found %v: %v", files, err)
	}
	for _, file := range files {
		name := filepath.Base(filepath.Dir(file))
		if err := os.WriteFile(file, []byte("log: {level: warn}"), 0o600); err != nil {
			t.Fatal(err)
		}
		text, err := render(filepath.Dir(file))
		if err != nil {
			t.Fatal(err)
		}
		if job := decode(t, text).jobs[0]; job.Name == overlay(t, name).jobs[0].Name || strings.Contains(job.String(), "warn") {
			t.Errorf("%s: the Job keeps its name, or has a copy of the file: %v", name, job.ObjectMeta)
		}
	}
}

func TestMigrateDownRunsOnlyOnRequestAndWithTheMigratorsAccess(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		i := slices.IndexFunc(m.cronJobs, func(c *batchv1.CronJob) bool { return c.Name == "leasehold-migrate-down" })
		if i < 0 {
			t.Fatal("the CronJob is missing")
		}
		spec := m.cronJobs[i].Spec
		down, up := workload{name: m.cronJobs[i].Name, pod: &spec.JobTemplate.Spec.Template}, m.process(t, m.jobs[0].Name)
		if !*spec.Suspend || *spec.JobTemplate.Spec.BackoffLimit != 0 || down.pod.Spec.RestartPolicy != corev1.RestartPolicyNever {
			t.Error("it can run without a request")
		}
		if c := down.container(); !slices.Equal(c.Args, []string{"migrate", "down"}) || c.Image != up.container().Image {
			t.Errorf("it runs %q of %s", c.Args, c.Image)
		}
		for key, value := range up.pod.Labels { // network policies select these
			if down.pod.Labels[key] != value {
				t.Errorf("its pod lacks the label %s=%s", key, value)
			}
		}
		if down.pod.Spec.ServiceAccountName != up.pod.Spec.ServiceAccountName || secretName(*down.volume("database")) != secretName(*up.volume("database")) {
			t.Error("it has another account or login than the migration Job")
		}
		loadConfig(t, m, down)
	})
}
