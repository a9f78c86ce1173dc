//go:build suite

package replay_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// world is a database with its workers. It plays the dispatcher, the tools and the operator, and is
// the workers' store. Each trial is a tenant, and each mode has a queue.
type world struct {
	*store.Store
	t     *testing.T
	ctx   context.Context
	scene *ledgertest.Scene

	count         atomic.Int64
	trials, byRun sync.Map // of *trial
	// archivedRuns and purgedRuns count what retire has removed.
	archivedRuns, purgedRuns atomic.Int64
	// toParents and toChildren count the received signals of families.
	toParents, toChildren atomic.Int64
	// racy caches whether a program has a race, by the program's text.
	racy       sync.Map
	background sync.WaitGroup
	// fleet is the newest state of all trials.
	fleet atomic.Pointer[fleet]
}

// fleet has the numbers of live and of blocked runs by tenant.
type fleet struct {
	Live, Blocked map[string]int
	// MayBlock counts the blocked runs that trial.mayBlock describes.
	MayBlock map[string]int
	// read is when the query began, and next is closed when a newer state exists.
	read time.Time
	next chan struct{}
}

func newWorld(t *testing.T) *world {
	scene := ledgertest.New(t)
	ctx, stop := context.WithCancel(t.Context())
	w := &world{Store: scene.Worker, t: t, ctx: ctx, scene: scene}
	w.fleet.Store(&fleet{next: make(chan struct{})})
	t.Cleanup(func() { stop(); w.background.Wait() })
	w.exec(noLateEvidenceSQL)
	w.startWorker(func(*worker.Config) {}, undisturbed, interrupted, members)
	w.startWorker(func(c *worker.Config) { c.ParkAfter = time.Millisecond }, cached)
	w.startWorker(func(c *worker.Config) { c.CacheBytes = 0 }, deployed, mixed, archived, purged, replayed)
	w.every(10*time.Millisecond, w.dispatch)
	w.every(20*time.Millisecond, w.sweep)
	w.every(50*time.Millisecond, w.observe)
	return w
}

func (w *world) startWorker(change func(*worker.Config), modes ...mode) {
	cfg := worker.DefaultConfig()
	cfg.Name, cfg.Queues, cfg.Tools = modes[0].queue(), nil, map[string]tools.Capabilities{}
	// Time is scaled down, so polls and retries are too.
	cfg.PollInterval, cfg.RetryBase, cfg.RetryCap = 20*time.Millisecond, time.Millisecond, time.Millisecond
	for _, m := range modes {
		cfg.Queues = append(cfg.Queues, m.queue())
	}
	for _, name := range toolNames {
		cfg.Tools[name] = tools.Capabilities{Class: tools.ClassNone}
	}
	cfg.Tools["once"] = tools.Capabilities{Class: tools.ClassNone, IntentKey: "/Intent", OnceWithinMS: time.Hour.Milliseconds()}
	change(&cfg)
	role, err := worker.New(cfg, w, []workflow.Workflow{interpreter(w.trial), compensation.New()}, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		w.t.Fatal(err)
	}
	ledgertest.Run(w.t, role)
}

func (w *world) trial(name string) *trial {
	t, _ := w.trials.Load(name)
	return t.(*trial)
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil && w.ctx.Err() == nil {
		w.t.Error(err)
	}
}

// after calls f after d, unless the world ends first.
func (w *world) after(d time.Duration, f func()) {
	w.background.Go(func() {
		if w.pause(d) {
			f()
		}
	})
}

func (w *world) every(d time.Duration, f func()) {
	w.background.Go(func() {
		for w.pause(d) {
			f()
		}
	})
}

func (w *world) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-w.ctx.Done():
	}
	return w.ctx.Err() == nil
}

// query returns the JSON value that an SQL query selects.
func query[T any](w *world, sql string, args ...any) (value T) {
	w.t.Helper()
	w.check(w.scene.Probe().QueryRow(w.ctx, sql, args...).Scan(&value))
	return value
}

func (w *world) exec(sql string, args ...any) {
	_, err := w.scene.Probe().Exec(w.ctx, sql, args...)
	w.check(err)
}

