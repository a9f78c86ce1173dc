package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const suspectQueueSQL = `SELECT leasehold.suspect_queue($1, $2)::text`

// MarkSuspects records that a paused tool's oldest calls may fail because of their own requests, not because of an outage.
// Probes then also try the tool's newest calls. The mark changes only the order of claims, so failing to store it is harmless.
//
// It marks one tenant's calls of a tool, or all of the tool's calls if tenant is "". Call it after the pause is stored.
func MarkSuspects(ctx context.Context, db Database, tool, tenant string) error {
	_, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("mark suspect calls", suspectQueueSQL, tool, tenant), pgx.RowTo[string])
	return err
}

const endProbingSQL = `SELECT leasehold.end_probing($1, $2)::text`

// EndProbing records that a tool is back, because it has accepted the resend that was granted under c. The tool's calls are then
// no longer sent one at a time as probes. This changes only when calls are claimed, so a failure of EndProbing is harmless.
func EndProbing(ctx context.Context, db Database, c protocol.Claim) error {
	_, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("end the probing of a tool", endProbingSQL, c.OperationID, c.Revision), pgx.RowTo[string])
	return err
}

const respondingToolsSQL = `SELECT leasehold.responding_tools($1)`

// RespondingTools returns those of the paused tools for which [EndProbing] was called after their last pause.
func RespondingTools(ctx context.Context, db Database, paused []string) ([]string, error) {
	return dbcall.Query(ctx, db.Pool(), dbcall.Retried("read responding tools", respondingToolsSQL, paused), pgx.RowTo[string])
}

const resendsSucceedSQL = `SELECT leasehold.resends_succeed($1, $2)`

// ResendsSucceed reports whether a tool has accepted a resend of a tenant's repeatable call in the last two seconds.
func ResendsSucceed(ctx context.Context, db Database, tool, tenant string) (bool, error) {
	return first(dbcall.Query(ctx, db.Pool(), dbcall.Retried("look for a successful resend", resendsSucceedSQL, tool, tenant), pgx.RowTo[bool]))
}
