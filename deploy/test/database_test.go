package deploy_test

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/internal/config/sizing"
)

// postgresCluster is the part of a CloudNativePG Cluster that the tests read.
type postgresCluster struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		SmartShutdownTimeout  *int
		Instances             int
		EnableSuperuserAccess bool
		Resources             corev1.ResourceRequirements
		WALStorage            struct{ Size resource.Quantity }
		Plugins               []struct {
			Name          string
			IsWALArchiver bool
			Parameters    map[string]string
		}
		PostgreSQL struct {
			Synchronous struct {
				Number         int
				DataDurability string
				FailoverQuorum bool
			}
			Parameters map[string]string
			PgHBA      []string `json:"pg_hba"`
		} `json:"postgresql"`
	}
}

func (c *postgresCluster) endpoint() endpoint {
	return pod(c.Metadata.Name, c.Metadata.Namespace, map[string]string{"cnpg.io/cluster": c.Metadata.Name})
}

// The cluster test does not run the operator, which is what applies most of these settings.
func TestCloudNativePGIsDurableAndRequiresTLS(t *testing.T) {
	t.Parallel()
	m := overlay(t, "production-cnpg")
	spec := m.clusters[0].Spec
	sync := spec.PostgreSQL.Synchronous
	if sync.Number < 1 || sync.DataDurability != "required" || !sync.FailoverQuorum || spec.PostgreSQL.Parameters["synchronous_commit"] != "on" {
		t.Errorf("a failover may lose acknowledged commits: %+v", spec.PostgreSQL)
	}
	if spec.Instances < sync.Number+2 {
		t.Errorf("the loss of one of %d instances stops all commits", spec.Instances)
	}
	if wait := spec.SmartShutdownTimeout; wait == nil || *wait > 10 {
		t.Error("a stopping primary waits for pooled connections, which delays the promotion")
	}
	if spec.EnableSuperuserAccess || slices.Index(spec.PostgreSQL.PgHBA, "hostnossl all all all reject") != 0 {
		t.Error("the database accepts a superuser, or connections without TLS")
	}
	for _, w := range m.processes() {
		if c := loadConfig(t, m, w).Contract; w.deployment != nil && (c.Durability != "synchronous" || c.WitnessConfigMap == "") {
			t.Errorf("%s must require synchronous commits and have a witness: %+v", w.name, c)
		}
	}
}

func TestCloudNativePGAllowsEnoughConnections(t *testing.T) {
	t.Parallel()
	// docs/operations/scaling.md explains both numbers.
	const outsidePool, migrationsAndOperators = 4, 4
	m, need := overlay(t, "production-cnpg"), migrationsAndOperators
	for _, w := range m.processes() {
		if w.deployment == nil {
			continue
		}
		pods := w.deployment.Spec.Replicas
		for _, h := range m.scalers {
			if h.Spec.ScaleTargetRef.Name == w.name {
				pods = &h.Spec.MaxReplicas
			}
		}
		// A rollout adds one pod.
		need += int(*pods+1) * (loadConfig(t, m, w).Database.MaxConns + outsidePool)
	}
	if have, _ := strconv.Atoi(m.clusters[0].Spec.PostgreSQL.Parameters["max_connections"]); have < need {
		t.Errorf("max_connections is %d, but the processes may open %d", have, need)
	}
}

func TestCloudNativePGHasMemoryForAllItsConnections(t *testing.T) {
	t.Parallel()
	spec := overlay(t, "production-cnpg").clusters[0].Spec
	connections, err := strconv.ParseInt(spec.PostgreSQL.Parameters["max_connections"], 10, 64)
	buffers := resource.MustParse(strings.Replace(spec.PostgreSQL.Parameters["shared_buffers"], "B", "i", 1))
	if need := buffers.Value() + connections*sizing.SessionBytes; err != nil || spec.Resources.Limits.Memory().Value() < need {
		t.Errorf("the memory limit is %s, but the server may need %d MiB (%v)", spec.Resources.Limits.Memory(), need>>20, err)
	}
}

func TestCloudNativePGSettingsFitItsResources(t *testing.T) {
	t.Parallel()
	spec := overlay(t, "production-cnpg").clusters[0].Spec
	for _, tc := range []struct {
		setting   string
		of        *resource.Quantity
		low, high float64
	}{
		{"shared_buffers", spec.Resources.Requests.Memory(), 0.2, 0.4},
		// PostgreSQL applies the cap only at checkpoints, so the volume needs room beyond it.
		{"max_slot_wal_keep_size", &spec.WALStorage.Size, 0.25, 0.6},
	} {
		value := spec.PostgreSQL.Parameters[tc.setting]
		size, err := resource.ParseQuantity(strings.Replace(value, "B", "i", 1))
		if share := size.AsApproximateFloat64() / tc.of.AsApproximateFloat64(); err != nil || share < tc.low || share > tc.high {
			t.Errorf("%s is %q, want %v to %v of %s", tc.setting, value, tc.low, tc.high, tc.of)
		}
	}
}

func TestBackupComponentArchivesAndBacksUpTheCluster(t *testing.T) {
	t.Parallel()
	text, err := renderWith(k8sDir+"/overlays/production-cnpg", k8sDir+"/database/cnpg-backup")
	if err != nil {
		t.Fatal(err)
	}
	cluster := decode(t, text).clusters[0]
	if len(cluster.Spec.Plugins) != 1 || !cluster.Spec.Plugins[0].IsWALArchiver {
		t.Fatalf("the cluster archives no WAL: %+v", cluster.Spec.Plugins)
	}
	plugin, stored, scheduled := cluster.Spec.Plugins[0], false, false
	for doc := range strings.SplitSeq(text, "\n---\n") {
		var o struct {
			Kind     string
			Metadata struct{ Name, Namespace string }
			Spec     struct {
				Method, RetentionPolicy      string
				Cluster, PluginConfiguration struct{ Name string }
			}
		}
		if err := yaml.Unmarshal([]byte(doc), &o); err != nil {
			t.Fatal(err)
		}
		switch {
		case o.Metadata.Namespace != cluster.Metadata.Namespace:
		case o.Kind == "ObjectStore":
			stored = o.Metadata.Name == plugin.Parameters["barmanObjectName"] && o.Spec.RetentionPolicy != ""
		case o.Kind == "ScheduledBackup":
			scheduled = o.Spec.Cluster.Name == cluster.Metadata.Name && o.Spec.Method == "plugin" && o.Spec.PluginConfiguration.Name == plugin.Name
		}
	}
	if !stored || !scheduled {
		t.Errorf("the cluster has an object store with a retention policy: %t; a scheduled base backup: %t", stored, scheduled)
	}
}

// The overlay replaces the whole file, so a setting that production gains is easily lost.
func TestCloudNativePGHasTheProductionSettings(t *testing.T) {
	t.Parallel()
	sections := func(overlay string) (all map[string]json.RawMessage) {
		if err := yaml.Unmarshal([]byte(read(t, "../k8s/overlays/"+overlay+"/config.yaml")), &all); err != nil {
			t.Fatal(err)
		}
		return all
	}
	got := sections("production-cnpg")
	for name, want := range sections("production") {
		if !slices.Equal(got[name], want) {
			t.Errorf("%s is %s, want %s", name, got[name], want)
		}
	}
}