// Commit makes the write, and then disturbs the execution as its trial's mode says.
func (w *world) Commit(ctx context.Context, write store.Write) store.WriteResult {
	run := write.Lease.RunID
	found, known := w.byRun.Load(run)
	// A retry note withdraws the error at once, even if the attempt is then interrupted. A final one does not.
	withdraws := write.Kind == store.WriteNote && bytes.Contains(write.Payload, []byte(`"retry"`)) && !bytes.Contains(write.Payload, []byte(`"final"`))
	if known && (withdraws || write.Kind == store.WriteRetry || write.Kind == store.WriteFail) {
		found.(*trial).attemptEnded(run)
	}
	if known && found.(*trial).passOn(write) {
		write.Payload, write.Wait.Timeout = nil, time.Millisecond
	}
	res := w.Store.Commit(ctx, write)
	// Every retry adopts the open children, so interrupting that write would never end.
	step := write.Kind == store.WriteStep || write.Kind == store.WriteEvent && !bytes.Contains(write.Payload, []byte(`"adopt"`))
	other := write.Kind == store.WritePlan || write.Kind == store.WriteNote || write.Kind == store.WriteCheckpoint && write.StepID == ""
	if !known || res.Err != nil || !step && !other {
		return res
	}
	t, writes := found.(*trial), 0
	t.locked(func() { t.writes++; writes = t.writes })
	// After a final note, a cancellation and a retry would be the retry of a failure.
	interrupt := t.mode == interrupted && step ||
		t.mode == mixed && t.choice(writes)%3 == 1 && !bytes.Contains(write.Payload, []byte(`"final"`)) && !bytes.Contains(write.Payload, []byte(`"adopt"`))
	switch {
	case t.mode == replayed && writes%4 == 0:
		w.exec(`UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id = $1`, run.String())
	case t.mode == replayed, t.mode == archived, t.mode == purged,
		t.mode == deployed && writes == 1+len(t.String())%7 && t.deploy(), t.mode == mixed && t.choice(writes)%3 == 0:
		t.locked(func() { t.switches[run]++; delete(t.blocks, run) })
		parked := w.Store.Commit(ctx, store.Write{
			Lease: write.Lease, Expected: res.Revision, Call: protocol.NewCallID(), TTL: write.TTL,
			Kind: store.WritePark, Wait: store.Wait{Timeout: time.Millisecond},
		})
		if !errors.Is(parked.Err, protocol.ErrTerminal) { // its parent may have cancelled it
			w.check(parked.Err)
		}
	case interrupt && writes < 12 && w.activeRun(t.name).RunID == run:
		w.check(w.scene.Operator.CancelRun(ctx, run, tester))
	default:
		return res
	}
	return store.WriteResult{Err: protocol.ErrLeaseLost}
}

// passOn reports whether a write blocks a run of a mixed trial that the other release has yet to try.
func (t *trial) passOn(write store.Write) (ok bool) {
	run := write.Lease.RunID
	t.locked(func() {
		if write.Kind == store.WritePark && bytes.Contains(write.Payload, []byte(`"blocked"`)) && !bytes.Contains(write.Payload, []byte(`"events"`)) {
			t.switches[run]++
			t.blocks[run]++
			ok = t.mode == mixed && t.blocks[run] < 2
		} else if write.Kind != store.WriteCheckpoint { // a replay repeats those
			delete(t.blocks, run)
		}
	})
	return ok
}

func (t *trial) deploy() bool {
	t.locked(func() { t.release = 2 })
	return true
}

func (w *world) dispatch() {
	slots := map[string]int{}
	for _, name := range toolNames {
		slots[name] = 15
	}
	claimed, err := w.scene.Dispatcher.ClaimOperations(w.ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: slots, TTL: time.Hour})
	w.check(err)
	for _, c := range claimed {
		req := fromJSON[request](c.Body)
		t := w.trial(req.Trial)
		w.after(t.timeInFlight(c.Tool), func() { w.respond(t, c, req) })
	}
}

func (w *world) respond(t *trial, c store.ClaimedOperation, req request) {
	result := store.OperationResult{Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest, Status: protocol.OperationUnknown, Basis: "unknown"}
	switch {
	case c.Tool == "lost":
		result.Evidence = []byte(`{"error":"connection reset"}`)
	case t.serve(c.Tool, req):
		result.Status, result.Basis, result.Result = protocol.OperationSucceeded, "succeeded", c.Body
	default:
		result.Status, result.Basis = protocol.OperationFailedFinal, "rejected"
	}
	outcomes, err := w.scene.Dispatcher.CompleteOperations(w.ctx, []store.OperationResult{result})
	w.check(err)
	if err != nil {
		return
	}
	w.check(outcomes[0].Err)
	if c.Tool == "lost" && w.pause(lostUnits*t.unit) {
		t.serve(c.Tool, req)
		_, err := w.scene.Operator.DecideOperation(w.ctx, store.Decision{
			OperationID: c.Claim.OperationID, Revision: c.Claim.Revision + 1, Status: protocol.OperationSucceeded, Result: c.Body, Actor: tester,
		})
		w.check(err)
	}
}

