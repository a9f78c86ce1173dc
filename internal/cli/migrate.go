package cli

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
)

func (e *env) migrateCommand() *cobra.Command {
	return group("migrate", "Manage the database schema and roles", e.migrateUp(), e.migrateDown(), e.migrateStatus(), e.migrateRoles())
}

// migratorDSN returns the migrator's connection string, or else the general one.
func (e *env) migratorDSN() (string, error) { return migratorDSNFrom(e.load) }

func migratorDSNFrom(load func(config.Role) (*config.Config, error)) (string, error) {
	cfg, err := load(config.RoleMigrator)
	if err != nil {
		return "", err
	}
	dsn, err := cfg.Database.ResolveDSN(config.RoleMigrator)
	if err != nil {
		return "", usageError{err}
	}
	return dsn.Reveal(), nil
}

// The protection that each --without flag gives up.
const (
	withoutWALEffect = "a restart cannot be told from a promotion or a restore, so each must be acknowledged, " +
		"unless contract.durability is platform (docs/operations/managed.md)"
	withoutWatchdogEffect = "a frozen client keeps its row locks until its connection ends"
)

func (e *env) migrateUp() *cobra.Command {
	var (
		repair  bool
		without migrations.Without
	)
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Apply migrations, roles and functions",
		Long: `Apply pending roles, migrations and functions. The command is safe to interrupt,
to run concurrently and to run under load. A step that cannot lock its tables is
retried for five minutes. Give it the processes' configuration: if "config
validate --offline" would refuse that, nothing is changed.

A database migrated by a newer release is left unchanged, even with --repair.
The exit code is 4 if it no longer supports this release.

It first checks the server's functions, privileges and settings, and names each
missing one with its fix. For a managed server that cannot provide them, see the
--without flags and docs/operations/managed.md. Repeat those flags at every
upgrade; changing them needs --repair.`,
		Example: `  leasehold migrate up`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dsn, err := migratorDSNFrom(e.loadOffline)
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			report, err := migrations.Up(cmd.Context(), dsn, migrations.Options{Log: log, Repair: repair, Without: without})
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(report.Applied))
			for _, a := range report.Applied {
				rows = append(rows, []string{strconv.FormatInt(a.Version, 10), a.Name, a.Took.String()})
			}
			if report.Newer {
				e.say("a later release has migrated this database and supports this one; nothing was changed")
			}
			if without.WAL {
				e.say("without WAL functions, %s", withoutWALEffect)
			}
			if without.Watchdog {
				e.say("without the watchdog, %s", withoutWatchdogEffect)
			}
			e.say("schema version %d (was %d), functions installed: %v", report.To, report.From, report.Functions)
			return e.print(map[string]any{
				"from": report.From, "to": report.To, "applied": len(report.Applied), "functions": report.Functions,
			}, []string{"version", "name", "took"}, rows)
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "reinstall functions, triggers and grants even if the schema is up to date")
	cmd.Flags().BoolVar(&without.WAL, "without-wal", false, "call no WAL function; a server restart then looks like a failover")
	cmd.Flags().BoolVar(&without.Watchdog, "without-watchdog", false, "do not terminate frozen connections; needs no predefined role")
	return cmd
}

func (e *env) migrateStatus() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "status", Short: "Show whether the schema supports this release",
		Long: `Show whether the schema supports this release. Any Leasehold login can run this
command, so a process can use --wait to wait for a migration before it starts.

Exits with code 0 if the schema is compatible, 1 if it still needs a migration,
or 4 (without waiting) if it requires a newer release.`,
		Example: `  leasehold migrate status
  leasehold migrate status --wait 15m   # before a process of this release starts`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			st, err := e.awaitSchema(cmd.Context(), dsn, wait)
			if err != nil {
				return err
			}
			if err := e.printSchema(st); err != nil {
				return err
			}
			return st.Serves()
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for a compatible schema")
	return cmd
}

// The backoff between polls of the schema, and the timeout of one poll.
const (
	schemaBase        = 200 * time.Millisecond
	schemaCap         = 5 * time.Second
	schemaPollTimeout = 10 * time.Second
)

// awaitSchema polls until this program can use the schema, the schema proves too new for it, or wait has passed. It
// also polls again after an error, typically from a database that has not started yet.
func (e *env) awaitSchema(ctx context.Context, dsn string, wait time.Duration) (migrations.State, error) {
	until, stop := context.WithTimeout(ctx, wait)
	defer stop()
	said := ""
	for attempt := 1; ; attempt++ {
		look, done := context.WithTimeout(ctx, schemaPollTimeout)
		st, err := migrations.Status(look, dsn)
		done()
		why := err
		if err == nil {
			why = st.Serves()
		}
		if wait == 0 || why == nil || errors.Is(why, migrations.ErrProgramOld) {
			return st, err
		}
		if why := why.Error(); why != said {
			e.say("waiting: %s", why)
			said = why
		}
		if until.Err() != nil {
			return st, err
		}
		loops.Sleep(until, backoff.Delay(schemaBase, schemaCap, attempt))
	}
}

func (e *env) printSchema(st migrations.State) error {
	type item struct {
		Version   int64  `json:"version"`
		Name      string `json:"name"`
		AppliedAt string `json:"applied_at,omitempty"`
	}
	var (
		items []item
		rows  [][]string
	)
	for _, m := range st.Migrations {
		items = append(items, item{m.Version, m.Name, stamp(m.AppliedAt)})
		when := stamp(m.AppliedAt)
		if when == "" {
			when = "pending"
		}
		rows = append(rows, []string{strconv.FormatInt(m.Version, 10), m.Name, when})
	}
	functions := "pending"
	switch {
	case st.FunctionsCurrent:
		functions = "current"
	case st.Newer():
		functions = "newer"
	}
	rows = append(rows, []string{"-", "functions", functions})
	return e.print(map[string]any{
		"version": st.Version, "target": st.Target, "current": st.Current(), "migrations": items,
		"protocol": st.Protocol, "min_protocol": st.Minimum,
	}, []string{"version", "name", "applied"}, rows)
}
