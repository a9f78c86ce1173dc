package main

import (
	"context"
	"maps"
	"slices"
	"time"
)

func soakExperiment() experiment {
	const middle = "middle third"
	return experiment{
		Name: "soak", Row: "tasks, children, a schedule and an endless chain, with archiving and purging",
		Figures: []figure{
			{
				Name: "soak_size", Unit: "MB", Baseline: middle, Goal: ratioAtMost(1.1),
				What: "mean size of all tables and indexes in the last third of 150 s of tasks, children, a schedule and an endless chain, purged after 12 s",
			},
			{Name: "soak_rate", Unit: "runs/s", Baseline: middle, What: "runs that end in the last third"},
			{Name: "soak_buffers", Unit: "buffers/run", Baseline: middle, Goal: ratioAtMost(1.1), What: "shared buffers of all roles for each of those runs"},
			{Name: "soak_statements", Unit: "statements/run", Baseline: middle, Goal: ratioAtMost(1.1), What: "their statements for each of those runs"},
			{Name: "soak_purge_rate", Unit: "runs/s", Baseline: "runs that end", Goal: ratioAtLeast(0.9), What: "runs that are purged in the last third"},
			{
				Name: "soak_purge_delay", Unit: "s", Goal: valueAtMost(6),
				What: "the longest that any run is overdue for its purge in the last third",
			},
		},
		Run: runSoak,
	}
}

// runSoak runs one repetition, because the load needs minutes to level off.
func runSoak(ctx context.Context, b *bench, r *recorder) error {
	load := &soakLoad{clients: b.opts.size(8, 2), purgeAfter: b.opts.time(12*time.Second, 7*time.Second)}
	var middle, last soakPeriod
	err := b.withFastAutovacuum(ctx, func() (err error) {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return err
		}
		defer d.close()
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(loops.stop(), err) }()
		if err := load.start(life, loops, d); err != nil {
			return err
		}
		for i := range 3 {
			middle = last
			used, err := d.costOf(ctx, "", func() (err error) {
				last, err = load.observe(ctx, d, b.opts.time(50*time.Second, 2*time.Second))
				return err
			})
			if err != nil {
				return err
			}
			last.cost = used
			b.note("  third %d: %.1f MB; runs a second: %.0f ended, %.0f archived, %.0f purged; %.1f s overdue",
				i+1, last.sizes.total()/mb, last.ended, last.archived, last.purged, last.overdue)
		}
		return until(ctx, 30*time.Second, "every kind of work, an archived run and a purged one", func() (bool, error) { return load.exercised(), nil })
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(last.sizes)) {
		if before, after := middle.sizes[name], last.sizes[name]; !b.opts.short && after > 1.1*before {
			b.note("    %s grew from %.0f to %.0f kB", name, before/1024, after/1024)
		}
	}
	r.ratio("soak_size", []float64{last.sizes.total() / mb}, []float64{middle.sizes.total() / mb})
	r.ratio("soak_rate", []float64{last.ended}, []float64{middle.ended})
	r.ratio("soak_buffers", []float64{last.cost.buffers / last.runs}, []float64{middle.cost.buffers / middle.runs})
	r.ratio("soak_statements", []float64{last.cost.statements / last.runs}, []float64{middle.cost.statements / middle.runs})
	r.ratio("soak_purge_rate", []float64{last.purged}, []float64{last.ended})
	r.value("soak_purge_delay", []float64{last.overdue})
	return nil
}

// soakPeriod describes one third of a soak.
type soakPeriod struct {
	sizes                   relationSizes // the mean of the samples
	ended, archived, purged float64       // runs per second
	overdue                 float64       // the most seconds that a run has outlived purgeAfter
	runs                    float64       // that have ended
	cost                    cost
}

const oldestRunSQL = `SELECT coalesce(extract(epoch FROM now() - least(
    (SELECT min(finished_at) FROM leasehold.agent_runs), (SELECT min(finished_at) FROM leasehold.archived_runs))), 0)::float8`

// observe samples the database once a second.
func (l *soakLoad) observe(ctx context.Context, d *database, length time.Duration) (soakPeriod, error) {
	p, samples := soakPeriod{sizes: relationSizes{}}, 0.0
	began, ended, archived, purged := time.Now(), l.ended(), l.archived.Load(), l.purged.Load()
	for ; time.Since(began) < length; samples++ {
		if err := wait(ctx, time.Second); err != nil {
			return p, err
		}
		sizes, err := d.relationSizes(ctx, false)
		if err != nil {
			return p, err
		}
		for name, size := range sizes {
			p.sizes[name] += size
		}
		oldest, err := query[float64](ctx, d, oldestRunSQL)
		if err != nil {
			return p, err
		}
		p.overdue = max(p.overdue, oldest-l.purgeAfter.Seconds())
	}
	for name := range p.sizes {
		p.sizes[name] /= samples
	}
	p.runs = float64(max(1, l.ended()-ended))
	rate := func(n int64) float64 { return float64(n) / time.Since(began).Seconds() }
	p.ended, p.archived, p.purged = rate(l.ended()-ended), rate(l.archived.Load()-archived), rate(l.purged.Load()-purged)
	return p, nil
}
