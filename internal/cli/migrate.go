package cli

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
)

func (e *env) migrateCommand() *cobra.Command {
	return group("migrate", "Bring the database to this release's schema", e.migrateUp(), e.migrateStatus(), e.migrateRoles())
}

// migratorDSN is the migrator's connection string, else the general one.
func (e *env) migratorDSN() (string, error) {
	cfg, err := e.load(config.RoleMigrator)
	if err != nil {
		return "", err
	}
	dsn, err := cfg.Database.ResolveDSN(config.RoleMigrator)
	if err != nil {
		return "", usageError{err}
	}
	return dsn.Reveal(), nil
}

func (e *env) migrateUp() *cobra.Command {
	var repair bool
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Apply migrations, roles and functions",
		Long: `Apply what is missing: roles, versioned migrations, functions. Safe to start
from many places at once, and to kill: one migrates, the others wait for it.
What a later release has migrated is left as it is; exit code 4 if that no longer
serves this release.
It may run under load: a step whose tables are in use is retried for five minutes.
If the login lacks a privilege, the error gives the SQL that grants it.`,
		Example: `  leasehold migrate up`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			report, err := migrations.Up(cmd.Context(), dsn, migrations.Options{Log: log, Repair: repair})
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(report.Applied))
			for _, a := range report.Applied {
				rows = append(rows, []string{strconv.FormatInt(a.Version, 10), a.Name, a.Took.String()})
			}
			if report.Newer {
				e.say("a later release has migrated this database, which serves this one too: nothing is changed")
			}
			e.say("schema version %d (was %d), functions renewed: %v", report.To, report.From, report.Functions)
			return e.print(map[string]any{
				"from": report.From, "to": report.To, "applied": len(report.Applied), "functions": report.Functions,
			}, []string{"version", "name", "took"}, rows)
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "reinstall functions, triggers and grants even if the schema is up to date")
	return cmd
}

func (e *env) migrateStatus() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "status", Short: "Compare the database with this release",
		Long: `Compare the database with this release. Any login of Leasehold's may ask.

It exits 0 if this release can work on the database: it was migrated by this one,
or by a later one that still serves it. With --wait it looks again until it can, and
exits 1 when the time is over: what is to start after a migration waits here, without
a right to migrate. It exits 4 at once if only a newer release can work on it.`,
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
	cmd.Flags().DurationVar(&wait, "wait", 0, "look again for so long until the schema is this release's")
	return cmd
}

// Pauses between two looks at a schema that is waited for, and what one look may take.
const (
	schemaBase = 200 * time.Millisecond
	schemaCap  = 5 * time.Second
	schemaLook = 10 * time.Second
)

// awaitSchema is the state of the schema as soon as it serves or never will, or when
// wait is over. Errors are waited out as well: a database that is not there yet is the
// usual one.
func (e *env) awaitSchema(ctx context.Context, dsn string, wait time.Duration) (migrations.State, error) {
	until, stop := context.WithTimeout(ctx, wait)
	defer stop()
	said := ""
	for attempt := 1; ; attempt++ {
		look, done := context.WithTimeout(ctx, schemaLook)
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
		pause := time.NewTimer(backoff.Delay(schemaBase, schemaCap, attempt))
		select {
		case <-until.Done():
			pause.Stop()
		case <-pause.C:
		}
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
