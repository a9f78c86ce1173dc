package main

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
)

// growthExperiments compare the buffers that some work reads at two sizes.
func growthExperiments() []experiment {
	subAgents := growthExperiment("sub_agents", 10, 12, subAgentCost, "storing the streamed text of 100 sub-agents, against 10")
	subAgents.Figures[0].Baseline = previousName
	return []experiment{
		subAgents,
		growthExperiment("idle_purge", 1000, 2, idlePurgeCost, "a repeated purge pass that keeps 10,000 archived runs, against 1,000"),
		growthExperiment("waiting_repeats", 100, 2, repeatCost, "deciding repeats during unrelated calls, beside 1,000 waiting repeats against 100"),
		growthExperiment("blocked_resources", 100, 2, blockedCost, "a claim beside 1,000 blocked resources, against 100"),
	}
}

// grower grows a fleet's state from one size to another, and then returns the buffers that the work reads.
type grower func(ctx context.Context, f *fleet, from, to int) (float64, error)

func growthExperiment(name string, size int, limit float64, grow grower, what string) experiment {
	return withPrograms(experiment{
		Name: name, Row: "buffers at ten times the size", Once: true,
		Figures: []figure{{Name: name + "_growth", Unit: "x buffers", Goal: valueAtMost(limit), What: what}},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		n := f.opts.size(size, 2)
		small, err := grow(ctx, f, 0, n)
		if err != nil {
			return nil, err
		}
		large, err := grow(ctx, f, n, 10*n)
		return measures{name + "_growth": large / small, "small": small, "large": large}, err
	})
}

func subAgentCost(ctx context.Context, f *fleet, _, n int) (float64, error) {
	child := script{Turns: 3, Calls: 1, Tool: "plain", Arguments: `{"first":"ID","key":"ID"}`, Delay: time.Second}
	parent := script{Turns: 1, Calls: n, Tool: "helper", Arguments: `{"prompt":` + child.prompt() + `}`}
	used, err := f.costOf(ctx, "write_chunks", func() error {
		return f.finish(ctx, "agent", `{"model":"main","agents":{"helper":{"description":"Helps.","tools":["plain"]}},"prompt":`+parent.prompt()+`}`)
	})
	return used.buffers, err
}

func idlePurgeCost(ctx context.Context, f *fleet, from, to int) (float64, error) {
	if from == 0 {
		if err := f.exec(ctx, historyRunSQL); err != nil {
			return 0, err
		}
	}
	// Each size has its own rule, so that a pass remembers nothing from before the rows were backdated.
	purge := func() error {
		return f.cli(ctx, "operator", "archive", "purge", "--set", fmt.Sprintf("retention.rules=tenant=other%d after=1h purge_after=2h%[1]ds", to))
	}
	err := firstOf(f.behindGuards(ctx, historyRows[0], from+1, to), f.behindGuards(ctx, historyRows[1], from+1, to),
		f.behindGuards(ctx, `UPDATE leasehold.agent_runs SET finished_at = created_at, updated_at = created_at WHERE workflow = 'big'`),
		f.behindGuards(ctx, `INSERT INTO leasehold.audit_log (actor, database_role, action, task_id, run_id)
		  SELECT 'bench', 'x', 'create', task_id, run_id FROM leasehold.agent_runs WHERE workflow = 'big'`),
		f.behindGuards(ctx, `UPDATE leasehold.audit_log SET created_at = now() - interval '1 day'`),
		f.cli(ctx, "operator", "archive", "run", "--after", "1h", "--set", "retention.pause=1ms"),
		f.awaitRows(ctx, to, "archived_runs"), f.settle(ctx), purge())
	used, costErr := f.costOf(ctx, "retention|purge|expire_records", purge)
	return used.buffers, firstOf(err, costErr)
}

func repeatCost(ctx context.Context, f *fleet, from, to int) (float64, error) {
	err := f.createAll(ctx, from, to, "plan", func(int) string { return planOf("once", newRequest(0), 2, true) })
	if err := firstOf(err, f.awaitRows(ctx, to, "tool_operations WHERE hold = 'repeat'")); err != nil {
		return 0, err
	}
	return f.buffersBeside(ctx, "once", "decide_repeats")
}

// blockedCost gives each resource one unknown operation, by a claim that expires, and two prepared ones.
func blockedCost(ctx context.Context, f *fleet, from, to int) (float64, error) {
	f.kill("dispatcher")
	err := f.createAll(ctx, from, to, "plan", func(int) string { return planOf("resource", newRequest(0), 3, false) })
	err = firstOf(err, f.awaitRows(ctx, 3*to, "tool_operations WHERE tool_name = 'resource' AND status <> 'succeeded'"),
		until(ctx, time.Minute, "the claims", func() (bool, error) {
			n, err := query[int](ctx, f.database, `SELECT count(*) FROM leasehold.claim_operations($1, '{resource}', '{100}', 100, false, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`, uuid.NewString())
			from += n
			return from >= to, err
		}))
	if err := firstOf(err, f.awaitRows(ctx, to, "tool_operations WHERE status = 'unknown'"), f.start(ctx, "dispatcher")); err != nil {
		return 0, err
	}
	return f.buffersBeside(ctx, "resource", "claim_operations")
}

// buffersBeside makes unrelated calls of a tool, and returns the mean buffers of a SQL function meanwhile.
func (f *fleet) buffersBeside(ctx context.Context, tool, function string) (float64, error) {
	calls := func() error {
		_, err := medianTime(20, func() error { return f.finish(ctx, "plan", planOf(tool, newRequest(50*time.Millisecond), 1, false)) })
		return err
	}
	err := firstOf(calls(), f.settle(ctx), calls())
	used, costErr := f.costOf(ctx, function, calls)
	return used.buffers / used.statements, firstOf(err, costErr)
}
