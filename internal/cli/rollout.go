package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) rolloutCommand() *cobra.Command {
	return group("rollout", "Move an existing system to Leasehold, route canaries and check rollbacks",
		e.rolloutInventory(), e.rolloutCanary(), e.rolloutEnforce(), e.rolloutRollback())
}

func (e *env) rolloutInventory() *cobra.Command {
	return &cobra.Command{
		Use:   "inventory",
		Short: "List roles with direct write access and connected clients",
		Long: `List roles with direct write access and connected clients. Connects as the
migrator.

A "writer" is a role that can write to Leasehold's tables directly, such as a
legacy worker's login. Writers bypass lease fencing. Leasehold's own processes
are listed with their role and version.`,
		Example: `  leasehold rollout inventory
  leasehold rollout inventory -o json`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			list, err := migrations.ReadInventory(cmd.Context(), dsn)
			if err != nil {
				return err
			}
			var rows [][]string
			for _, w := range list.Writers {
				kind := "group"
				if w.Login {
					kind = "login"
				}
				rows = append(rows, []string{w.Role, "writer", kind, strings.Join(w.Privileges, ","), strings.Join(w.Tables, ",") + " by " + w.Via})
			}
			for _, s := range list.Sessions {
				rows = append(rows, []string{s.Role, or(s.As, "other"), "session " + strconv.Itoa(s.PID), s.Application, s.Address + " since " + stamp(s.Since)})
			}
			e.say("%d roles can write to tables directly, %d clients are connected", len(list.Writers), len(list.Sessions))
			return e.print(list, []string{"role", "as", "what", "privileges / application", "where"}, rows)
		},
	}
}

func or(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

func (e *env) rolloutEnforce() *cobra.Command {
	var o migrations.EnforceOptions
	cmd := &cobra.Command{
		Use:   "enforce",
		Short: "Revoke direct write access to Leasehold's tables",
		Long: `Revoke direct write access to Leasehold's tables in one audited transaction.
Legacy programs then get "permission denied" on writes. Connects as the migrator
and is safe to repeat.

Exits with code 4 if a trigger is missing or disabled, an object has the wrong
owner, or a session with write access is still connected after --drain. This
includes superuser and migrator sessions; use --except for those that do not
write.

Superusers and the migrator keep their access. Change their passwords if a
legacy program uses them.`,
		Example: `  leasehold rollout enforce --dry-run
  leasehold rollout enforce --drain 5m --reason "CHG-1142: the old workers are stopped"
  leasehold rollout enforce --except postgres_exporter --reason CHG-1142`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case o.Drain < 0:
				return usageError{fmt.Errorf("--drain must not be negative, got %s", o.Drain)}
			case e.reason == "" && !o.DryRun:
				return usageError{errors.New("--reason must be given")}
			}
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			if err := checkConstraints(cmd.Context(), dsn); err != nil {
				return err
			}
			o.Actor, o.Reason = e.actor, or(e.reason, "dry run")
			done, err := migrations.Enforce(cmd.Context(), dsn, o)
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(done.Statements))
			for _, sql := range done.Statements {
				rows = append(rows, []string{sql})
			}
			switch {
			case len(rows) == 0:
				e.say("no direct write access to revoke")
			case o.DryRun:
				e.say("would run:")
			}
			return e.print(done, []string{"statement"}, rows)
		},
	}
	// PostgreSQL briefly lists a session after it has ended.
	cmd.Flags().DurationVar(&o.Drain, "drain", 2*time.Second, "how long to wait for sessions with write access to disconnect")
	cmd.Flags().StringArrayVar(&o.Except, "except", nil, "application_name of sessions to ignore, such as monitoring (repeatable)")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print the REVOKE statements without running them")
	return cmd
}

// checkConstraints fails if the ledger's triggers are disabled, or if a table is not owned by leasehold_owner. A table's
// owner can disable its triggers, whatever privileges are revoked.
func checkConstraints(ctx context.Context, dsn string) error {
	st, err := openStore(ctx, store.Config{DSN: dsn, MaxConns: 1, AppName: app.SessionName("cli")}, migrations.State.Serves)
	if err != nil {
		return err
	}
	defer st.Close()
	found, err := control.New(st, control.Options{}).Doctor(ctx, store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorPrivileges}})
	if err != nil {
		return err
	}
	var off []string
	for _, f := range found {
		if f.Code != "trigger-off" && f.Code != "foreign-owner" {
			continue
		}
		for _, r := range f.Rows {
			off = append(off, r.Subject+" "+r.Detail)
		}
	}
	if len(off) > 0 {
		return conflictError{fmt.Errorf("database constraints are not enforced (%s): run `leasehold doctor --privileges`", strings.Join(off, ", "))}
	}
	return nil
}

// build is the version that a Leasehold program reports.
type build struct {
	Version string `json:"version"`
	Go      string `json:"go"`
	Schema  int64  `json:"schema"` // the newest migration that it knows
	// Protocol is the version of the database functions that it calls.
	Protocol int64 `json:"protocol"`
}

