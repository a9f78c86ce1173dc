package dbquery

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// CallView is the state of a call of the MCP endpoint.
type CallView struct {
	// ID is the id of the task that was created for the call. If an operation of another task already has the call's intent, it
	// is that operation's id.
	ID     string `json:"call"`
	Tenant string `json:"tenant"`
	Tool   string `json:"tool"`
	// Status is pending, awaiting_approval, unknown, succeeded, failed, denied, cancelled, expired, undone or conflict.
	// With conflict, ID is that of the call that has the intent.
	Status string `json:"status"`
	// RunID is zero for the operation of another task. OperationID is empty until a worker registers it.
	RunID       protocol.RunID       `json:"run_id"`
	OperationID protocol.OperationID `json:"operation_id"`
	// Stopped reports that the ledger has stopped the call as a repeat of OperationID.
	Stopped bool `json:"stopped"`
	// Unsent reports that cancelling the call's task would withdraw it.
	Unsent  bool   `json:"unsent"`
	Receipt string `json:"receipt"`
	// TimesDone counts how often the call's intent has taken effect within the tool's once_within window.
	TimesDone int    `json:"times_done"`
	Reason    string `json:"reason"`
	// Digests has the digest of the request that created the call, and that of its operation's request,
	// which an operator may have amended. A purged call has none.
	Digests []string `json:"digests"`
	// Request says how the caller's request compares with this call's. It is empty unless the call was found by a request, or
	// was stopped as a repeat. Conflict reports that the caller must not treat this call's outcome as that of its own request.
	Request  protocol.Comparison `json:"request"`
	Conflict bool                `json:"conflict"`
	// ChangedBy is a later call that has changed the resource of a succeeded call, or may.
	ChangedBy string `json:"changed_by"`
}

const readCallSQL = `SELECT c FROM leasehold.read_call($1) c WHERE c IS NOT NULL`

// ReadCall reads a call. The error wraps ErrNotFound.
func ReadCall(ctx context.Context, pool *pgxpool.Pool, id string) (CallView, error) {
	list, err := dbcall.Query(ctx, pool, dbcall.Retried("read call", readCallSQL, id), pgx.RowTo[CallView])
	return one(fmt.Sprintf("call %q", id), list, err)
}

// CallQuery is a request of a tool with once_within.
type CallQuery struct {
	Tenant, Tool string
	Capabilities json.RawMessage
	// Request is canonical and encrypted, as a worker would register it.
	Request json.RawMessage
	Digest  string
	// Receipt is the token that an earlier call returned when it succeeded. A client passes it to repeat that call on purpose.
	Receipt string
}

// FoundCall has either the existing call that a [CallQuery] matches, or the id of the task to create for it. It is zero
// if CallQuery.Receipt is set but refused: the receipt belongs to no call with the request's intent, or the tool
// forbids repeats.
type FoundCall struct {
	Existing *CallView
	NextTask protocol.TaskID
	// Follows is the operation that the new call repeats on purpose, as named by CallQuery.Receipt.
	Follows protocol.OperationID
	// Approval reports that the new call needs an approval, for one of three reasons. An operator has denied a call
	// with this intent, or marked it compensated, within the last hour. Or the call is a repeat under `repeat:
	// approve`. Or an operator may have amended the same request in a call that is now purged.
	Approval bool
}

const findCallSQL = `SELECT existing, coalesce(next_task, ''), coalesce(follows, ''), approval IS TRUE
  FROM leasehold.find_call($1, $2, $3, $4, $5, $6)`

// FindCall finds the call of a request's intent. It writes nothing.
func FindCall(ctx context.Context, pool *pgxpool.Pool, q CallQuery) (FoundCall, error) {
	list, err := dbcall.Query(ctx, pool, dbcall.Retried("find call", findCallSQL, q.Tenant, q.Tool, zeronull.Text(q.Capabilities), zeronull.Text(q.Request), q.Digest, q.Receipt),
		pgx.RowToStructByPos[FoundCall])
	return one("call", list, err)
}
