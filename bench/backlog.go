package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func backlogExperiments() []experiment {
	return []experiment{
		{
			Name: "backlog_urgent", Row: "an urgent run behind 3,500 runs",
			Figures: []figure{
				{
					Name: "backlog_urgent_runs", Unit: "runs", Goal: valueAtMost(0), Default: true,
					What: "runs of a backlog of 3,500 that get a slot while an urgent run is queued; 20 slots, runs of 0.2 s, worst of 5",
				},
				{Name: "backlog_urgent_wait", Unit: "s", Default: true, What: "the longest time from an urgent run's creation to its start"},
			},
			Run: runBacklogUrgent,
		},
		{
			Name: "backlog_takeover", Row: "takeover after expiry behind 3,500 runs",
			Figures: []figure{
				{
					Name: "backlog_takeover_runs", Unit: "runs", Goal: valueAtMost(0), Default: true,
					What: "runs of that backlog that get a slot while a killed worker's run is queued again",
				},
				{
					Name: "backlog_takeover_wait", Unit: "s", Goal: valueAtMost(3), Default: true,
					What: "time from the expiry to the restart, including the wait for the reconciler's sweep",
				},
			},
			Run: runBacklogTakeover,
		},
	}
}

// urgentFlow sorts after benchFlow, so that alphabetical order would serve it last.
const urgentFlow = "urgent"

// recordQueuedSQL records when a run enters the queue. The trigger is deferred, so that its time is
// that of the commit.
const recordQueuedSQL = `CREATE TABLE public.queued (run_id uuid, at timestamptz);
  CREATE FUNCTION public.record_queued() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS
    $$ BEGIN INSERT INTO public.queued VALUES (NEW.run_id, clock_timestamp()); RETURN NULL; END $$;
  CREATE CONSTRAINT TRIGGER record_queued AFTER INSERT ON leasehold.run_queue
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.record_queued()`

// servedFirstSQL is the largest number of leases that were granted while one recorded run was
// queued. The runs of one acquisition have the same time.
const servedFirstSQL = `SELECT max((
    SELECT count(*) FROM leasehold.lease_journal other
    WHERE other.created_at > q.at
      AND other.created_at < (SELECT max(own.created_at) FROM leasehold.lease_journal own WHERE own.run_id = q.run_id)
  ))::integer FROM public.queued q`

// backlogScene is a worker whose slots are all taken by a backlog.
type backlogScene struct {
	size int
	// bulk has the starts of backlog runs, and special those of all other runs.
	bulk, special timeline
}

// start creates the backlog and returns when the worker is busy with it.
func (s *backlogScene) start(ctx context.Context, b *bench, loops *roles, d *database) error {
	// The surplus is used up before the measurement begins.
	s.size = b.opts.size(3500+600, 30)
	if err := firstOf(createRuns(ctx, d, benchFlow, s.size, nil), d.settle(ctx)); err != nil {
		return err
	}
	if _, err := d.super.Exec(ctx, recordQueuedSQL); err != nil {
		return fmt.Errorf("create the recording trigger: %w", err)
	}
	work := func(ctx context.Context, _ *workflow.Run, input *struct{}) (bool, error) {
		if input != nil {
			s.special.mark()
			return true, nil
		}
		s.bulk.mark()
		// Varied, so that slots become free one at a time.
		return true, wait(ctx, 100*time.Millisecond+rand.N(200*time.Millisecond))
	}
	slots := b.opts.size(20, 5)
	_, err := startWorker(ctx, loops, d, slots, worker.Metrics{}, nil, workflow.Define(benchFlow, work), workflow.Define(urgentFlow, work))
	if err != nil {
		return err
	}
	return s.bulk.await(ctx, 2*slots)
}

func runBacklogUrgent(ctx context.Context, b *bench, r *recorder) (err error) {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	operator, err := d.store(ctx, "operator", 2)
	if err != nil {
		return err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var s backlogScene
	if err := s.start(life, b, loops, d); err != nil {
		return err
	}
	queued, longest := s.size-s.bulk.count(), time.Duration(0)
	for i := range b.opts.size(5, 1) {
		began := time.Now()
		err := createTask(ctx, operator, store.NewTask{
			TaskID: protocol.TaskID("urgent-" + strconv.Itoa(i)), Workflow: urgentFlow, Priority: -1000, Input: json.RawMessage(`{}`),
		})
		if err != nil {
			return err
		}
		if err := s.special.await(ctx, i+1); err != nil {
			return err
		}
		longest = max(longest, s.special.arrivals()[i].Sub(began))
		// The next one must wait for a backlog run's slot, not take this run's.
		if err := wait(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	ahead, err := query[int](ctx, d, servedFirstSQL)
	if err != nil {
		return err
	}
	r.value("backlog_urgent_runs", float64(ahead), "queued", queued)
	r.value("backlog_urgent_wait", longest.Seconds())
	return nil
}

func runBacklogTakeover(ctx context.Context, b *bench, r *recorder) (err error) {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := createRuns(ctx, d, benchFlow, 1, json.RawMessage(`{"sleep":false}`)); err != nil {
		return err
	}
	run, err := query[string](ctx, d, `SELECT run_id::text FROM leasehold.agent_runs`)
	if err != nil {
		return err
	}
	victim, err := startChild(ctx, job{Role: "worker", DSN: d.dsn("worker"), Slots: 1, TTL: 3 * time.Second})
	if err != nil {
		return err
	}
	defer func() { _ = victim.kill() }()
	const expirySQL = `SELECT coalesce(max(expires_at), 'epoch') FROM leasehold.worker_leases WHERE run_id = $1::uuid AND owner IS NOT NULL`
	err = until(ctx, time.Minute, "the victim to hold its run", func() (bool, error) {
		expiry, err := query[time.Time](ctx, d, expirySQL, run)
		return expiry.Unix() > 0, err
	})
	if err != nil {
		return err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var s backlogScene
	if err := firstOf(startReconciler(life, loops, d), s.start(life, b, loops, d), victim.kill(), s.special.await(ctx, 1)); err != nil {
		return err
	}
	// The database's clock is this machine's.
	expiry, err := query[time.Time](ctx, d, `SELECT max(previous_expires_at) FROM leasehold.lease_journal WHERE run_id = $1::uuid`, run)
	if err != nil {
		return err
	}
	ahead, err := query[int](ctx, d, servedFirstSQL)
	if err != nil {
		return err
	}
	started := s.special.arrivals()[0]
	r.value("backlog_takeover_runs", float64(ahead),
		"queued", s.size-s.bulk.between(time.Time{}, started), "runs_since_expiry", s.bulk.between(expiry, started))
	r.value("backlog_takeover_wait", started.Sub(expiry).Seconds())
	return nil
}
