package main

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
)

func historyExperiment() experiment {
	return experiment{
		Name: "history", Row: "growth with the history of the database",
		Figures: []figure{
			{
				Name: "history_plain_runs", Unit: "runs/s", Baseline: "no history", Goal: ratioAtLeast(0.77),
				What: "a backlog of empty runs, in a database with 100,000 finished runs and a million rows each of steps, operations and operation history",
			},
			{
				Name: "history_call_steps", Unit: "steps/s", Baseline: "no history", Goal: ratioAtLeast(0.77),
				What: "a backlog of runs of 5 `Call` steps in that database",
			},
		},
		Run: runHistory,
	}
}

func runHistory(ctx context.Context, b *bench, r *recorder) error {
	old, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer old.close()
	if err := old.fill(ctx, historyRows, b.opts.size(100_000, 200)); err != nil {
		return err
	}
	// measure returns the sample of the Call steps, with the rate of the empty runs as "plain".
	measure := func(ctx context.Context, d *database) (sample, error) {
		plain, err := b.plainWork(ctx, d, b.opts.size(6000, 50))
		if err != nil {
			return sample{}, err
		}
		s, err := b.stepWork(ctx, d, b.opts.size(1000, 20))
		s.Extra = map[string]float64{"plain": plain.rate()}
		return s, err
	}
	got, err := b.compare(ctx,
		side{"Call steps, with history", func(ctx context.Context) (sample, error) { return measure(ctx, old) }},
		b.inNewDatabase("Call steps, no history", measure))
	if err != nil {
		return err
	}
	r.ratio("history_plain_runs", got[0].extra("plain"), got[1].extra("plain"))
	r.ratio("history_call_steps", got[0].rates(), got[1].rates())
	return nil
}

// historyRows inserts finished runs directly. Each has a task, a lease term, 10 journal rows, and 10
// operations with one journal row each. Run IDs increase with time, as real ones do, at ten per
// second. $1 and $2 are the range of run numbers.
var historyRows = []string{
	`INSERT INTO leasehold.agent_tasks (task_id, workflow, definition_digest, active_run_id)
	 SELECT 'big-' || i, 'big', 'd', bench_run(i) FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow, result, created_at, finished_at)
	 SELECT bench_run(i), 'big-' || i, 'succeeded', 10, 'default', 'big', '{}', now() - (1000000 - i) * interval '100 ms', now() FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.lease_journal (run_id, epoch, owner)
	 SELECT bench_run(i), 1, 'o' FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id)
	 SELECT bench_run(i), s, 'step', 's' || s, '{"text":"0123456789"}', 'o', 1, bench_run(i)
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
	`INSERT INTO leasehold.tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest,
	   request_body, status, revision, attempts, capabilities, registered_incarnation, registered_epoch, resolved_by, result)
	 SELECT 'default/' || bench_run(i) || '/s' || s || '/1', bench_run(i), 's' || s, 1, 'echo', 'd', '{}', 'succeeded', 2, 1, '{}',
	   1, 1, 'response', '{}'
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
	`INSERT INTO leasehold.operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision)
	 SELECT 'default/' || bench_run(i) || '/s' || s || '/1', 2, 'result', 'dispatching', 'succeeded', 'o', 1
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
}

const historyRunSQL = `CREATE FUNCTION bench_run(i bigint) RETURNS uuid LANGUAGE sql IMMUTABLE AS
  $$ SELECT ('01900000-0000-7000-8000-' || lpad(to_hex(i), 12, '0'))::uuid $$`

// fill seeds n runs with statements such as historyRows.
func (d *database) fill(ctx context.Context, statements []string, n int) error {
	if err := d.exec(ctx, historyRunSQL); err != nil {
		return err
	}
	const slice = 20_000
	// The tables are filled two at a time, each in its own order.
	var group errgroup.Group
	group.SetLimit(2)
	for _, sql := range slices.Backward(statements) {
		group.Go(func() error {
			for first := 1; first <= n; first += slice {
				if err := d.behindGuards(ctx, sql, first, min(first+slice-1, n)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return d.settle(ctx)
}
