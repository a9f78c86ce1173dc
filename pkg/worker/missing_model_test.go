package worker_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestRunWaitsForAModelPastTheGracePeriod(t *testing.T) {
	t.Parallel()
	wf := code(func(ctx context.Context, r *workflow.Run) error {
		_, err := agent.Complete(ctx, r, "ask", "absent", agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: "Hi"}}})
		return workflow.Fail(err)
	}).workflow()
	const waiting = "waiting for a worker with model absent"
	s := newShop(t, store.NewTask{})
	s.deploy(wf)
	s.shows(waiting)
	s.exec(`UPDATE leasehold.run_journal SET payload = payload || jsonb_build_object('since', now() - interval '1 day') WHERE kind = 'park'`)
	s.deploy(wf)
	first := s.shows(waiting).Revision
	eventually(t, "the run to park again", func() bool { return s.shows(waiting).Revision > first }, func() any { return first })
}
