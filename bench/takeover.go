package main

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

func takeoverExperiment() experiment {
	return experiment{
		Name: "takeover", Row: "the leases of a dead fleet taken over",
		Figures: []figure{{
			Name: "fleet_takeover", Unit: "ms", Baseline: "the acquisitions alone", Goal: ratioAtMost(2),
			What: "time for four clients to requeue 20,000 expired leases and acquire them in batches of 100",
		}},
		Run: func(ctx context.Context, b *bench, r *recorder) error {
			got, err := b.compare(ctx, b.takeoverSide("requeue and acquire", false), b.takeoverSide("acquire", true))
			if err != nil {
				return err
			}
			r.ratio("fleet_takeover", got[0].each(sample.millis), got[1].each(sample.millis))
			return nil
		},
	}
}

// expiredFleetSQL inserts n running runs whose leases expired a second ago. It must run without
// triggers, which require a new lease to have no owner.
const expiredFleetSQL = `
WITH made AS (
  SELECT gen_random_uuid() AS run_id, gen_random_uuid()::text AS owner, 'fleet-' || i || '-' || gen_random_uuid() AS task_id
  FROM generate_series(1, $1::integer) AS g(i)
), tasks AS (
  INSERT INTO leasehold.agent_tasks (task_id, workflow, definition_digest, active_run_id)
  SELECT task_id, 'bench', 'd', run_id FROM made
), runs AS (
  INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow, attempts)
  SELECT run_id, task_id, 'running', 1, 'default', 'bench', 1 FROM made
), terms AS (
  INSERT INTO leasehold.lease_journal (run_id, epoch, owner) SELECT run_id, 1, owner FROM made
), starts AS (
  INSERT INTO leasehold.run_journal (run_id, revision, kind, owner, epoch, call_id)
  SELECT run_id, 1, 'start', owner, 1, gen_random_uuid() FROM made
)
INSERT INTO leasehold.worker_leases (run_id, owner, epoch, expires_at)
SELECT run_id, owner, 1, now() - interval '1 second' FROM made`

// takeoverSide times the takeover of expired leases. If requeued is set, the runs are put back in
// the queue before the clock starts.
func (b *bench) takeoverSide(name string, requeued bool) side {
	return b.inNewDatabase(name, func(ctx context.Context, d *database) (sample, error) {
		const clients = 4
		n := b.opts.size(20_000, 300)
		if err := firstOf(d.behindGuards(ctx, expiredFleetSQL, n), d.settle(ctx)); err != nil {
			return sample{}, err
		}
		st, err := d.store(ctx, "worker", clients)
		if err != nil {
			return sample{}, err
		}
		if requeued {
			err := until(ctx, time.Minute, "the runs to be requeued", func() (bool, error) {
				if _, err := st.RequeueExpired(ctx, 1000); err != nil {
					return false, err
				}
				return query[bool](ctx, d, `SELECT count(*) = $1 FROM leasehold.run_queue`, n)
			})
			if err != nil {
				return sample{}, err
			}
		}
		var taken atomic.Int64
		began := time.Now()
		group, ctx := errgroup.WithContext(ctx)
		for range clients {
			group.Go(func() error {
				for taken.Load() < int64(n) {
					got, err := st.AcquireRuns(ctx, acquireRequest(benchFlow, 100))
					taken.Add(int64(len(got)))
					if err == nil && len(got) < 100 && !requeued {
						_, err = st.RequeueExpired(ctx, 1000)
					}
					if err != nil {
						return err
					}
				}
				return nil
			})
		}
		err = group.Wait()
		return sample{Items: n, Elapsed: time.Since(began)}, err
	})
}
