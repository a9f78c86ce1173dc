package main

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func renewalExperiment() experiment {
	return experiment{
		Name: "renewals", Row: "renewal writes and the growth of the lease table",
		Figures: []figure{
			{Name: "renewal_rate", Unit: "renewals/s", What: "30,000 leases renewed continuously for 6 s, in batches of 300 on one connection"},
			{Name: "renewal_wal", Unit: "bytes", Goal: valueAtMost(130), What: "WAL per renewal"},
			{Name: "renewal_hot", Unit: "%", Goal: valueAtLeast(97), What: "renewals that changed no index (heap-only updates)"},
			{Name: "bloat_leases", Unit: "MB", Baseline: "before", Goal: ratioAtMost(1.5), What: "lease table and indexes after those renewals"},
		},
		Run: func(ctx context.Context, b *bench, r *recorder) error {
			got, err := b.compareWithAutovacuum(ctx, b.inNewDatabase("renewals", b.renewals))
			if err != nil {
				return err
			}
			r.value("renewal_rate", got.rates())
			r.value("renewal_wal", got.extra("wal"))
			r.value("renewal_hot", got.extra("hot"))
			r.ratio("bloat_leases", got.extra("mb_after"), got.extra("mb_before"))
			return nil
		},
	}
}

func (b *bench) renewals(ctx context.Context, d *database) (sample, error) {
	const batch = 300
	runs, err := holdRuns(ctx, d, b.opts.size(30_000, 600))
	if err = firstOf(err, d.settle(ctx)); err != nil {
		return sample{}, err
	}
	before, err := d.table(ctx, "worker_leases")
	if err != nil {
		return sample{}, err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return sample{}, err
	}
	leases, at := leasesOf(runs), 0
	s, err := d.meteredLoop(ctx, 1, b.opts.load()*3/2, func(ctx context.Context, _ int) (int, error) {
		at = (at + batch) % len(leases)
		return batch, renewAll(ctx, st, leases[at:at+batch])
	})
	st.Close()
	if err != nil {
		return s, err
	}
	after, err := d.table(ctx, "worker_leases")
	s.Extra["hot"] = 100 * (after.HotUpdates - before.HotUpdates) / (after.Updates - before.Updates)
	s.Extra["mb_before"], s.Extra["mb_after"] = before.size()/mb, after.size()/mb
	return s, err
}

// renewAll renews leases in one call, and fails if any is not renewed.
func renewAll(ctx context.Context, st *store.Store, leases []protocol.Lease) error {
	out, err := st.RenewLeases(ctx, leases, leaseTTL)
	if err != nil {
		return err
	}
	for _, o := range out {
		if o.Err != nil {
			return o.Err
		}
	}
	return nil
}

func leasesOf(runs []*heldRun) []protocol.Lease {
	leases := make([]protocol.Lease, len(runs))
	for i, run := range runs {
		leases[i] = run.lease
	}
	return leases
}
