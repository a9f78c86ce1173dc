package deploy_test

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
)

// postgresCluster is what the relations are about of CloudNativePG's.
type postgresCluster struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		Instances             int
		ImageName             string
		PrimaryUpdateStrategy string
		EnableSuperuserAccess bool
		PostgreSQL            struct {
			Synchronous struct {
				Method         string
				Number         int
				DataDurability string
				FailoverQuorum bool
			}
			Parameters map[string]string
			PgHBA      []string `json:"pg_hba"`
		} `json:"postgresql"`
		Bootstrap struct {
			InitDB struct {
				Database, Owner string
				PostInitSQL     []string
				Secret          struct{ Name string }
			} `json:"initdb"`
		}
	}
}

func (c *postgresCluster) party() party {
	return party{
		name: c.Metadata.Name, namespace: c.Metadata.Namespace, address: netip.MustParseAddr("10.9.8.6"),
		home:   map[string]string{"kubernetes.io/metadata.name": c.Metadata.Namespace},
		labels: map[string]string{"cnpg.io/cluster": c.Metadata.Name},
	}
}

// besidePool are the connections of a process beside its pool, and besideMigration
// those of migrations and operators (docs/operations/scaling.md, Connections).
const (
	besidePool      = 4
	besideMigration = 4
)

// databaseFaults holds the example of a highly available database against what the
// contract asks of one.
func databaseFaults(m *manifest, configs map[config.Role]*config.Config) (list []string) {
	for _, c := range m.clusters {
		fault := func(format string, args ...any) {
			list = append(list, c.Metadata.Name+": "+fmt.Sprintf(format, args...))
		}
		s := c.Spec.PostgreSQL.Synchronous
		for role, cfg := range configs {
			if cfg.Contract.Durability != "synchronous" && role != config.RoleMigrator {
				fault("its commits wait for a standby, and the %s does not ask for it", role)
			}
			if cfg.Contract.WitnessFile+cfg.Contract.WitnessConfigMap == "" && role != config.RoleMigrator {
				fault("the %s has no witness: a restored copy may pass", role)
			}
		}
		if s.Number < 1 || s.DataDurability != "required" || !s.FailoverQuorum {
			fault("a failover may lose what was acknowledged: %+v", s)
		}
		if c.Spec.Instances < s.Number+2 {
			fault("the loss of one of %d instances stops all commits", c.Spec.Instances)
		}
		parameters := c.Spec.PostgreSQL.Parameters
		if level := parameters["synchronous_commit"]; level != "on" && level != "remote_apply" {
			fault("synchronous_commit is %q", level)
		}
		if have, err := strconv.Atoi(parameters["max_connections"]); err != nil || have < connections(m, configs) {
			fault("max_connections is %s; all processes together may open %d", parameters["max_connections"], connections(m, configs))
		}
		if cfg := configs[config.RoleReconciler]; cfg != nil && !cfg.Contract.PlatformFences && c.Spec.PrimaryUpdateStrategy != "supervised" {
			fault("an update would close the gate when nobody looks")
		}
		if c.Spec.EnableSuperuserAccess {
			fault("somebody may log in as a superuser")
		}
		init := c.Spec.Bootstrap.InitDB
		if !strings.Contains(strings.Join(init.PostInitSQL, ";"), "ALTER ROLE "+init.Owner+" CREATEROLE") {
			fault("whoever owns the database (%s) may not make roles", init.Owner)
		}
		if len(c.Spec.PostgreSQL.PgHBA) == 0 || c.Spec.PostgreSQL.PgHBA[0] != "hostnossl all all all reject" {
			fault("it takes connections without TLS")
		}
		if _, ok := requiredSecrets()[init.Secret.Name]; !ok {
			fault("the secret %q is not in the README", init.Secret.Name)
		}
		if tag := tagOf(c.Spec.ImageName); tag == "" || tag == "latest" {
			fault("image %s has no tag of its own", c.Spec.ImageName)
		}
		self := c.party()
		for _, flow := range []struct {
			from, to party
			port     int32
			want     bool
		}{
			{self, self, 5432, true},
			{self, self, 8000, true},
			{operator, self, 8000, true},
			{self, internet, 443, true}, // the Kubernetes API
			{self, names, 53, true},
			{neighbour, self, 5432, false},
			{internet, self, 5432, false},
		} {
			if m.reaches(flow.from, flow.to, flow.port, "TCP") != flow.want {
				fault("%s may reach port %d of %s: %v", flow.from.name, flow.port, flow.to.name, !flow.want)
			}
		}
	}
	return list
}

// connections is how many all processes may open at once, each with one pod more
// while a new version takes the old one's place.
func connections(m *manifest, configs map[config.Role]*config.Config) int {
	sum := besideMigration
	for _, w := range m.workloads() {
		cfg := configs[roleOf(w)]
		if !w.ours() || w.isJob() || cfg == nil {
			continue
		}
		pods := int32(1)
		if w.deployment != nil && w.deployment.Spec.Replicas != nil {
			pods = *w.deployment.Spec.Replicas
		}
		for _, h := range m.scalers {
			if h.Spec.ScaleTargetRef.Name == w.name {
				pods = h.Spec.MaxReplicas
			}
		}
		sum += int(pods+1) * (cfg.Database.MaxConns + besidePool)
	}
	return sum
}
