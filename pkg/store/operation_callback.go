package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Callback is a tool's report about an operation, from a message with a verified signature. The
// database checks the operation, the run and the digest against the ledger.
type Callback struct {
	OperationID protocol.OperationID
	// RunID is the run that the message names.
	RunID protocol.RunID
	// Tool is the tool whose secret signed the message.
	Tool string
	// Digest is the request digest that the message names, if any.
	Digest string
	// Status is succeeded, failed_final, or unknown for work in progress.
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	Evidence json.RawMessage
	// Message identifies the message by its content, so that duplicates are recognised.
	Message string
}

// CallbackOutcome is the result of a callback. With every outcome, the message is in the journal.
type CallbackOutcome string

// The outcomes of a callback.
const (
	// CallbackRecorded means that the message was stored as trusted evidence. If the operation is
	// unknown, it is now due for reconciliation.
	CallbackRecorded CallbackOutcome = "recorded"
	// CallbackAgreed means that the operation already had this final status.
	CallbackAgreed CallbackOutcome = "agreed"
	// CallbackDuplicate means that the message was already stored.
	CallbackDuplicate CallbackOutcome = "duplicate"
	// CallbackContradiction means that the callback reports success for a prepared, cancelled or failed operation, or
	// failure for a succeeded one. The contradiction is recorded for an operator. The status does not change.
	CallbackContradiction CallbackOutcome = "contradiction"
	// CallbackWrongTool means that the operation belongs to another tool. The message is untrusted.
	CallbackWrongTool CallbackOutcome = "wrong_tool"
	// CallbackWrongRun means that the operation belongs to another run. The message is untrusted.
	CallbackWrongRun CallbackOutcome = "wrong_run"
	// CallbackWrongDigest means that the message is about another request. It is untrusted.
	CallbackWrongDigest CallbackOutcome = "wrong_digest"
	// CallbackUnknownOperation means that the operation does not exist. The message is untrusted.
	CallbackUnknownOperation CallbackOutcome = "unknown_operation"
)

// CallbackAnswer is the outcome of a callback and the operation's state at that time. Status and
// Revision are zero if the operation does not exist or belongs to another tool.
type CallbackAnswer struct {
	Outcome  CallbackOutcome
	Status   protocol.OperationStatus
	Revision protocol.Revision
}

const receiveCallbackSQL = `SELECT outcome, coalesce(status, ''), coalesce(revision, 0)
  FROM leasehold.receive_callback($1, $2, $3, $4, $5, $6, $7, $8, $9)`

// ReceiveCallback stores a callback as evidence, and changes no status. It also works while the
// gate is closed, and for ids that the database does not know.
//
// The error wraps ErrBusy, ErrInvalid or ErrOutcomeUnknown. After an error, the callback might not have been stored. It
// must be delivered again until ReceiveCallback returns an outcome.
func (s *Store) ReceiveCallback(ctx context.Context, c Callback) (CallbackAnswer, error) {
	return queryRow(ctx, s, retried(fmt.Sprintf("receive callback for %s", c.OperationID), receiveCallbackSQL,
		string(c.OperationID), uuid.UUID(c.RunID), c.Tool, nullText(c.Digest), string(c.Status),
		nullText(c.RemoteID), jsonText(c.Result), jsonText(c.Evidence), c.Message,
	), pgx.RowToStructByPos[CallbackAnswer])
}
