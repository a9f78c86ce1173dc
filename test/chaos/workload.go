package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/chaos/remote"
	"github.com/leasehold/leasehold/test/lab"
)

// workload simulates users and operators. It creates, cancels and retries tasks, and decides
// operations in manual review. It tolerates errors, because the database is often unavailable.
type workload struct {
	s        *lab.Standalone
	operator *store.Store
	probe    *pgxpool.Pool
	svc      *remote.Service
	seed     uint64
	live     int // target number of live runs

	mu          sync.Mutex                  // guards all below
	created     map[protocol.TaskID]bool    // tasks whose creation was acknowledged
	cancelled   map[protocol.RunID]struct{} // runs whose cancellation was acknowledged
	definitions map[protocol.TaskID]store.NewTask
	retried     int
	firstSeen   map[string]time.Time // when the operator first saw each unknown operation
}

// actor identifies the workload in the audit log.
func actor(reason string) store.Actor { return store.Actor{Name: "chaos", Reason: reason} }

// activity is something that a user or operator does repeatedly.
type activity struct {
	every time.Duration
	once  func(context.Context, *rand.Rand) error
}

func (l *workload) activities() []activity {
	return []activity{
		{200 * time.Millisecond, l.submit},
		{700 * time.Millisecond, l.cancel},
		{900 * time.Millisecond, l.retry},
		{500 * time.Millisecond, func(ctx context.Context, _ *rand.Rand) error { return l.decide(ctx) }},
		{500 * time.Millisecond, func(ctx context.Context, _ *rand.Rand) error { return l.signal(ctx) }},
		l.submitMixed(),
	}
}

