package deploy_test

import (
	"slices"
	"strconv"
	"testing"
)

// postgresCluster is the part of a CloudNativePG Cluster that the tests read.
type postgresCluster struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		Instances             int
		EnableSuperuserAccess bool
		PostgreSQL            struct {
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
