package cli

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// traceEnd exports the root span of a run that this command ended. Without a tracer it does
// nothing. Errors go to said, because they must not fail the cancellation.
func traceEnd(ctx context.Context, t *tracing.Tracer, st *store.Store, id protocol.RunID, said func(error)) {
	if t == nil {
		return
	}
	run, err := st.GetRun(ctx, id)
	if err != nil {
		said(err)
		return
	}
	e := tracing.Ended{RunID: id, TaskID: run.TaskID, Workflow: run.Workflow, Status: run.Status}
	if run.FinishedAt != nil {
		e.Age = run.FinishedAt.Sub(run.CreatedAt) // both by the database's clock
	}
	t.RunEnded(e)
}
