package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/doctor"
)

// DoctorGroup is the subject of a check.
type DoctorGroup string

// The groups of checks.
const (
	DoctorLedger     DoctorGroup = doctor.Ledger     // the stored rows
	DoctorPrivileges DoctorGroup = doctor.Privileges // roles that could change rows without the SQL functions
)

// Severity ranks a finding.
type Severity string

// The severities.
const (
	SeverityError   Severity = doctor.Error   // a guarantee is violated
	SeverityWarning Severity = doctor.Warning // something is overdue, or needs an operator's judgement
	SeverityInfo    Severity = doctor.Info    // nothing is wrong; work waits for an operator
)

// DoctorCheck is an invariant, written as a read-only query that returns its violations.
// docs/reference/doctor.md lists all checks.
type DoctorCheck struct {
	Code     string      `json:"check"`
	Group    DoctorGroup `json:"group"`
	Severity Severity    `json:"severity"`
	Title    string      `json:"title"`   // what each returned row is
	Meaning  string      `json:"meaning"` // what a finding implies
	Action   string      `json:"action"`  // what to do about it
	// Scans names the tables that the check reads in full. It is empty if the check reads only the
	// catalogue or indexed live rows, so that its cost does not grow with the history.
	Scans string `json:"scans,omitempty"`
	// ByClock reports that the check compares only timestamps. Setting the database clock back can
	// cause the same finding.
	ByClock bool `json:"by_clock"`
	// OnRequest reports that the check runs only if its group is selected. Such a check always returns rows. They are
	// an inventory, not violations.
	OnRequest bool `json:"on_request"`
}

// Finding is a check that returned rows.
type Finding struct {
	DoctorCheck

	Total int64        `json:"total"`
	Rows  []FindingRow `json:"rows"` // at most DoctorOptions.Samples
}

// FindingRow is one violation.
type FindingRow struct {
	Subject string `json:"subject"` // a task, run, operation or object
	Detail  string `json:"detail"`
}

// DoctorOptions narrows an examination; zero fields have the stated defaults.
type DoctorOptions struct {
	Groups []DoctorGroup // empty: all
	// Quick skips the checks that scan whole tables.
	Quick bool
	// Samples bounds the rows of one finding; 0 means 20.
	Samples int
	// Grace is how overdue a sweep may be without a finding; 0 means 1 min.
	Grace time.Duration
	// DoubtAge is how long an operation may be unknown; 0 means 15 min.
	DoubtAge time.Duration
	// StatementTimeout bounds each check; 0 means 30 s.
	StatementTimeout time.Duration
	// Window limits the checks that scan tables to some runs. The zero value is the whole database.
	Window DoctorWindow
}

// DoctorWindow is a range of run ids, which are ordered by creation time.
type DoctorWindow struct {
	// From is the oldest run. Zero means no bound.
	From protocol.RunID `json:"from,omitzero"`
	// Before is the From of the previous window, or zero in the first window. Checks that do not read the history of runs
	// are made only in the first window.
	Before protocol.RunID `json:"before,omitzero"`
	// OpenWork adds the older runs that are live, or have an open operation or a live child.
	OpenWork bool `json:"open_work"`
}

func (w DoctorWindow) scope() doctor.Scope {
	return doctor.Scope{From: uuid.UUID(w.From), Before: uuid.UUID(w.Before), Open: w.OpenWork}
}

const doctorWindowSQL = `SELECT r.run_id FROM leasehold.agent_runs r WHERE r.run_id < $1 ORDER BY r.run_id DESC OFFSET $2 - 1 LIMIT 2`

// NextDoctorWindow returns the window of the n newest runs with ids less than before. If before is zero, it returns the
// window of the n newest runs of all. The last window may have fewer runs, and its From is zero.
func (s *Store) NextDoctorWindow(ctx context.Context, before protocol.RunID, n int) (DoctorWindow, error) {
	if n < 1 {
		return DoctorWindow{}, fmt.Errorf("select runs to examine: %w: the number must be positive", protocol.ErrInvalid)
	}
	w := DoctorWindow{Before: before}
	ids, err := query(ctx, s, retried("select runs to examine", doctorWindowSQL, cmp.Or(uuid.UUID(before), uuid.Max), n).byKey(), pgx.RowTo[uuid.UUID])
	if len(ids) == 2 {
		w.From = protocol.RunID(ids[0])
	}
	return w, err
}

// DoctorChecks lists all checks in execution order.
func DoctorChecks() []DoctorCheck { return convertAll(doctor.Checks(), publicCheck) }

// Checks returns the checks that o selects.
func (o DoctorOptions) Checks() []DoctorCheck { return convertAll(o.selected(), publicCheck) }

func (o DoctorOptions) selected() []doctor.Check {
	return slices.DeleteFunc(doctor.Checks(), func(c doctor.Check) bool {
		return (o.Quick && c.Scans != "") || !o.Window.scope().Includes(c) || (c.OnRequest && len(o.Groups) == 0) ||
			(len(o.Groups) > 0 && !slices.Contains(o.Groups, DoctorGroup(c.Group)))
	})
}

// Doctor checks the protocol's invariants and returns the checks that found violations. It needs a
// role that reads all tables (auditor or operator). It changes and locks nothing, and works on a
// hot standby and while the gate is closed.
//
// All checks share the snapshot of one REPEATABLE READ READ ONLY transaction, and each has its own
// time limit. The transaction can be long, and vacuum cannot remove rows that die while it lasts.
//
// If a check times out or meets a locked table, the error names it, and the findings of the other
// checks are still returned.
func (s *Store) Doctor(ctx context.Context, o DoctorOptions) ([]Finding, error) {
	if o.Samples < 0 || o.Grace < 0 || o.DoubtAge < 0 || o.StatementTimeout < 0 {
		return nil, fmt.Errorf("examine database: %w: samples and durations must not be negative", protocol.ErrInvalid)
	}
	conn, err := dbconn.Acquire(ctx, s.pool)
	if err != nil {
		return nil, fmt.Errorf("examine database: %w", err)
	}
	// The pool closes a connection that is released inside a transaction.
	defer conn.Release()
	found, err := doctor.Run(conn.Conn().PgConn().StartPipeline(ctx), o.selected(),
		doctor.Options{Samples: o.Samples, Grace: o.Grace, DoubtAge: o.DoubtAge, StatementTimeout: o.StatementTimeout, Scope: o.Window.scope()})
	if err != nil {
		err = fmt.Errorf("examine database: %w", err)
	}
	return convertAll(found, func(f doctor.Finding) Finding {
		return Finding{publicCheck(f.Check), f.Total, convertAll(f.Rows, func(r doctor.Row) FindingRow { return FindingRow(r) })}
	}), err
}

func publicCheck(c doctor.Check) DoctorCheck {
	return DoctorCheck{c.Code, DoctorGroup(c.Group), Severity(c.Severity), c.Title, c.Meaning, c.Action, c.Scans, c.ByClock, c.OnRequest}
}

func convertAll[From, To any](list []From, convert func(From) To) []To {
	var out []To
	for _, v := range list {
		out = append(out, convert(v))
	}
	return out
}
