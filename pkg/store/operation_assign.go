package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Assignment sets the assignee of an operation that needs an operator.
type Assignment struct {
	OperationID protocol.OperationID
	// Revision is the expected revision. A mismatch is ErrConflict.
	Revision protocol.Revision
	// From is the expected assignee, or "" for none. A mismatch is ErrConflict.
	From string
	To   string // "" removes the assignee
	// Actor must have a reason.
	Actor Actor
}

// Snooze temporarily hides an operation that needs an operator from the lists.
type Snooze struct {
	OperationID protocol.OperationID
	// Revision is the expected revision. A mismatch is ErrConflict.
	Revision protocol.Revision
	// Until is the end of the snooze, and For its duration by the database clock. Exactly one must
	// be set. The limit is 7 days from now.
	Until time.Time
	For   time.Duration
	// Actor must have a reason.
	Actor Actor
}

// assignmentRow is the result of an assignment or a snooze. Now is the current assignee or the end of the
// snooze.
type assignmentRow[T any] struct {
	Outcome  string
	Status   *string
	Revision *int64
	Now      *T
}

func (r assignmentRow[T]) err(verb string) error {
	switch r.Outcome {
	case "ok":
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "terminal":
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrTerminal, deref(r.Status))
	case "conflict":
		return fmt.Errorf("%s: %w: the operation is now at revision %d", verb, protocol.ErrConflict, deref(r.Revision))
	default:
		return fmt.Errorf("%s: %w: the operation is %s and does not need an operator", verb, protocol.ErrNotAllowed, deref(r.Status))
	}
}

// -- name: AssignOperation
const assignOperationSQL = `SELECT outcome, status, revision, assigned_to
  FROM leasehold.assign_operation($1, $2, $3, $4, $5, $6)`

// AssignOperation changes an operation's assignee. The error wraps ErrNotFound, ErrTerminal (the
// operation is final), ErrConflict (the revision or the assignee has changed), ErrNotAllowed (no
// operator is needed) or ErrInvalid.
func (s *Store) AssignOperation(ctx context.Context, a Assignment) error {
	verb := fmt.Sprintf("assign operation %s", a.OperationID)
	rows, err := query(ctx, s, once(verb, assignOperationSQL,
		string(a.OperationID), int64(a.Revision), nullText(a.From), nullText(a.To), a.Actor.Name, a.Actor.Reason,
	), pgx.RowToStructByPos[assignmentRow[string]])
	if err != nil {
		return err
	}
	if r := rows[0]; r.Outcome == "assigned" {
		who := deref(r.Now)
		if who == "" {
			who = "nobody"
		}
		return fmt.Errorf("%s: %w: the operation is now assigned to %s", verb, protocol.ErrConflict, who)
	}
	return rows[0].err(verb)
}

// -- name: SnoozeOperation
const snoozeOperationSQL = `SELECT outcome, status, revision, snoozed_until
  FROM leasehold.snooze_operation($1, $2, $3, $4, $5, $6)`

// SnoozeOperation hides an operation from the lists until the returned time. The operation still
// counts in metrics and is still reconciled. The error wraps ErrNotFound, ErrTerminal (the
// operation is final), ErrConflict (the revision has changed), ErrNotAllowed (no operator is
// needed) or ErrInvalid.
func (s *Store) SnoozeOperation(ctx context.Context, z Snooze) (time.Time, error) {
	verb := fmt.Sprintf("snooze operation %s", z.OperationID)
	if z.Until.IsZero() == (z.For == 0) {
		return time.Time{}, fmt.Errorf("%s: %w: exactly one of until and for must be given", verb, protocol.ErrInvalid)
	}
	var (
		until *time.Time
		forMS *int64
	)
	if z.Until.IsZero() {
		ms := z.For.Milliseconds()
		forMS = &ms
	} else {
		until = &z.Until
	}
	rows, err := query(ctx, s, once(verb, snoozeOperationSQL,
		string(z.OperationID), int64(z.Revision), until, forMS, z.Actor.Name, z.Actor.Reason,
	), pgx.RowToStructByPos[assignmentRow[time.Time]])
	if err != nil {
		return time.Time{}, err
	}
	return deref(rows[0].Now), rows[0].err(verb)
}
