// Package app starts and stops a Leasehold process. Start-up has these stages:
//
//	configuration -> log -> admin server -> tools and workflows -> database and schema -> role
//
// An invalid configuration ends the process before it has any effect. If the database is
// unreachable or not yet migrated, the process waits and reports the reason on /readyz. The first
// SIGTERM or SIGINT marks the process not ready and drains its role. The second ends it
// immediately. A process also drains and exits once a migration has made it too old for the database.
//
// The package does not migrate the database. `leasehold migrate` does, with a database role that
// these processes do not have.
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// Role is one kind of process.
type Role struct {
	Name config.Role
	// Factories are the program's adapters and function tools.
	Factories []tools.Factory
	// Prepare validates the configuration and builds everything that needs no database.
	Prepare func(cfg *config.Config, log *slog.Logger) (Prepared, error)
	// Drain returns the role's configured drain timeout.
	Drain func(cfg *config.Config) time.Duration
}

func (r Role) load(o config.Options) (*config.Config, error) {
	o.Role, o.Factories = r.Name, r.Factories
	return config.Load(o)
}

// Prepared is a role that is ready to start.
type Prepared struct {
	Start Start
	// Tools has the capabilities of the role's tools.
	Tools map[string]tools.Capabilities
	// ExtraDrain is how long calls of slow tools can prolong the configured drain.
	ExtraDrain time.Duration
	// Close releases what Prepare opened, and may be nil. It is called after the role ends, or if
	// it never starts.
	Close func() error
}

// Start builds the role once the database is available. The returned function blocks until its
// context ends and the role has drained.
type Start func(Env) (func(context.Context) error, error)

// Env holds the dependencies that a process passes to its role.
type Env struct {
	Store    *store.Store
	Rules    *rules.Process
	Log      *slog.Logger
	Registry prometheus.Registerer
	Metrics  *telemetry.Metrics
	Health   *telemetry.Health
	Tracer   *tracing.Tracer // nil if tracing is off
}

// Options holds a process's flags, environment and streams.
type Options struct {
	ConfigFile string
	Set        []string // key=value
	Check      bool     // validate the configuration and exit
	Environ    []string
	Stdout     io.Writer
	Stderr     io.Writer
	// Signals delivers the signals that stop the process.
	Signals <-chan os.Signal
}

// ErrHurried means that a second signal ended the process before its role drained. Its leases and
// claims are left to expire.
var ErrHurried = errors.New("ended by a second signal")

// invalid marks an error that a restart with the same configuration cannot fix.
type invalid struct{ error }

func (e invalid) Unwrap() error { return e.error }

// reported marks an error that has already been logged.
type reported struct{ error }

func (e reported) Unwrap() error { return e.error }

// close must follow the role's last tool call. Closing an adapter during a call would leave that
// operation unknown.
func (p Prepared) close(ctx context.Context, log *slog.Logger) {
	if p.Close == nil {
		return
	}
	if err := p.Close(); err != nil {
		log.WarnContext(ctx, "failed to release the role's resources", "error", err)
	}
}

// Run runs one role until it has been stopped and has drained.
func Run(ctx context.Context, role Role, o Options) error {
	cfg, err := role.load(config.Options{File: o.ConfigFile, Environ: o.Environ, Set: o.Set})
	if err != nil {
		return invalid{err}
	}
	logins := []config.Role{role.Name}
	if role.Name == config.RoleReconciler {
		logins = append(logins, config.RoleCallback)
	}
	if err := CheckSSLModes(cfg.Database, logins...); err != nil {
		return invalid{err}
	}
	log, err := telemetry.NewLogger(o.Stderr, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return invalid{err}
	}
	build := Build(role.Name)
	log = log.With("role", build.Role, "version", build.Version)
	if o.Check {
		made, err := role.Prepare(cfg, log)
		if err != nil {
			return invalid{err}
		}
		_, err = fmt.Fprintf(o.Stdout, "configuration of the %s is valid\n", role.Name)
		made.close(ctx, log)
		return err
	}
	registry := telemetry.NewRegistry(build)
	err = newProcess(cfg, role, log, build, registry).run(ctx, o.Signals, registry)
	if _, refused := errors.AsType[notPrepared](err); refused {
		return invalid{err}
	}
	if err != nil {
		log.ErrorContext(ctx, "process ended with an error", "error", err)
		return reported{err}
	}
	log.InfoContext(ctx, "process ended")
	return nil
}
