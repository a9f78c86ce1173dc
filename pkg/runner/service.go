package runner

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
)

// Role is a part of Leasehold that a [Service] can run.
type Role string

// The roles.
const (
	RoleWorker     Role = "worker"
	RoleDispatcher Role = "dispatcher"
	RoleReconciler Role = "reconciler"
)

// Service runs roles inside your own program. It reads no flags or LEASEHOLD_ environment variables, and handles no
// signals. It opens a port only if reconciler.callbacks.listen is set. Cancel the context of [Service.Run] on SIGTERM.
// Otherwise each deploy leaves the outcome of the running tool calls unknown.
//
// Do not change or copy a Service while it runs.
type Service struct {
	Program Program
	// Roles selects the roles to run. Empty means all three.
	Roles []Role
	// DSNs holds each role's connection string. It sets database.roles.ROLE.dsn.
	DSNs map[Role]string
	// ConfigFile is an optional configuration file. Its http and log sections have no effect.
	ConfigFile string
	// Settings overrides configuration keys, such as {"worker.slots": "20"}.
	Settings map[string]string
	// Logger defaults to slog.Default().
	Logger *slog.Logger
	// Registerer holds the metrics while Run runs, each with the label "role". If it is nil, no metrics are exported.
	// Services that share a registry each need a distinguishing label from prometheus.WrapRegistererWith. If your
	// program exports its own pgxpool_* metrics, give the Service a separate registry.
	Registerer prometheus.Registerer

	embedded app.Embedded
}

// Run runs the roles until ctx ends, drains them, and returns nil. It waits for a database that is unreachable or not
// yet migrated. If the configuration is invalid, Run returns an error before any role starts. If one role fails, Run
// drains the others and returns that role's error. Run may be called again after it has returned.
func (s *Service) Run(ctx context.Context) error {
	roles, err := s.roles()
	if err != nil {
		return err
	}
	options := config.Options{File: s.ConfigFile, SetPlace: "Service"}
	for key, value := range s.Settings {
		options.Set = append(options.Set, key+"="+value)
	}
	for role, dsn := range s.DSNs {
		options.Set = append(options.Set, "database.roles."+string(role)+".dsn="+dsn)
	}
	return s.embedded.Run(ctx, roles, options, cmp.Or(s.Logger, slog.Default()), s.Registerer)
}

// Ready returns why the roles cannot work now, or nil. It corresponds to /readyz.
func (s *Service) Ready(ctx context.Context) error { return s.embedded.Ready(ctx) }

// Live returns an error if the service is not running or a role is stuck. Like /livez, it does not
// depend on the database.
func (s *Service) Live() error { return s.embedded.Live() }

func (s *Service) roles() ([]app.Role, error) {
	p, names := s.Program, s.Roles
	if len(names) == 0 {
		names = []Role{RoleWorker, RoleDispatcher, RoleReconciler}
	}
	var roles []app.Role
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch name {
		case RoleWorker:
			roles = append(roles, app.Worker(p.Workflows, p.Tools, p.Models))
		case RoleDispatcher:
			roles = append(roles, app.Dispatcher(p.Tools, p.KMS...))
		case RoleReconciler:
			roles = append(roles, app.Reconciler(p.Tools, p.KMS...))
		default:
			return nil, fmt.Errorf("role %q is not worker, dispatcher or reconciler", name)
		}
	}
	return roles, nil
}
