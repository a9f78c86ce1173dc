package worker_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Two releases of one type.
type (
	byPage   struct{ Page int }
	byCursor struct{ Cursor int }
)

// follow makes the shop watch the newest run, once there are n.
func (s *shop) follow(n int) {
	s.t.Helper()
	eventually(s.t, "the next run", func() bool { return s.number(s.t, `SELECT count(*) FROM leasehold.agent_runs`) == n }, func() any { return n })
	if err := s.admin.QueryRow(s.t.Context(), `SELECT run_id FROM leasehold.agent_runs ORDER BY created_at DESC LIMIT 1`).Scan((*[16]byte)(&s.id)); err != nil {
		s.t.Fatal(err)
	}
}

// sleeps waits until the run has parked for a step.
func (s *shop) sleeps(step string) {
	s.t.Helper()
	eventually(s.t, "the run to sleep", func() bool {
		return s.number(s.t, `SELECT count(*) FROM leasehold.run_journal JOIN leasehold.run_queue USING (run_id) WHERE step_id = '`+step+`'`) > 0
	}, func() any { return step })
}

func TestRenamedFieldOfAContinuationBlocks(t *testing.T) {
	t.Parallel()
	for _, writesSteps := range []bool{false, true} {
		s := newShop(t, store.NewTask{Input: []byte(`{}`)})
		old := workflow.Define("w", func(ctx context.Context, r *workflow.Run, in byPage) (int, error) {
			if in.Page > 0 {
				return 0, pay(ctx, r, "next")
			}
			if writesSteps {
				_ = r.Sleep(ctx, "step", 0)
			}
			s.exec(`INSERT INTO leasehold.queue_pauses (queue, actor, reason) VALUES ('default', 'test', 'hand over') ON CONFLICT DO NOTHING`)
			return 0, workflow.ContinueAsNew(byPage{1})
		})
		s.deploy(old)
		s.follow(2)
		s.deploy(workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ byCursor) (int, error) { return 0, pay(ctx, r, "again") }))
		s.exec(`DELETE FROM leasehold.queue_pauses`)
		if advice := s.blocked("field Page", "field Cursor").Cause.Advice; !strings.Contains(advice, "finish the rollout") {
			t.Errorf("the advice is %q", advice)
		}
		s.deploy(old)
		s.ends(protocol.RunSucceeded, "next")
	}
}

func TestRetypedFieldOfAContinuationBlocks(t *testing.T) {
	t.Parallel()
	type byName struct{ Page string }
	s := newShop(t, store.NewTask{Input: []byte(`{}`)})
	s.deploy(workflow.Define("w", func(context.Context, *workflow.Run, byPage) (int, error) {
		s.exec(`INSERT INTO leasehold.queue_pauses (queue, actor, reason) VALUES ('default', 'test', 'hand over')`)
		return 0, workflow.ContinueAsNew(byPage{1})
	}))
	s.follow(2)
	s.deploy(workflow.Define("w", func(context.Context, *workflow.Run, byName) (int, error) { return 0, nil }))
	s.exec(`DELETE FROM leasehold.queue_pauses`)
	s.shows("blocked: the recorded input does not fit its type")
}

func TestRenamedFieldOfAChildBlocks(t *testing.T) {
	t.Parallel()
	parent := code(func(ctx context.Context, r *workflow.Run) error {
		_, err := workflow.Child[byPage, byPage]("child").Call(ctx, r, "c", byPage{1})
		return err
	}).workflow()
	for noun, child := range map[string]workflow.Workflow{
		"input":  workflow.Define("child", func(context.Context, *workflow.Run, byCursor) (byPage, error) { return byPage{1}, nil }),
		"result": workflow.Define("child", func(context.Context, *workflow.Run, byPage) (byCursor, error) { return byCursor{1}, nil }),
	} {
		t.Run(noun, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.start(t, s.cfg, s.open(t, "worker", 2), parent, child)
			if noun == "input" {
				s.follow(2)
			}
			s.shows("blocked: the recorded " + noun + " does not fit its type")
		})
	}
}

func TestCodeWithoutARecordedPatchSendsNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	wallet := code(func(ctx context.Context, r *workflow.Run) error {
		return errors.Join(r.Sleep(ctx, "cool-off", time.Hour), pay(ctx, r, "wallet"))
	})
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		_, err := r.Patched(ctx, "wallet")
		return errors.Join(err, wallet(ctx, r))
	}).workflow())
	s.sleeps("cool-off")
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error { return pay(ctx, r, "card") }).workflow())
	s.shows("blocked: the code lacks a recorded patch")
	s.deploy(wallet.workflow()) // this release has dropped the marker with the old path
	s.ends(protocol.RunSucceeded, "wallet")
}

func TestRenamedDoBlocks(t *testing.T) {
	t.Parallel()
	quoting := func(id, price protocol.StepID) workflow.Workflow {
		return code(func(ctx context.Context, r *workflow.Run) error {
			quoted, err := workflow.Do(ctx, r, id, func(context.Context) (protocol.StepID, error) { return price, nil })
			return errors.Join(err, r.Sleep(ctx, "ask", time.Hour), pay(ctx, r, quoted))
		}).workflow()
	}
	s := newShop(t, store.NewTask{})
	s.deploy(quoting("quote", "100"))
	s.sleeps("ask")
	s.deploy(quoting("price", "130"))
	s.shows("blocked: a recorded step was skipped")
	s.deploy(quoting("quote", "130"))
	s.ends(protocol.RunSucceeded, "100")
}
