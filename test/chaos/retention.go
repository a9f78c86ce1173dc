package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// retentionRules purge checkouts from the live tables, and other tasks mostly from the archive.
func retentionRules() store.Retention {
	return store.Retention{{Workflow: "checkout", PurgeAfter: 2 * time.Second}, {After: time.Second, PurgeAfter: 8 * time.Second}}
}

const retentionBatch = 10

// retention archives, purges and erases finished work, and then tries to repeat it. It makes the
// reconciler's calls itself, because a configuration file allows no age under an hour. It uses its own
// actor name, because the rules of the real reconcilers would keep everything.
type retention struct {
	load                 *workload
	reconciler, operator *store.Store // their deletes are copied; see copyDeletes

	archived, purged, erased, resubmitted, repeated atomic.Int64
}

func newRetention(load *workload, db *database) *retention {
	open := func(role string) *store.Store {
		st, err := store.Open(load.s.Context(), store.Config{DSN: db.DSN(role), MaxConns: 2, AppName: retentionApp, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			load.s.Fatal(err)
		}
		load.s.Cleanup(st.Close)
		return st
	}
	if err := copyDeletes(load.s.Context(), load.probe); err != nil {
		load.s.Fatal(err)
	}
	return &retention{load: load, reconciler: open("reconciler"), operator: open("operator")}
}

// deleting returns the activities that remove rows.
func (r *retention) deleting() []activity {
	return []activity{
		{time.Second, func(ctx context.Context, _ *rand.Rand) error { return r.archive(ctx) }},
		{time.Second, func(ctx context.Context, _ *rand.Rand) error { return r.purge(ctx) }},
		{600 * time.Millisecond, r.erase},
	}
}

// repeating returns the activities that ask for purged work again.
func (r *retention) repeating() []activity {
	return []activity{{500 * time.Millisecond, r.resubmit}, {time.Second, r.repeatIntent}}
}

func skipped(tasks int) error {
	if tasks == 0 {
		return nil
	}
	return fmt.Errorf("%d tasks were skipped after an error", tasks)
}

func (r *retention) archive(ctx context.Context) error {
	failed := 0
	for from := (protocol.RunID{}); ; {
		moved, next, err := r.reconciler.ArchiveTasks(ctx, from, retentionBatch, retentionRules(), retentionApp)
		r.archived.Add(int64(moved.Runs))
		failed, from = failed+moved.Failed, next
		if err != nil || from.IsZero() {
			return errors.Join(err, skipped(failed))
		}
	}
}

func (r *retention) purge(ctx context.Context) error {
	done, err := r.reconciler.Purge(ctx, store.Purge{Rules: retentionRules(), Batch: retentionBatch, Actor: store.Actor{Name: retentionApp}})
	r.purged.Add(int64(done.Runs))
	return errors.Join(err, skipped(done.Failed))
}

// pick returns one of the texts that a query selects as an array.
func (r *retention) pick(ctx context.Context, rng *rand.Rand, sql string) (string, error) {
	var list []string
	if err := r.load.probe.QueryRow(ctx, sql).Scan(&list); err != nil || len(list) == 0 {
		return "", errors.Join(err, errors.New("nothing to pick"))
	}
	return list[rng.IntN(len(list))], nil
}

// erase erases a task that has just ended, when responses and retries are most likely to follow.
func (r *retention) erase(ctx context.Context, rng *rand.Rand) error {
	task, err := r.pick(ctx, rng, `SELECT ARRAY(SELECT task_id FROM leasehold.agent_runs
		WHERE finished_at IS NOT NULL AND task_id LIKE 'task-%' ORDER BY finished_at DESC LIMIT 10)`)
	if err != nil {
		return err
	}
	done, err := r.operator.EraseTask(ctx, protocol.TaskID(task), false, actor("deletion request"))
	r.erased.Add(int64(done.Runs))
	return err
}

// resubmit submits a purged task again. It finds the task among the copies, because the record of
// the purge is under test.
func (r *retention) resubmit(ctx context.Context, rng *rand.Rand) error {
	task, err := r.pick(ctx, rng, `SELECT ARRAY(SELECT task_id FROM deleted.agent_tasks WHERE task_id LIKE 'task-%')`)
	if err != nil {
		return err
	}
	r.load.mu.Lock()
	definition := r.load.definitions[protocol.TaskID(task)]
	r.load.mu.Unlock()
	created, err := r.load.operator.CreateTasks(ctx, actor(""), []store.NewTask{definition})
	if err != nil {
		return err
	}
	r.resubmitted.Add(1)
	if created[0].Err != nil || !created[0].Existed {
		r.load.s.Errorf("resubmit the purged task %s: %+v", task, created[0])
	}
	return nil
}

// repeatIntent creates a task that pays an invoice whose payment has been purged.
func (r *retention) repeatIntent(ctx context.Context, rng *rand.Rand) error {
	invoice, err := r.pick(ctx, rng, `SELECT ARRAY(SELECT o.request_body ->> 'invoice' FROM deleted.tool_operations o
		WHERE o.request_body ? 'invoice' AND o.status = 'succeeded'
		  AND NOT EXISTS (SELECT FROM leasehold.archived_operations a WHERE a.operation_id = o.operation_id))`)
	if err != nil {
		return err
	}
	_, err = r.load.operator.CreateTasks(ctx, actor(""), []store.NewTask{{
		TaskID: protocol.TaskID(fmt.Sprint("repeat-", r.repeated.Add(1))), Workflow: "plan", MaxAttempts: 1000,
		Input: json.RawMessage(fmt.Sprintf(`{"steps":[{"id":"s1","tool":%q,"request":{"invoice":%q}}]}`, onceTool, invoice)),
	}})
	return err
}

// check adds the figures of retention, and checks the database as retention has left it. It then
// restores the deleted rows, so that the other checks see the whole history.
func (r *retention) check(ctx context.Context, f *figures, clockStepped bool) ([]violation, error) {
	f.Archived, f.Purged, f.Erased, f.Resubmitted = int(r.archived.Load()), int(r.purged.Load()), int(r.erased.Load()), int(r.resubmitted.Load())
	// The faults may have broken pooled connections. Without faults, a pass must raise no error.
	r.reconciler.Pool().Reset()
	if err := errors.Join(r.archive(ctx), r.purge(ctx)); err != nil {
		return nil, fmt.Errorf("last retention pass: %w", err)
	}
	findings, err := r.load.operator.Doctor(ctx, store.DoctorOptions{})
	if err != nil {
		return nil, err
	}
	return illegalStates(findings, clockStepped), restoreDeleted(ctx, r.load.probe)
}