// sweep does the work of the reconciler, and releases the calls of the tool "late".
func (w *world) sweep() {
	_, err := w.RequeueExpired(w.ctx, 100)
	w.check(err)
	// A trial's name ends with its unit in milliseconds.
	w.exec(`UPDATE leasehold.tool_operations SET hold = NULL, updated_at = clock_timestamp() WHERE operation_id IN (
		SELECT operation_id FROM leasehold.tool_operations WHERE status = 'prepared' AND hold IS NOT NULL
		AND created_at < now() - $1 * split_part(request_body ->> 'Trial', ':', 2)::integer * interval '1 ms' FOR UPDATE SKIP LOCKED)`, lateUnits)
}

// observe publishes the state of all trials, and does what their questions ask for.
func (w *world) observe() {
	read := time.Now()
	now := query[fleet](w, `SELECT json_build_object('Live', json_object_agg(tenant_id, live), 'Blocked', json_object_agg(tenant_id, blocked),
			'MayBlock', json_object_agg(tenant_id, may_block))
		FROM (SELECT tenant_id, count(*) AS live, count(b.run_id) AS blocked,
			count(*) FILTER (WHERE b.run_id IS NOT NULL AND (b.mismatch ->> 'reason' ~ $$`+noDecision+`$$ OR `+forkedSQL+`)) AS may_block
		FROM (
			SELECT r.tenant_id, r.run_id FROM leasehold.worker_leases JOIN leasehold.agent_runs r USING (run_id)
			UNION ALL SELECT split_part(operation_id, '/', 1), NULL FROM leasehold.tool_operations WHERE status IN ('dispatching', 'unknown')
		-- A misfit signal blocks its run only until the correction arrives.
		) x LEFT JOIN leasehold.blocked_runs() b ON b.run_id = x.run_id AND b.mismatch ->> 'reason' <> 'a signal does not fit its type' GROUP BY 1) y`)
	now.read, now.next = read, make(chan struct{})
	close(w.fleet.Swap(&now).next)

	questions, err := w.scene.Operator.ListQuestions(w.ctx, store.Page{Limit: 200})
	w.check(err)
	for _, q := range questions {
		found, _ := w.byRun.Load(q.RunID)
		// A retried run asks again if it was cancelled before the confirmation. The operator pays only once.
		t, asked := found.(*trial), q.Signal+q.RunID.String()
		if q.Text != byHand || t.healed(asked) {
			continue
		}
		if !t.healed(q.Signal + byHand) {
			t.serve("quick", request{Intent: q.Signal, Amount: 1})
		}
		t.heal([]string{q.Signal + byHand, asked})
		t.deploy()
		w.after(t.unit, func() { w.signal(store.Signal{TaskID: q.TaskID, Name: q.Signal, Key: asked, Data: []byte("0")}) })
	}
}

// signal reports whether the signal was accepted. It sends it twice, as an application may.
func (w *world) signal(s store.Signal) bool {
	s.Key += s.Name + string(s.Data)
	_, err := w.scene.Operator.SendSignal(w.ctx, s, tester)
	if errors.Is(err, protocol.ErrTerminal) {
		return false
	}
	w.check(err)
	_, err = w.scene.Operator.SendSignal(w.ctx, s, tester)
	w.check(err)
	return true
}

func (w *world) activeRun(task string) store.RunView {
	id := query[protocol.RunID](w, `SELECT to_json(active_run_id) FROM leasehold.agent_tasks WHERE task_id = $1`, task)
	run, err := w.scene.Operator.GetRun(w.ctx, id)
	w.check(err)
	return run
}

// settle waits until a trial has no work left, and returns "", "blocked" or "stuck".
func (w *world) settle(t *trial) string {
	began := time.Now()
	for limit := time.After(time.Minute + 100*t.unit); ; {
		switch f := w.fleet.Load(); {
		case f.read.After(began) && f.Blocked[t.name] > 0:
			t.mayBlock.Store(f.MayBlock[t.name] == f.Blocked[t.name])
			return "blocked"
		case f.read.After(began) && f.Live[t.name] == 0:
			return ""
		default:
			select {
			case <-f.next:
			case <-limit:
				return "stuck"
			}
		}
	}
}

// retry reports whether the retry of a task was allowed.
func (w *world) retry(task string) bool {
	return w.retryTask(store.RetryTask{TaskID: protocol.TaskID(task), Actor: tester}) == nil
}

func (w *world) retryTask(r store.RetryTask) error {
	_, err := w.scene.Operator.RetryTask(w.ctx, r)
	if !errors.Is(err, protocol.ErrNotAllowed) && !errors.Is(err, protocol.ErrRunLive) && !errors.Is(err, protocol.ErrOpenOperations) {
		w.check(err)
	}
	return err
}