// start repeats the activities until stop is called. Their random sources are numbered from part.
func (l *workload) start(part uint64, activities []activity) (stop func()) {
	ctx, cancel := context.WithCancel(l.s.Context())
	var all sync.WaitGroup
	for i, a := range activities {
		rng := newRand(l.seed, part+uint64(i))
		all.Go(func() {
			for pause(ctx, a.every) {
				// Errors are outages or temporary refusals, so the next round simply tries again.
				_ = a.once(ctx, rng)
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

// submit creates tasks until the target number of runs is live.
func (l *workload) submit(ctx context.Context, rng *rand.Rand) error {
	var live int
	err := l.probe.QueryRow(ctx, `SELECT count(*) FROM leasehold.agent_runs WHERE status IN ('pending','running') AND task_id NOT LIKE $1`,
		mixedTasks).Scan(&live)
	if err != nil {
		return err
	}
	batch := make([]store.NewTask, min(max(l.live-live, 0), 20))
	if len(batch) == 0 {
		return nil
	}
	l.mu.Lock()
	known := len(l.created)
	for i := range batch {
		batch[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprintf("task-%06d", known+i+1)), MaxAttempts: 1000}
		batch[i].Workflow, batch[i].Input = plan(rng, fmt.Sprint("invoice-", (known+i)/25))
		if n := known + i; n%10 == 0 {
			batch[i].ConcurrencyKey, batch[i].ConcurrencyLimit = fmt.Sprint("key-", n/10%8), 2
		}
		l.created[batch[i].TaskID], l.definitions[batch[i].TaskID] = false, batch[i]
	}
	l.mu.Unlock()
	// Retry until acknowledged. Creation is idempotent for the same id and input.
	for ctx.Err() == nil {
		created, err := l.operator.CreateTasks(ctx, actor(""), batch)
		if err != nil {
			pause(ctx, 100*time.Millisecond)
			continue
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for i, c := range created {
			if c.Err != nil {
				l.s.Errorf("create task %s: %v", batch[i].TaskID, c.Err)
			}
			l.created[batch[i].TaskID] = true
		}
		return nil
	}
	return ctx.Err()
}

// plan generates a task of one to four calls. They run concurrently, in sequence, after local
// steps, with branches, in children, or through an agent. Some calls pay an invoice that other
// tasks pay too.
func plan(rng *rand.Rand, invoice string) (workflow string, input json.RawMessage) {
	type step struct {
		lab.Step

		ThinksMS int `json:"thinks_ms,omitempty"`
	}
	endpoints := remote.Endpoints()
	steps := make([]step, 1+rng.IntN(4))
	shape := []int{0, 0, 1, 1, 2, 2, 3, 3, 4, 5}[rng.IntN(10)] // families and agents take longer, so they are half as likely
	for i := range steps {
		steps[i].Step = lab.Step{
			ID: fmt.Sprintf("s%d", i+1), Tool: string(endpoints[rng.IntN(len(endpoints))]),
			Request: map[string]any{"amount": rng.IntN(1000)},
		}
		if shape != 3 && rng.IntN(4) == 0 { // checkout builds its own requests
			steps[i].Tool, steps[i].Request = onceTool, map[string]string{"invoice": invoice}
		}
		switch shape {
		case 1:
			if i > 0 {
				steps[i].Needs = []string{steps[i-1].ID}
			}
		case 2:
			steps[i].ThinksMS = rng.IntN(1000)
		}
	}
	workflow = []string{"plan", "plan", "errands", "checkout", "family", agent.Name}[shape]
	input, err := json.Marshal(map[string]any{"steps": steps})
	if err != nil {
		panic(err)
	}
	if workflow == agent.Name {
		input = agentInput(input)
	}
	return workflow, input
}

// pickRun picks a task whose newest run has one of the given states. Only a tenth of the mixed
// tools' tasks are eligible, so that the rest live until their resends.
func (l *workload) pickRun(
	ctx context.Context, rng *rand.Rand, states ...protocol.RunStatus,
) (protocol.RunID, protocol.TaskID, error) {
	rows, err := l.probe.Query(ctx, `SELECT r.run_id::text, r.task_id FROM leasehold.agent_runs r
		JOIN leasehold.agent_tasks t ON t.active_run_id = r.run_id
		WHERE r.status = ANY ($1) AND (r.task_id NOT LIKE $2 OR r.task_id LIKE '%0') ORDER BY r.updated_at DESC LIMIT 100`, states, mixedTasks)
	if err != nil {
		return protocol.RunID{}, "", err
	}
	type pair struct{ Run, Task string }
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[pair])
	if err != nil || len(list) == 0 {
		return protocol.RunID{}, "", errors.Join(err, errors.New("no such run"))
	}
	p := list[rng.IntN(len(list))]
	run, err := protocol.ParseRunID(p.Run)
	return run, protocol.TaskID(p.Task), err
}

func (l *workload) cancel(ctx context.Context, rng *rand.Rand) error {
	run, _, err := l.pickRun(ctx, rng, protocol.RunPending, protocol.RunRunning)
	if err != nil {
		return err
	}
	if err := l.operator.CancelRun(ctx, run, actor("no longer wanted")); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelled[run] = struct{}{}
	return nil
}

func (l *workload) retry(ctx context.Context, rng *rand.Rand) error {
	_, task, err := l.pickRun(ctx, rng, protocol.RunFailed, protocol.RunCancelled)
	if err != nil {
		return err
	}
	if _, err := l.operator.RetryTask(ctx, store.RetryTask{TaskID: task, Actor: actor("wanted after all")}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retried++
	return nil
}

// reviewDelay is how long the operator waits before checking the remote. No request can be in
// flight by then, even if the database clock is wrong.
const reviewDelay = 2*leaseTTL + remote.RequestTimeout + remote.MaxRequest

// decide resolves operations that have been in manual review for reviewDelay, according to the
// service's ledger.
func (l *workload) decide(ctx context.Context) error {
	type question struct {
		ID       string
		Revision int64
	}
	// The reconciler keeps working on an operation of a live run whose tool deduplicates, unless a
	// rejected resend has left an earlier attempt unexplained. Calls of the mixed tools must end without an operator.
	rows, err := l.probe.Query(ctx, `
		SELECT o.operation_id, o.revision FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)
		WHERE o.status = 'unknown' AND o.attention IS NOT NULL AND r.task_id NOT LIKE $2
		  AND (o.tool_name = $1 OR r.status NOT IN ('pending','running') OR EXISTS (
		    SELECT FROM leasehold.operation_journal j WHERE j.operation_id = o.operation_id AND j.basis = 'rejected'))`, string(remote.Plain), mixedTasks)
	if err != nil {
		return err
	}
	open, err := pgx.CollectRows(rows, pgx.RowToStructByPos[question])
	if err != nil {
		return err
	}
	for _, q := range open {
		l.mu.Lock()
		since, seen := l.firstSeen[q.ID]
		if !seen {
			since = time.Now()
			l.firstSeen[q.ID] = since
		}
		l.mu.Unlock()
		effect, settled := l.svc.Settled(q.ID)
		if time.Since(since) < reviewDelay || !settled {
			continue
		}
		d := store.Decision{
			OperationID: protocol.OperationID(q.ID), Revision: protocol.Revision(q.Revision),
			Status: protocol.OperationFailedFinal, Actor: actor("looked it up"),
		}
		if effect {
			d.Status, d.RemoteID, d.Result = protocol.OperationSucceeded, "r-"+q.ID, json.RawMessage(`{"state":"done"}`)
		}
		if _, err := l.operator.DecideOperation(ctx, d); err != nil {
			return err
		}
	}
	return nil
}
