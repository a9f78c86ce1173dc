package store

import (
	"cmp"
	"context"
	"fmt"
	"time"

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

// notInInbox explains the refusal of an assignment or a snooze.
func (r actionRow) notInInbox() string {
	return fmt.Sprintf("the operation is %s and does not need an operator", r.Status)
}

const assignOperationSQL = `SELECT outcome, status, revision, assigned_to
  FROM leasehold.assign_operation($1, $2, $3, $4, $5, $6)`

// AssignOperation changes an operation's assignee. The error wraps ErrNotFound, ErrTerminal (the
// operation is final), ErrConflict (the revision or the assignee has changed), ErrNotAllowed (no
// operator is needed) or ErrInvalid.
func (s *Store) AssignOperation(ctx context.Context, a Assignment) error {
	verb := fmt.Sprintf("assign operation %s", a.OperationID)
	r, err := s.act(ctx, verb, assignOperationSQL,
		string(a.OperationID), int64(a.Revision), nullText(a.From), nullText(a.To), a.Actor.Name, a.Actor.Reason)
	if err != nil {
		return err
	}
	if r.Outcome == "assigned" {
		return fmt.Errorf("%s: %w: the operation is now assigned to %s", verb, protocol.ErrConflict, cmp.Or(r.AssignedTo, "nobody"))
	}
	return r.err(verb, r.notInInbox())
}

const snoozeOperationSQL = `SELECT outcome, status, revision, snoozed_until
  FROM leasehold.snooze_operation($1, $2, $3, $4, $5, $6)`

// SnoozeOperation hides an operation from the inbox until the returned time. The operation still counts in metrics and
// is still reconciled. The error wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (the revision has
// changed), ErrNotAllowed (no operator is needed) or ErrInvalid.
func (s *Store) SnoozeOperation(ctx context.Context, z Snooze) (time.Time, error) {
	verb := fmt.Sprintf("snooze operation %s", z.OperationID)
	if z.Until.IsZero() == (z.For == 0) {
		return time.Time{}, fmt.Errorf("%s: %w: exactly one of until and for must be given", verb, protocol.ErrInvalid)
	}
	var forMS *int64
	if z.For != 0 {
		forMS = new(z.For.Milliseconds())
	}
	r, err := s.act(ctx, verb, snoozeOperationSQL,
		string(z.OperationID), int64(z.Revision), nullTime(z.Until), forMS, z.Actor.Name, z.Actor.Reason)
	if err != nil {
		return time.Time{}, err
	}
	return time.Time(r.SnoozedUntil), r.err(verb, r.notInInbox())
}