// end waits for the end of a trial's task. It retries a task that was interrupted.
func (w *world) end(t *trial) ending {
	for {
		if trouble := w.settle(t); trouble != "" {
			return t.ending(trouble, report{})
		}
		run := w.activeRun(t.name)
		if run.Status == protocol.RunSucceeded {
			return t.ending("succeeded", fromJSON[report](run.Result))
		}
		if run.Status != protocol.RunCancelled || !w.retry(t.name) {
			return t.ending(string(run.Status), report{})
		}
	}
}

// run runs a program, and returns its endings and the number of signals that were accepted.
func (w *world) run(p program, m mode, unit time.Duration) (t *trial, endings []ending, accepted int) {
	t = newTrial(p, fmt.Sprintf("%s-%d:%d", m, w.count.Add(1), unit.Milliseconds()), m, unit)
	t.onBegin = func(run protocol.RunID) {
		w.byRun.Store(run, t)
		if m == archived || m == purged {
			w.retire(t, run)
		}
	}
	w.trials.Store(t.name, t)
	// The signals of time 0 arrive before the task starts.
	start := time.Now().Add(unit / 2)
	created, err := w.scene.Operator.CreateTasks(w.ctx, tester, []store.NewTask{{
		TaskID: protocol.TaskID(t.name), Tenant: t.name, Queue: m.queue(), Workflow: interpreterName, Input: mustJSON(t.input()),
		MaxAttempts: 50, AvailableAt: start,
	}})
	w.check(err)
	if err == nil {
		w.check(created[0].Err)
	}
	for _, at := range slices.Compact(slices.Sorted(slices.Values(signalTimes(p)))) {
		if at > 0 {
			w.pause(time.Until(start.Add(time.Duration(at * float64(unit)))))
		}
		for i, s := range p.Signals {
			if s.At == at && i%2 == 1 {
				_, err := w.scene.Operator.SendSignal(w.ctx, store.Signal{TaskID: protocol.TaskID(t.name), Name: s.Name, Data: []byte(misfit)}, tester)
				if !errors.Is(err, protocol.ErrTerminal) {
					w.check(err)
					accepted++
				}
			}
			data := mustJSON(workflow.Request[int]{Data: i + 1, ReplyTo: fmt.Sprint("reply.", i)})
			if s.At == at && w.signal(store.Signal{TaskID: protocol.TaskID(t.name), Name: s.Name, Data: data}) {
				accepted++
			}
		}
	}
	endings = []ending{w.end(t)}
	if m == members {
		if trouble := w.retryMembers(t); trouble != "" {
			return t, append(endings, t.ending(trouble, report{})), accepted
		}
	}
	if endings[0].Status == "failed" {
		t.retryFailure(w.retrier(t), func(end ending) { endings = append(endings, end) })
	}
	return t, endings, accepted
}

func signalTimes(p program) (times []float64) {
	for _, s := range p.Signals {
		times = append(times, s.At)
	}
	return times
}

// retryMembers retries each failed child by itself. It returns the first trouble that settle reports.
func (w *world) retryMembers(t *trial) (trouble string) {
	for _, task := range query[[]string](w, `SELECT json_agg(t.task_id ORDER BY t.created_at DESC) FROM leasehold.agent_tasks t
		JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
		WHERE t.tenant_id = $1 AND t.task_id LIKE 'child/%' AND r.status IN ('failed', 'cancelled')`, t.name) {
		if trouble == "" && w.retry(task) {
			trouble = w.settle(t)
		}
	}
	return trouble
}

// journal lists a trial's writes, with their times in units.
func (w *world) journal(t *trial) string {
	return query[string](w, `SELECT (string_agg(format(E'\n%s %s %s %s %s %s', round(extract(epoch FROM at) / $2, 2), right(run_id::text, 4),
			path, kind, step_id, left(payload::text, 200)), '' ORDER BY at, revision))
		FROM (SELECT j.*, r.input ->> 'Path' AS path, j.created_at - min(j.created_at) OVER () AS at
			FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id) WHERE r.tenant_id = $1) x`, t.name, t.unit.Seconds())
}

// cancelRest ends what a trial has left blocked or stuck.
func (w *world) cancelRest(t *trial) {
	for _, run := range query[[]protocol.RunID](w, `SELECT json_agg(run_id) FROM leasehold.worker_leases JOIN leasehold.agent_runs USING (run_id)
		WHERE tenant_id = $1 AND workflow <> 'compensation'`, t.name) {
		if err := w.scene.Operator.CancelRun(w.ctx, run, tester); !errors.Is(err, protocol.ErrTerminal) {
			w.check(err)
		}
	}
}