func (e *env) rolloutRollback() *cobra.Command {
	var (
		check   bool
		logins  []string
		program string
	)
	cmd := &cobra.Command{
		Use:   "rollback --check --login NAME…",
		Short: "Check whether a rollback to an older version is safe",
		Long: `Check whether a rollback to an older version is safe. The command changes
nothing.

Exits with code 4 if one of the version's logins can write to tables directly,
which bypasses leases. With --program, the binary must also report a protocol
version that the database supports.

To roll back, run "leasehold failover close", start the older programs and run
"leasehold failover open". To return to an earlier release of Leasehold, see
"leasehold migrate down".`,
		Example: `  leasehold rollout rollback --check --login app_worker --login app_dispatcher
  leasehold rollout rollback --check --login app_worker --program ./leasehold-v1.1`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case !check:
				return usageError{errors.New("--check must be given: this command changes nothing")}
			case len(logins) == 0:
				return usageError{errors.New("--login must name each login of the older version")}
			}
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(logins)+1)
			for _, login := range logins {
				roles, err := migrations.CheckRollback(cmd.Context(), dsn, login)
				if err != nil {
					return err
				}
				rows = append(rows, []string{login, "writes through functions only", or(strings.Join(roles, ", "), "it may call none")})
			}
			if program != "" {
				b, err := checkProgram(cmd.Context(), dsn, program)
				if err != nil {
					return err
				}
				rows = append(rows, []string{program, "knows the protocol", "version " + b.Version + ", protocol " + strconv.FormatInt(b.Protocol, 10)})
			}
			return e.print(map[string]any{"allowed": true, "logins": logins, "program": program}, []string{"what", "verdict", "detail"}, rows)
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "check without changing anything (required)")
	cmd.Flags().StringArrayVar(&logins, "login", nil, "a database login of the older version (repeatable)")
	cmd.Flags().StringVar(&program, "program", "", "executable of the `version` to roll back to")
	return cmd
}

// versionTimeout limits how long another program may take to print its version.
const versionTimeout = 10 * time.Second

func checkProgram(ctx context.Context, dsn, program string) (build, error) {
	ctx, stop := context.WithTimeout(ctx, versionTimeout)
	defer stop()
	var b build
	out, err := exec.CommandContext(ctx, program, "version", "-o", "json").Output()
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(out)).Decode(&b)
	}
	if err != nil || b.Protocol == 0 {
		return b, conflictError{fmt.Errorf("cannot roll back to %s: it does not report a protocol version: %w",
			program, errors.Join(err, errors.New("no protocol in its output")))}
	}
	state, err := migrations.Status(ctx, dsn)
	if err != nil {
		return b, err
	}
	state.Target, state.Speaks = b.Schema, b.Protocol
	if err := state.Serves(); err != nil {
		return b, conflictError{fmt.Errorf("%s would not start: %w", program, err)}
	}
	return b, nil
}

// shareScale is the number of parts in a share of 100 %.
const shareScale = 10_000

func (e *env) rolloutCanary() *cobra.Command {
	var (
		c     store.Canary
		share string
		off   bool
	)
	cmd := &cobra.Command{
		Use:   "canary [--queue QUEUE (--to QUEUE --share PERCENT | --off)]",
		Short: "Route a percentage of a queue's new tasks to a canary queue",
		Long: `Route a percentage of a queue's new tasks to a canary queue. Without flags, list
the active canaries.

Routing depends on the task id, so creating a task stays idempotent. Existing
tasks do not move. Configure only the new workers to serve the canary queue
(worker.queues).`,
		Example: `  leasehold rollout canary --queue default --to default.next --share 5% --reason CHG-1142
  leasehold rollout canary --queue default --to default.next --share 100%
  leasehold rollout canary --queue default --off
  leasehold rollout canary`,
		Args: noArgs,
	}
	change := e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if c.Queue == "" {
			return e.printCanaries(ctx, st)
		}
		changed, err := st.SetCanary(ctx, c, e.by())
		if err != nil {
			return err
		}
		if !changed {
			e.say("no change")
		}
		return e.printCanaries(ctx, st)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		parts, err := parseShare(share)
		switch {
		case c.Queue == "" && (c.To != "" || share != "" || off):
			return usageError{errors.New("--queue must be given")}
		case c.Queue != "" && off && (c.To != "" || share != ""):
			return usageError{errors.New("--off cannot be combined with --to or --share")}
		case c.Queue != "" && !off && (c.To == "" || share == ""):
			return usageError{errors.New("--to and --share must be given, or --off")}
		case c.Queue != "" && !off && err != nil:
			return usageError{err}
		}
		if !off {
			c.Share = parts
		}
		return change(cmd, args)
	}
	cmd.Flags().StringVar(&c.Queue, "queue", "", "source queue")
	cmd.Flags().StringVar(&c.To, "to", "", "canary queue")
	cmd.Flags().StringVar(&share, "share", "", "percentage of new tasks to route, from 0.01% to 100%")
	cmd.Flags().BoolVar(&off, "off", false, "stop routing tasks to the canary queue")
	return cmd
}

// parseShare converts a percentage to parts of shareScale.
func parseShare(text string) (int, error) {
	percent, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	parts := math.Round(percent * shareScale / 100)
	if err != nil || !strings.HasSuffix(text, "%") || !(parts >= 1 && parts <= shareScale) {
		return 0, fmt.Errorf("--share must be a percentage from 0.01%% to 100%%, not %q", text)
	}
	return int(parts), nil
}

func (e *env) printCanaries(ctx context.Context, st *control.Service) error {
	list, err := st.ListCanaries(ctx)
	if err != nil {
		return err
	}
	rows := make([][]string, 0, len(list))
	for _, c := range list {
		rows = append(rows, []string{c.Queue, c.To, strconv.FormatFloat(float64(c.Share)*100/shareScale, 'f', -1, 64) + "%", stamp(c.Since)})
	}
	if len(list) == 0 {
		e.say("no canary is active")
	}
	return e.print(list, []string{"queue", "to", "share", "since"}, rows)
}
