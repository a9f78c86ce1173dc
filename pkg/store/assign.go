package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Assignment says who looks after an operation that waits for a person.
type Assignment struct {
	OperationID protocol.OperationID
	// Revision is what the person saw; another one is ErrConflict.
	Revision protocol.Revision
	// From is who looked after it when the person looked ("" nobody); somebody
	// else by now is ErrConflict.
	From string
	To   string // "" means nobody
	// Actor has a reason.
	Actor Actor
}

// Snooze keeps an operation that waits for a person off the lists for a while.
type Snooze struct {
	OperationID protocol.OperationID
	// Revision is what the person saw; another one is ErrConflict.
	Revision protocol.Revision
	// Until is when it is back; For is from now, by the database's clock. Exactly
	// one of them is given, and neither is beyond 7 days from now.
	Until time.Time
	For   time.Duration
	// Actor has a reason.
	Actor Actor
}

// careRow is the answer of the functions below. Now is who looks after it, or
// until when it is put off.
type careRow[T any] struct {
	Outcome  string
	Status   *string
	Revision *int64
	Now      *T
}

func (r careRow[T]) err(verb string) error {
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

// AssignOperation says who looks after an operation. The error wraps ErrNotFound,
// ErrTerminal (already final), ErrConflict (it has changed, or somebody else looks
// after it), ErrNotAllowed (it waits for nobody) or ErrInvalid.
func (s *Store) AssignOperation(ctx context.Context, a Assignment) error {
	verb := fmt.Sprintf("assign operation %s", a.OperationID)
	rows, err := query(ctx, s, once(verb, assignOperationSQL,
		string(a.OperationID), int64(a.Revision), nullText(a.From), nullText(a.To), a.Actor.Name, a.Actor.Reason,
	), pgx.RowToStructByPos[careRow[string]])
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

// SnoozeOperation keeps an operation off the lists until the time that it returns.
// It goes on being measured, and a reconciler goes on with it. The error wraps
// ErrNotFound, ErrTerminal (already final), ErrConflict (it has changed),
// ErrNotAllowed (it waits for nobody) or ErrInvalid.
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
	), pgx.RowToStructByPos[careRow[time.Time]])
	if err != nil {
		return time.Time{}, err
	}
	return deref(rows[0].Now), rows[0].err(verb)
}
