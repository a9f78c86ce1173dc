package main

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func commitExperiment() experiment {
	return experiment{
		Name: "commits", Row: "commit latency and row-lock waits", Loops: true,
		Figures: []figure{
			{Name: "commit_latency_p50", Unit: "ms", What: "median latency of a step commit of 256 bytes, one run at a time"},
			{Name: "commit_latency_p99", Unit: "ms", What: "the same, 99th percentile"},
			{Name: "commit_64_rate", Unit: "commits/s", What: "64 runs that commit steps concurrently, while their leases are renewed ten times a second"},
			{Name: "commit_64_latency_p99", Unit: "ms", What: "99th percentile of the latency of those commits"},
			{Name: "lock_wait_p99", Unit: "ms", What: "99th percentile of the row-lock wait that those commits report"},
			{Name: "renewals_skipped", Unit: "%", What: "batched renewals that skipped a lease because a commit had locked it; these runs commit without a pause"},
		},
		Run: runCommits,
	}
}

func runCommits(ctx context.Context, b *bench, r *recorder) error {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	// Further leases give the tables a realistic size.
	runs, err := holdRuns(ctx, d, b.opts.size(10_000, 65))
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", workerConns)
	if err = firstOf(err, d.settle(ctx)); err != nil {
		return err
	}
	got, err := b.compare(ctx,
		side{"commits, 1 run", func(ctx context.Context) (sample, error) { return commitLoop(ctx, st, runs[:1], b.opts.load()) }},
		side{"commits, 64 runs", func(ctx context.Context) (sample, error) { return contendedLoop(ctx, st, runs[1:65], b.opts.load()) }})
	if err != nil {
		return err
	}
	r.value("commit_latency_p50", got[0].latency(0.5))
	r.value("commit_latency_p99", got[0].latency(0.99))
	r.value("commit_64_rate", got[1].rates())
	r.value("commit_64_latency_p99", got[1].latency(0.99))
	r.value("lock_wait_p99", got[1].extra("lock_wait_ms"))
	r.value("renewals_skipped", got[1].extra("skipped"))
	return nil
}

// commitLoop commits steps of held runs, with one client for each run.
func commitLoop(ctx context.Context, st *store.Store, runs []*heldRun, length time.Duration) (sample, error) {
	return closedLoop(ctx, len(runs), length, func(ctx context.Context, i int) (int, error) {
		return 1, runs[i].commit(ctx, st, runs[i].step(payload256)).Err
	})
}

// contendedLoop is like commitLoop, but also renews the runs' leases every 100 ms.
func contendedLoop(ctx context.Context, st *store.Store, runs []*heldRun, length time.Duration) (sample, error) {
	var renewals, skipped float64
	leases := leasesOf(runs)
	renewer, life := newRoles(ctx)
	renewer.start(life, func(life context.Context) error {
		for {
			out, err := st.RenewLeases(ctx, leases, leaseTTL)
			for _, o := range out {
				renewals++
				if o.Err != nil {
					skipped++
				}
			}
			if err = firstOf(err, wait(life, 100*time.Millisecond)); err != nil {
				return err
			}
		}
	})
	waits := make([][]time.Duration, len(runs))
	s, err := closedLoop(ctx, len(runs), length, func(ctx context.Context, i int) (int, error) {
		got := runs[i].commit(ctx, st, runs[i].step(payload256))
		waits[i] = append(waits[i], got.LockWait)
		return 1, got.Err
	})
	err = firstOf(err, renewer.stop())
	locks := sample{Calls: slices.Concat(waits...)}
	slices.Sort(locks.Calls)
	s.Extra = map[string]float64{"lock_wait_ms": ms(locks.quantile(0.99)), "skipped": 100 * skipped / renewals}
	return s, err
}

// step returns the write of the run's next step.
func (r *heldRun) step(payload json.RawMessage) store.Write {
	return store.Write{
		Lease: r.lease, Expected: r.revision, Call: protocol.NewCallID(), Kind: store.WriteStep,
		StepID: protocol.StepID(r.nextStep()), Payload: payload, TTL: leaseTTL, KeepExpiry: true,
	}
}

// plan returns the write of a next step that registers one operation.
func (r *heldRun) plan() store.Write {
	w := r.step(payload256)
	w.Kind, w.Operations = store.WritePlan, []store.NewOperation{echoOperation(r.lease.RunID, w.StepID)}
	return w
}

// commit commits a write and advances the run's revision.
func (r *heldRun) commit(ctx context.Context, st *store.Store, w store.Write) store.WriteResult {
	got := st.Commit(ctx, w)
	if got.Err == nil {
		r.revision = got.Revision
	}
	return got
}
