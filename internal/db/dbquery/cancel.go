package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const planCancelsSQL = `SELECT p FROM unnest($1::text[]) WITH ORDINALITY AS t(id, n), leasehold.plan_cancel(t.id, $2, $3) p ORDER BY t.n`

// PlanCancels returns what cancelling each task would do, with at most limit actions each. Plan is store.CancelPlan, which this
// package cannot import. A task that does not exist is left out.
func PlanCancels[Plan any](ctx context.Context, db Database, tasks []protocol.TaskID, keepEffects bool, limit int) ([]Plan, error) {
	ids := make([]string, len(tasks))
	for i, task := range tasks {
		ids[i] = string(task)
	}
	return dbcall.Query(ctx, db.Pool(), dbcall.Retried("plan a cancellation", planCancelsSQL, ids, keepEffects, limit), pgx.RowTo[Plan])
}

const keepsEffectSQL = `SELECT leasehold.keeps_effect($1)`

// KeepsEffect reports whether an operation's run has ended by a cancellation that keeps its effects.
func KeepsEffect(ctx context.Context, db Database, id protocol.OperationID) (bool, error) {
	return first(dbcall.Query(ctx, db.Pool(), dbcall.Retried("look for a cancellation that keeps effects", keepsEffectSQL, string(id)), pgx.RowTo[bool]))
}
