package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// unhealthyError counts the checks that found an error. It matches protocol.ErrConflict, so the command exits with the
// code for a request that the database's state does not allow.
type unhealthyError struct{ checks int }

func (e unhealthyError) Error() string {
	if e.checks == 1 {
		return "1 check found an error"
	}
	return strconv.Itoa(e.checks) + " checks found errors"
}

func (unhealthyError) Is(target error) bool { return target == protocol.ErrConflict }

func (e *env) doctorCommand() *cobra.Command {
	var (
		o                        store.DoctorOptions
		ledger, privileges, list bool
		windows                  doctorWindows
		cursor                   string
	)
	cmd := &cobra.Command{
		Use:   "doctor [--ledger] [--privileges]",
		Short: "Check data consistency and database privileges",
		Long: `Check data consistency (--ledger) and database privileges (--privileges). The
default is both. Unless only --ledger is given, it first checks the server's
functions and settings, and that it can write a small temporary file.

On a large database, it checks all open work and the newest --runs runs, and
says so. --all checks every run, in windows of that size.

The checks are read-only and each window has one snapshot, so they can run on a
live database or a standby. The login needs the leasehold_auditor or
leasehold_operator role. docs/reference/doctor.md describes each check.

Exits with code 4 if a check finds an error, or 1 if a check cannot finish.
Warnings do not affect the exit code.`,
		Example: `  leasehold doctor
  leasehold doctor --ledger --all -o json
  LEASEHOLD_DATABASE_DSN='postgres://auditor@standby/app?sslmode=verify-full' leasehold doctor --timeout 10m`,
		Args: noArgs,
	}
	checkLedger := func(cmd *cobra.Command, _ []string) error {
		if err := e.rejectServer(cmd); err != nil {
			return err
		}
		return e.runDoctor(cmd.Context(), o, windows, privileges || !ledger)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, d := range []struct {
			flag string
			ok   bool
		}{
			{"samples", o.Samples > 0}, {"grace", o.Grace > 0}, {"doubt-age", o.DoubtAge > 0}, {"timeout", o.StatementTimeout > 0},
		} {
			if cmd.Flags().Changed(d.flag) && !d.ok {
				return usageError{fmt.Errorf("--%s must be positive", d.flag)}
			}
		}
		if windows.runs < 0 || (windows.runs == 0 && cursor != "") {
			return usageError{errors.New("--runs must be positive, or 0 without --cursor")}
		}
		if cursor != "" {
			var err error
			if windows.before, err = protocol.ParseRunID(cursor); err != nil {
				return usageError{fmt.Errorf("--cursor: %w", err)}
			}
		}
		if ledger {
			o.Groups = append(o.Groups, store.DoctorLedger)
		}
		if privileges {
			o.Groups = append(o.Groups, store.DoctorPrivileges)
		}
		if list {
			return e.printChecks(o.Checks())
		}
		return checkLedger(cmd, args)
	}
	flags := cmd.Flags()
	flags.BoolVar(&ledger, "ledger", false, "check tasks, runs, leases, operations and their journals")
	flags.BoolVar(&privileges, "privileges", false, "check functions, grants, owners, triggers and memberships, and list trusted roles")
	flags.BoolVar(&o.Quick, "quick", false, "skip checks that scan whole tables")
	flags.IntVar(&windows.runs, "runs", defaultDoctorRuns, "runs in one window; 0 checks the whole database in one snapshot")
	flags.StringVar(&cursor, "cursor", "", "continue after the window that printed this cursor")
	flags.BoolVar(&windows.all, "all", false, "check all windows")
	flags.BoolVar(&list, "list", false, "list the checks without running them")
	flags.IntVar(&o.Samples, "samples", 20, "maximum number of violations to show per check")
	flags.DurationVar(&o.Grace, "grace", 0, "warn about sweeps that are overdue by this long (default 1m)")
	flags.DurationVar(&o.DoubtAge, "doubt-age", 0, "warn about operations that are unknown for this long (default 15m)")
	flags.DurationVar(&o.StatementTimeout, "timeout", 0, "time limit of each check (default 30s)")
	return cmd
}

func (e *env) runDoctor(ctx context.Context, o store.DoctorOptions, windows doctorWindows, checkServer bool) error {
	var (
		server    []store.Finding
		unchecked error
	)
	if checkServer {
		server, unchecked = e.preflight(ctx)
	}
	st, err := e.open(ctx)
	if err != nil {
		if len(server) == 0 {
			return err
		}
		return e.printFindings(o, server, err)
	}
	defer st.Close()
	if checkServer {
		server = append(server, storageFindings(st.CheckStorage(ctx))...)
	}
	if checkServer && e.served != nil {
		open, err := e.served.database.Checklist(ctx, e.served.cfg, e.served.environment)
		server = append(server, open...)
		unchecked = errors.Join(unchecked, err)
	}
	service := e.service(st)
	found, covered, unfinished := windows.examine(ctx, service, o)
	o.Window = covered
	return e.printFindings(o, append(server, found...), errors.Join(unchecked, unfinished))
}

// printFindings writes the violations to standard output, and their meaning and remedy to standard
// error. unfinished is the error of any checks that could not run.
func (e *env) printFindings(o store.DoctorOptions, found []store.Finding, unfinished error) error {
	var (
		rows  [][]string
		count = map[store.Severity]int{}
	)
	for _, f := range found {
		count[f.Severity]++
		for _, r := range f.Rows {
			rows = append(rows, []string{r.Subject, f.Code, string(f.Severity), r.Detail})
		}
		e.say("%s %s: %s (%d). %s %s", f.Severity, f.Code, f.Title, f.Total, f.Meaning, f.Action)
		if more := f.Total - int64(len(f.Rows)); more > 0 {
			e.say("  %d more of %s are not shown (--samples)", more, f.Code)
		}
	}
	if found == nil {
		found = []store.Finding{}
	}
	report := struct {
		Checks   int                `json:"checks"`
		Findings []store.Finding    `json:"findings"`
		Error    string             `json:"error,omitempty"`
		Window   store.DoctorWindow `json:"window,omitzero"`
	}{Checks: len(o.Checks()), Findings: found}
	if !o.Window.From.IsZero() || !o.Window.Before.IsZero() {
		report.Window = o.Window
	}
	if unfinished != nil {
		report.Error = unfinished.Error()
	}
	if err := e.print(report, []string{"what", "check", "severity", "detail"}, rows); err != nil {
		return err
	}
	e.sayWindow(o.Window)
	e.say("%d checks: %d found errors, %d warnings, %d informational", report.Checks,
		count[store.SeverityError], count[store.SeverityWarning], count[store.SeverityInfo])
	switch n := count[store.SeverityError]; {
	case n > 0 && unfinished != nil:
		return fmt.Errorf("%w; %w", unhealthyError{n}, unfinished)
	case n > 0:
		return unhealthyError{n}
	}
	return unfinished
}

func (e *env) printChecks(checks []store.DoctorCheck) error {
	rows := make([][]string, 0, len(checks))
	for _, c := range checks {
		rows = append(rows, []string{c.Code, string(c.Group), string(c.Severity), c.Title, c.Scans})
	}
	return e.print(checks, []string{"check", "group", "severity", "finding", "full scans"}, rows)
}
