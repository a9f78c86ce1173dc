package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// stock is a service that a local step reads.
type stock struct {
	up    atomic.Bool
	reads atomic.Int64
}

func (s *stock) count(context.Context) (int, error) {
	if s.reads.Add(1); !s.up.Load() {
		return 0, errors.New("the stock service is down")
	}
	return 1, nil
}

func (s *stock) read(ctx context.Context, r *workflow.Run) error {
	_, err := workflow.Do(ctx, r, "stock", s.count)
	return err
}

// afterCharge returns a workflow that makes a refundable charge, and then runs next.
func afterCharge(next code) workflow.Definition[json.RawMessage, bool] {
	return workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (bool, error) {
		refundable := workflow.Tool[int, int]{Name: "echo", Compensate: &workflow.Compensation{Tool: "echo", Request: 0}}
		if _, err := refundable.Call(ctx, r, "charge", 1); err != nil {
			return false, err
		}
		return true, next(ctx, r)
	})
}

func (s *shop) undos() (n int) {
	s.t.Helper()
	if err := s.admin.QueryRow(s.t.Context(), `SELECT count(compensates) FROM leasehold.agent_tasks`).Scan(&n); err != nil {
		s.t.Fatal(err)
	}
	return n
}

func TestOutageThatOutlastsTheAttemptsUndoesNothing(t *testing.T) {
	t.Parallel()
	s, service := newShop(t, store.NewTask{}), new(stock)
	s.deploy(afterCharge(service.read))
	if view := s.blocked(); !view.BlockedDetail.Retrying || !strings.Contains(view.Cause.Summary, "the stock service is down") {
		t.Errorf("the run shows %+v and %+v", view.BlockedDetail, view.Cause)
	}
	eventually(t, "an attempt after the last", func() bool { return service.reads.Load() > 3 }, func() any { return s.run(t, s.id) })
	service.up.Store(true)
	s.ends(protocol.RunSucceeded, "charge")
}

func TestOutageInAGrandchildUndoesNothing(t *testing.T) {
	t.Parallel()
	s, service := newShop(t, store.NewTask{}), new(stock)
	grandchild := workflow.Define("grandchild", func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return 0, service.read(ctx, r) })
	child := workflow.Define("child", func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return grandchild.Call(ctx, r, "g", 0) })
	root := afterCharge(func(ctx context.Context, r *workflow.Run) error {
		_, err := child.Call(ctx, r, "c", 0)
		return err
	})
	s.start(t, s.cfg, s.open(t, "worker", 2), root, child, grandchild, compensation.New())
	eventually(t, "an attempt after the last", func() bool { return service.reads.Load() > 3 }, func() any { return s.run(t, s.id) })
	service.up.Store(true)
	s.ends(protocol.RunSucceeded, "charge")
}

func TestOutageFailsARunWithNothingToUndo(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.deploy(code(new(stock).read).workflow())
	s.ends(protocol.RunFailed)
}

func TestResultThatTheDatabaseRefusesUndoesNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.exec(`ALTER TABLE leasehold.run_journal ADD CONSTRAINT refuses_results CHECK (kind <> 'complete')`)
	s.deploy(afterCharge(func(context.Context, *workflow.Run) error { return nil }))
	if view := s.blocked(); !view.BlockedDetail.Retrying {
		t.Errorf("the run shows %+v", view.BlockedDetail)
	}
}

func TestRetryingRunPausesNoLongerThanTheCap(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.cfg.RetryCap = 2 * time.Second
	s.deploy(afterCharge(new(stock).read))
	s.blocked()
	var pause time.Duration
	eventually(t, "a pause after a day", func() bool {
		s.exec(`UPDATE leasehold.run_journal SET payload = payload || jsonb_build_object('aged', true, 'since', now() - interval '1 day')
		  WHERE payload ? 'blocked' AND (payload ->> 'since')::timestamptz > now() - interval '1 hour'`)
		return s.admin.QueryRow(t.Context(), `SELECT (payload ->> 'pause_ms')::bigint * interval '1 ms' FROM leasehold.run_journal
		  WHERE NOT payload ? 'aged' AND (payload ->> 'since')::timestamptz < now() - interval '1 hour'`).Scan(&pause) == nil
	}, func() any { return s.kinds(t, s.id) })
	if pause > s.cfg.RetryCap {
		t.Errorf("the run pauses for %s", pause)
	}
}

func TestRetryingRunKeepsTheBackoffOfItsLastAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.cfg.RetryBase, s.cfg.RetryCap = time.Minute, time.Hour
	s.deploy(afterCharge(new(stock).read))
	var pause time.Duration
	eventually(t, "the run to be blocked", func() bool {
		s.exec(`UPDATE leasehold.run_queue SET available_at = now()`)
		return s.admin.QueryRow(t.Context(), `SELECT (payload ->> 'pause_ms')::bigint * interval '1 ms' FROM leasehold.run_journal
		  WHERE payload ? 'blocked' LIMIT 1`).Scan(&pause) == nil
	}, func() any { return s.kinds(t, s.id) })
	if pause < 2*time.Minute || pause > 4*time.Minute {
		t.Errorf("after its third attempt, the run pauses for %s", pause)
	}
}
