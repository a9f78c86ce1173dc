package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestNoTaskEscapesACancellationByFilterByContinuing(t *testing.T) {
	t.Parallel()
	b := setup(t)
	loops := map[protocol.TaskID]*held{}
	for i := range 7 {
		task := protocol.TaskID(fmt.Sprint("loop-", i))
		loops[task] = b.runningAs(task)
	}
	service := control.New(b.operator, control.Options{})
	r := store.BulkRequest{Action: store.BulkCancel, Filter: store.RunQuery{Status: "live", Limit: 2}, Actor: ann}
	preview, err := control.PreviewBulk(b.ctx, service.ApplyBulk, r, control.All)
	b.noError(err)
	b.continued(b.runningAs("later"), "later")

	r.Filter.After = preview.Start
	for batches := 0; !r.Filter.After.IsZero() && batches < 20; batches++ {
		for task, h := range loops {
			if batches > 0 || task == "loop-6" {
				loops[task] = b.continued(h, task)
			}
		}
		batch, err := service.ApplyBulk(b.ctx, r)
		b.noError(err)
		for _, item := range batch.Items {
			delete(loops, item.TaskID)
		}
		r.Filter.After = batch.Next
	}
	live := b.text(`SELECT string_agg(task_id, ' ') FROM leasehold.agent_runs WHERE finished_at IS NULL`)
	if live != "later" || !r.Filter.After.IsZero() {
		t.Errorf("live tasks: %s; next: %v", live, r.Filter.After)
	}
}
