package main

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
)

//go:embed fence.sql
var fenceSQL string

// rungs are variants of a single-run commit. Each adds one check to the previous one. They are
// defined in fence.sql.
var rungs = []struct {
	function string
	sql      string
	triggers bool
	figure   string
}{
	{"cas", "SELECT fence.cas($1, $2, $3, $4, $5, $6, $7)", false, ""},
	{"fenced", "SELECT fence.fenced($1, $2, $3, $4, $5, $6, $7)", false, "fence_vs_cas"},
	{"renewing", "SELECT fence.renewing($1, $2, $3, $4, $5, $6, $7)", false, "fence_renewal_cost"},
	{"gated", "SELECT fence.gated($1, $2, $3, $4, $5, $6, $7)", false, "fence_gate_cost"},
	{"journaled", "SELECT fence.journaled($1, $2, $3, $4, $5, $6, $7)", false, "fence_journal_cost"},
	{"recognised", "SELECT fence.recognised($1, $2, $3, $4, $5, $6, $7)", false, "fence_call_id_cost"},
	{"recognised", "SELECT fence.recognised($1, $2, $3, $4, $5, $6, $7)", true, "fence_triggers_cost"},
}

func fenceExperiments() []experiment {
	cost := func(name, before, what string) figure {
		return figure{Name: name, Unit: "commits/s", Baseline: before, What: what}
	}
	return []experiment{{
		Name: "fence", Row: "the fence itself against an unfenced CAS, and what each guard costs", Cheap: true, Loops: true,
		Figures: []figure{
			{
				Name: "fence_vs_cas", Unit: "commits/s", Baseline: "compare-and-set of the revision alone", Goal: ratioAtLeast(0.75),
				What: "lock, validate the lease and revision, and write; 8 clients",
			},
			cost("fence_renewal_cost", "previous row", "adds lease renewal"),
			cost("fence_gate_cost", "previous row", "adds the gate check"),
			cost("fence_journal_cost", "previous row", "adds the journal row"),
			cost("fence_call_id_cost", "previous row", "adds call deduplication"),
			cost("fence_triggers_cost", "previous row", "adds the guard triggers"),
			cost("fence_product_cost", "one statement per check",
				"the production fast path, with all of the above"),
			cost("fence_set_cost", "fast path",
				"the production batch function, called with one run"),
		},
		Run: runFence,
	}}
}

func runFence(ctx context.Context, b *bench, r *recorder) error {
	const clients = 8
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := d.exec(ctx, fenceSQL); err != nil {
		return err
	}
	runs, err := holdRuns(ctx, d, clients+b.opts.size(10_000, 100))
	if err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	conns, err := d.conns(ctx, "", clients)
	if err != nil {
		return err
	}
	load := func(ctx context.Context, triggers bool, do func(ctx context.Context, i int) error) (sample, error) {
		if err := setTriggers(ctx, d, triggers); err != nil {
			return sample{}, err
		}
		return d.meteredLoop(ctx, clients, b.opts.load()/2, func(ctx context.Context, i int) (int, error) { return 1, do(ctx, i) })
	}
	var sides []side
	for _, rung := range rungs {
		sides = append(sides, side{fmt.Sprintf("%s, triggers %v", rung.function, rung.triggers), func(ctx context.Context) (sample, error) {
			return load(ctx, rung.triggers, func(ctx context.Context, i int) error {
				run := runs[i]
				var ok bool
				err := conns[i].QueryRow(ctx, rung.sql, uuid.UUID(run.lease.RunID), run.owner, int64(run.lease.Epoch),
					int64(run.revision), uuid.UUID(protocol.NewCallID()), []byte(payload256), leaseTTLms).Scan(&ok)
				if err == nil && !ok {
					err = fmt.Errorf("%s refused the write", rung.function)
				}
				run.revision++
				return err
			})
		}})
	}
	sides = append(sides, side{"the product's function", func(ctx context.Context) (sample, error) {
		return load(ctx, true, func(ctx context.Context, i int) error { return rawStep(ctx, conns[i], runs[i]) })
	}}, side{"the product's set function", func(ctx context.Context) (sample, error) {
		return load(ctx, true, func(ctx context.Context, i int) error { return rawCommit(ctx, conns[i], runs[i:i+1], false) })
	}})
	got, err := b.compare(ctx, sides...)
	if err != nil {
		return err
	}
	for i, rung := range rungs {
		if rung.figure == "" {
			continue
		}
		r.ratio(rung.figure, got[i].rate(), got[i-1].rate(),
			"added_us", got[i].quantile(0.5)-got[i-1].quantile(0.5), "added_wal_bytes", got[i].extra("wal")-got[i-1].extra("wal"))
	}
	last := len(rungs)
	for i, name := range []string{"fence_product_cost", "fence_set_cost"} {
		at := last + i
		r.ratio(name, got[at].rate(), got[at-1].rate(), "added_us", got[at].quantile(0.5)-got[at-1].quantile(0.5))
	}
	return nil
}

// setTriggers enables or disables the tables' user triggers. Foreign keys stay enabled.
func setTriggers(ctx context.Context, d *database, on bool) error {
	verb := "DISABLE"
	if on {
		verb = "ENABLE"
	}
	for _, table := range []string{"agent_runs", "worker_leases", "run_journal"} {
		if err := d.exec(ctx, fmt.Sprintf("ALTER TABLE leasehold.%s %s TRIGGER USER", table, verb)); err != nil {
			return err
		}
	}
	return nil
}
