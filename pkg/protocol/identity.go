package protocol

import (
	"fmt"

	"github.com/google/uuid"
)

// TaskID is the caller's ID for a unit of work. It is stable across retries and
// grants no write access.
type TaskID string

// RunID identifies one run of a task. Leasehold generates it and never reuses it.
type RunID uuid.UUID

// Owner is a random UUID that identifies one acquisition of a lease. Owner and
// [Epoch] together stay unique even if a lossy failover repeats an epoch.
type Owner uuid.UUID

// CallID identifies a journaled write, so that repeating it after a lost response
// returns the original outcome.
type CallID uuid.UUID

// Epoch is a lease's fencing token.
//
// Invariant: it only increases, and is comparable only within one run.
type Epoch int64

// Incarnation is the generation of the database, starting at 1. A restore, or a
// failover that may have lost commits, starts a new one.
//
// Invariant: it only increases.
type Incarnation int64

// Fence is the incarnation and epoch of the write that registered an operation. It
// is the same on every attempt.
//
// A receiver can reject an operation as stale if it has seen a higher incarnation,
// or a higher epoch of the same run.
type Fence struct {
	Incarnation Incarnation
	Epoch       Epoch
}

// Revision is the version of a run's state, or of an operation's.
//
// Invariant: every accepted write of a run increases it by exactly one.
type Revision int64

// StepID identifies a step within a run. The workflow chooses it and must use the
// same ID on replay.
type StepID string

// EffectVersion is the version of a step's effect, starting at 1. It increases
// when the request changes, never on a retry.
type EffectVersion int32

// OperationID identifies an operation across resends, takeovers and
// reconciliation. See [NewOperationID].
type OperationID string

// Lease identifies the right to write a run's state. Only the database knows
// whether it is still valid.
type Lease struct {
	RunID RunID
	Owner Owner
	Epoch Epoch
}

func (l Lease) String() string {
	return fmt.Sprintf("run %s owner %s epoch %d", l.RunID, l.Owner, l.Epoch)
}

// Claim is a dispatcher's right to call a tool for one operation. Revision is
// the operation's revision as of the claim.
type Claim struct {
	OperationID OperationID
	Owner       Owner
	Revision    Revision
}

// NewOwner returns an owner for one acquisition.
func NewOwner() Owner { return Owner(uuid.New()) }

// NewCallID returns an id for one journaled call.
func NewCallID() CallID { return CallID(uuid.New()) }

// ParseRunID parses a lower-case, hyphenated UUID. It rejects other spellings,
// because operation IDs embed the exact text.
func ParseRunID(s string) (RunID, error) {
	u, err := parseUUID("run id", s)
	return RunID(u), err
}

// ParseOwner parses the canonical text form of an owner.
func ParseOwner(s string) (Owner, error) {
	u, err := parseUUID("owner", s)
	return Owner(u), err
}

func parseUUID(field, s string) (uuid.UUID, error) {
	u, err := uuid.Parse(s)
	if err != nil || u.String() != s {
		return uuid.UUID{}, fmt.Errorf("%w: %s %q is not a lower-case UUID", ErrInvalid, field, shorten(s))
	}
	return u, nil
}

func (id RunID) String() string  { return uuid.UUID(id).String() }
func (o Owner) String() string   { return uuid.UUID(o).String() }
func (id CallID) String() string { return uuid.UUID(id).String() }

// IsZero reports whether id is the zero value.
func (id RunID) IsZero() bool { return id == RunID{} }

// IsZero reports whether o is the zero value.
func (o Owner) IsZero() bool { return o == Owner{} }

// MarshalText implements encoding.TextMarshaler.
func (id RunID) MarshalText() ([]byte, error) { return uuid.UUID(id).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *RunID) UnmarshalText(b []byte) (err error) {
	*id, err = ParseRunID(string(b))
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (o Owner) MarshalText() ([]byte, error) { return uuid.UUID(o).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *Owner) UnmarshalText(b []byte) (err error) {
	*o, err = ParseOwner(string(b))
	return err
}
