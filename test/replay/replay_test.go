package replay_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

var (
	firstSeed = flag.Uint64("seed", 1, "seed of the first program")
	programs  = flag.Uint64("programs", 40, "number of programs")
	tester    = store.Actor{Name: "test", Reason: "test"}
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// trial is one program under one kind of interruption. The outside world is hostile to a wrong
// replay: a step or call that failed succeeds when it is tried again.
type trial struct {
	program
	task protocol.TaskID
	mode string

	mu       sync.Mutex
	progress int                     // steps and plans written
	failedAt map[protocol.StepID]int // progress at a step's first failure
	declined map[string]bool
	effects  map[string]int
}

// movedPast reports whether the run has made progress since the step first failed.
func (t *trial) movedPast(id protocol.StepID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.failedAt[id]; !ok {
		t.failedAt[id] = t.progress
	}
	return t.progress > t.failedAt[id]
}

// world plays the tool and the operator, and is the worker's store.
type world struct {
	*store.Store
	t      *testing.T
	scene  *ledgertest.Scene
	admin  *pgxpool.Pool
	trials map[protocol.TaskID]*trial
	byRun  sync.Map
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil && w.t.Context().Err() == nil {
		w.t.Error(err)
	}
}

func (w *world) interpret(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	e := execution{trial: w.trials[run.TaskID()], run: run}
	w.byRun.Store(run.RunID(), e.trial)
	if e.block(ctx, "s", e.Body); e.Fails {
		return "", workflow.Fail(errors.New(e.trace))
	}
	return e.trace, nil
}

// Commit makes the write, and then interrupts the execution.
func (w *world) Commit(ctx context.Context, write store.Write) store.WriteResult {
	res := w.Store.Commit(ctx, write)
	found, ok := w.byRun.Load(write.Lease.RunID)
	// Every retry adopts the open children, so interrupting that write would never end.
	event := write.Kind == store.WriteEvent && !bytes.Contains(write.Payload, []byte(`"adopt"`))
	progress := write.Kind == store.WriteStep || write.Kind == store.WritePlan || event
	if !ok || res.Err != nil || !progress && write.Kind != store.WriteNote && (write.Kind != store.WriteCheckpoint || write.StepID != "") {
		return res
	}
	t := found.(*trial)
	if progress {
		t.mu.Lock()
		t.progress++
		t.mu.Unlock()
	}
	switch {
	case t.mode == "park":
		w.check(w.Store.Commit(ctx, store.Write{
			Lease: write.Lease, Expected: res.Revision, Call: protocol.NewCallID(), TTL: write.TTL,
			Kind: store.WritePark, Wait: store.Wait{Timeout: time.Millisecond},
		}).Err)
	case t.mode == "takeover":
		_, err := w.admin.Exec(ctx, `UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id = $1`, write.Lease.RunID.String())
		w.check(err)
	case t.mode == "retry" && (write.Kind == store.WriteStep || event):
		w.check(w.scene.Operator.CancelRun(ctx, write.Lease.RunID, tester))
	default:
		return res
	}
	return store.WriteResult{Err: protocol.ErrLeaseLost}
}

// dispatch executes the prepared operations.
func (w *world) dispatch(ctx context.Context) {
	_, err := w.admin.Exec(ctx, `UPDATE leasehold.tool_operations SET hold = NULL, updated_at = clock_timestamp() WHERE operation_id IN (
		SELECT o.operation_id FROM leasehold.tool_operations o JOIN leasehold.run_journal j USING (run_id)
		WHERE o.hold IS NOT NULL AND j.step_id = o.step_id || '-moved-on' FOR UPDATE OF o SKIP LOCKED)`)
	w.check(err)
	claimed, err := w.scene.Dispatcher.ClaimOperations(ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"tool": 100}, TTL: time.Hour})
	w.check(err)
	for _, c := range claimed {
		var req request
		w.check(json.Unmarshal(c.Body, &req))
		result := store.OperationResult{
			Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest,
			Status: protocol.OperationSucceeded, Basis: "succeeded", Result: fmt.Append(nil, len(req.Intent)),
		}
		switch t := w.trials[req.Task]; {
		case req.Decline && !t.declined[req.Intent]:
			t.declined[req.Intent], result.Status, result.Basis = true, protocol.OperationFailedFinal, "rejected"
		case req.Intent != "": // a call that timed out may or may not take effect
			t.effects[req.Intent]++
		}
		outcomes, err := w.scene.Dispatcher.CompleteOperations(ctx, []store.OperationResult{result})
		if w.check(err); err == nil {
			w.check(outcomes[0].Err)
		}
	}
}

