//go:build ci

package worker_test

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// compensationOf returns the run that compensates run.
func (b *bundle) compensationOf(t *testing.T, run protocol.RunID) protocol.RunID {
	t.Helper()
	var text string
	err := b.admin.QueryRow(t.Context(), `SELECT active_run_id::text FROM leasehold.agent_tasks WHERE compensates = $1`, run.String()).Scan(&text)
	if err != nil {
		t.Fatalf("find the compensation of %s: %v", run, err)
	}
	id, err := protocol.ParseRunID(text)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

const threeSteps = `{"steps": [
	{"id": "a", "tool": "echo", "request": {"id": "A"}, "compensate": {"tool": "echo", "request": {"undo": {"$ref": "result#/id"}}}},
	{"id": "b", "tool": "echo", "request": {"id": "B"}, "needs": ["a"], "compensate": {"tool": "echo", "request": {"undo": {"$ref": "result#/id"}}}},
	{"id": "bad", "tool": "echo", "request": 1, "needs": ["b"], "compensate": {"tool": "echo", "request": {"undo": "never"}}}]}`

func TestFailedRunIsCompensatedOnceInReverseOrder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.serve(t, func(c store.ClaimedOperation) json.RawMessage {
		if c.StepID == "bad" {
			return nil
		}
		return c.Body
	})
	b.start(t, fast(), b.open(t, "worker", 4), plan.New(), compensation.New())
	run := b.create(t, store.NewTask{TaskID: "order", Workflow: plan.Name, Input: json.RawMessage(threeSteps)})
	b.awaitStatus(t, run, protocol.RunFailed)
	compensating := b.compensationOf(t, run)
	b.awaitStatus(t, compensating, protocol.RunSucceeded)
	var done string
	if err := b.admin.QueryRow(t.Context(), `SELECT string_agg(request_body ->> 'undo' || ':' || status, ' ' ORDER BY created_at)
		FROM leasehold.tool_operations WHERE request_body ? 'undo'`).Scan(&done); err != nil {
		t.Fatal(err)
	}
	if done != "B:succeeded A:succeeded" {
		t.Errorf("undone is %q, want B, then A, each once", done)
	}
	_, err := b.operator.RetryTask(t.Context(), store.RetryTask{TaskID: "order", Actor: store.Actor{Name: "test"}})
	if !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), "effects were undone") {
		t.Errorf("a retry of the compensated run was answered with %v", err)
	}
}

// Each read also checks that no descendant is undoing.
func TestEachUndoReadsItsOwnOriginal(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, err := b.admin.Exec(t.Context(), `CREATE TABLE public.reads (steps text, at timestamptz DEFAULT clock_timestamp());
	  ALTER FUNCTION leasehold.read_compensated RENAME TO unlogged_read;
	  DO $do$ BEGIN EXECUTE format($f$
	    CREATE FUNCTION leasehold.read_compensated(uuid, text, bigint, text) RETURNS %s LANGUAGE sql SECURITY DEFINER AS $$
	      INSERT INTO public.reads SELECT string_agg(r.step_id, '+') FROM leasehold.unlogged_read($1, $2, $3, $4) r;
	      SELECT * FROM leasehold.unlogged_read($1, $2, $3, $4) $$$f$, pg_get_function_result('leasehold.unlogged_read'::regproc)); END $do$;
	  GRANT EXECUTE ON FUNCTION leasehold.read_compensated TO PUBLIC`)
	if err != nil {
		t.Fatal(err)
	}
	b.serve(t, func(c store.ClaimedOperation) json.RawMessage {
		if c.StepID == "bad" {
			return nil
		}
		return c.Body
	})
	b.start(t, fast(), b.open(t, "worker", 4), plan.New(), compensation.New())
	run := b.create(t, store.NewTask{Workflow: plan.Name, Input: json.RawMessage(threeSteps)})
	b.awaitStatus(t, run, protocol.RunFailed)
	b.awaitStatus(t, b.compensationOf(t, run), protocol.RunSucceeded)
	var reads string
	if err := b.admin.QueryRow(t.Context(), `SELECT string_agg(steps, ' ' ORDER BY at) FROM public.reads`).Scan(&reads); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(reads, "+") || !strings.HasSuffix(reads, "b a") {
		t.Errorf("the compensation read %q, want b and then a, each alone", reads)
	}
}

func TestRejectedCompensationFailsAndIsNotCompensated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.serve(t, func(c store.ClaimedOperation) json.RawMessage {
		if c.StepID == "bad" || strings.Contains(string(c.Body), `"undo"`) && strings.Contains(string(c.Body), `"A"`) {
			return nil
		}
		return c.Body
	})
	b.start(t, fast(), b.open(t, "worker", 4), plan.New(), compensation.New())
	run := b.create(t, store.NewTask{Workflow: plan.Name, Input: json.RawMessage(threeSteps)})
	b.awaitStatus(t, run, protocol.RunFailed)
	compensating := b.compensationOf(t, run)
	b.awaitStatus(t, compensating, protocol.RunFailed)
	var n int
	if err := b.admin.QueryRow(t.Context(), `SELECT count(*) FROM leasehold.agent_tasks WHERE compensates IS NOT NULL`).Scan(&n); err != nil || n != 1 {
		t.Errorf("%d compensations, want the one: %v", n, err)
	}
}

func TestCompensationWaitsForOpenOperationOfCancelledRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	b.start(t, cfg, b.open(t, "worker", 4), plan.New(), compensation.New())
	run := b.create(t, store.NewTask{Workflow: plan.Name, Input: json.RawMessage(threeSteps)})
	dispatcher := b.open(t, "dispatcher", 2)
	var claim store.ClaimedOperation
	eventually(t, "the first step to be claimed", func() bool {
		got, err := dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{"echo": 1}, TTL: time.Minute,
		})
		if err != nil || len(got) == 0 {
			return false
		}
		claim = got[0]
		return true
	}, func() any { return b.run(t, run) })
	if err := b.operator.CancelRun(t.Context(), run, store.Actor{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	compensating := b.compensationOf(t, run)
	b.await(t, compensating, "the compensation to be parked", func(r row) bool { return r.Status == "running" && !r.Owned })
	if got := b.operations(t, compensating); got != "" {
		t.Fatalf("operations of the compensation are %q before the open operation ended", got)
	}
	if _, err := dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: claim.Claim, Call: protocol.NewCallID(), Digest: claim.Digest,
		Status: protocol.OperationSucceeded, Result: claim.Body, Basis: string(tools.Succeeded),
	}}); err != nil {
		t.Fatal(err)
	}
	b.serve(t, echo)
	b.awaitStatus(t, compensating, protocol.RunSucceeded)
	if got := b.operations(t, compensating); !regexp.MustCompile(`^a:[0-9a-f]{16}:succeeded$`).MatchString(got) {
		t.Errorf("operations of the compensation are %q", got)
	}
}

func TestRunWithCompensationsResumesAfterPark(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.ParkAfter = 10 * time.Millisecond
	b.start(t, cfg, b.open(t, "worker", 4), plan.New(), compensation.New())
	run := b.create(t, store.NewTask{Workflow: plan.Name, Input: json.RawMessage(threeSteps)})
	b.await(t, run, "the run to be parked", func(r row) bool { return r.Revision >= 3 && !r.Owned })
	b.serve(t, echo)
	b.awaitStatus(t, run, protocol.RunSucceeded)
}