// signal sends, twice, each signal that is all that a run waits for.
func (w *world) signal(ctx context.Context) {
	var signals []store.Signal
	w.check(w.admin.QueryRow(ctx, `SELECT json_agg(json_build_object('TaskID', r.task_id, 'Name', n, 'Key', n, 'Data', json_build_object('n', n)))
		FROM leasehold.run_waits w JOIN leasehold.agent_runs r USING (run_id), unnest(w.operations) n
		WHERE n NOT LIKE '%/%' AND cardinality(w.operations) = 1`).Scan(&signals))
	for _, s := range slices.Repeat(signals, 2) {
		_, err := w.scene.Operator.SendSignal(ctx, s, tester)
		w.check(err)
	}
}

// step does the work of dispatcher, reconciler and operator, and reports whether all runs are over.
func (w *world) step(ctx context.Context) (done bool) {
	w.dispatch(ctx)
	w.signal(ctx)
	_, err := w.RequeueExpired(ctx, 100)
	w.check(err)
	var cancelled []string
	w.check(w.admin.QueryRow(ctx, `SELECT array_agg(t.task_id) FILTER (WHERE r.status = 'cancelled' AND r.workflow <> 'delegate'),
		  bool_and(r.status IN ('succeeded','failed'))
		FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id`).Scan(&cancelled, &done))
	for _, task := range cancelled {
		_, err := w.scene.Operator.RetryTask(ctx, store.RetryTask{TaskID: protocol.TaskID(task), Actor: tester})
		w.check(err)
	}
	if blocked, err := w.scene.Operator.ListBlockedRuns(ctx); err != nil || len(blocked) > 0 {
		w.t.Fatalf("blocked runs: %v, %v", blocked, err)
	}
	return done
}

func (w *world) startWorker() {
	cfg := worker.DefaultConfig()
	cfg.Name, cfg.PollInterval, cfg.ParkAfter = "test", 20*time.Millisecond, time.Minute
	cfg.Tools = map[string]tools.Capabilities{"tool": {Class: tools.ClassNone}}
	role, err := worker.New(cfg, w, []workflow.Workflow{
		workflow.Define("strict-true", w.interpret),
		workflow.WithOptions(workflow.Define("strict-false", w.interpret), workflow.Options{}),
		compensation.New(), delegate,
	}, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		w.t.Fatal(err)
	}
	ledgertest.Run(w.t, role)
}

func TestInterruptionsChangeNeitherEffectsNorResult(t *testing.T) {
	t.Parallel()
	scene := ledgertest.New(t)
	w := &world{Store: scene.Worker, t: t, scene: scene, admin: scene.DB.Pool(t, ""), trials: map[protocol.TaskID]*trial{}}
	var groups [][]*trial
	for seed := *firstSeed; seed < *firstSeed+*programs; seed++ {
		p, group := generate(seed), []*trial{}
		for _, mode := range []string{"undisturbed", "park", "takeover", "retry"} {
			if mode == "retry" && p.Compensates {
				continue // a compensated run cannot be resumed
			}
			tr := &trial{
				program: p, mode: mode, task: protocol.TaskID(fmt.Sprintf("seed-%d-%s", seed, mode)),
				failedAt: map[protocol.StepID]int{}, declined: map[string]bool{}, effects: map[string]int{},
			}
			w.trials[tr.task], group = tr, append(group, tr)
			_, err := scene.Operator.CreateTasks(t.Context(), tester, []store.NewTask{{TaskID: tr.task, Workflow: fmt.Sprint("strict-", p.Strict), MaxAttempts: 100}})
			w.check(err)
		}
		groups = append(groups, group)
	}
	w.startWorker()
	for limit, tick := time.After(6*time.Minute), time.Tick(30*time.Millisecond); !w.step(t.Context()); {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("unfinished: %s", scene.Text(`SELECT string_agg(task_id, ' ') FROM leasehold.agent_runs WHERE finished_at IS NULL`))
		}
	}

	checkLedger(t, scene)

	outcome := func(tr *trial) string {
		return scene.Text(`SELECT concat_ws(' ', r.status, r.result, r.failure -> 'error') FROM leasehold.agent_tasks t
			JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id WHERE t.task_id = $1`, string(tr.task))
	}
	effects := 0
	for _, group := range groups {
		effects += len(group[0].effects)
		for _, tr := range group[1:] {
			if diff := cmp.Diff(group[0].effects, tr.effects) + cmp.Diff(outcome(group[0]), outcome(tr)); diff != "" {
				t.Errorf("%s differs from the undisturbed run:\n%s", tr.task, diff)
			}
		}
	}
	if effects == 0 {
		t.Error("no program had an effect")
	}
}
