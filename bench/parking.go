package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func parkingExperiments() []experiment {
	return []experiment{{
		Name: "parking", Row: "a long run that parks at every step",
		Figures: []figure{
			{
				Name: "parking_1000_vs_100_bytes", Unit: "MB", Baseline: "100 steps", Goal: ratioAtMost(12), Default: true,
				What: "bytes that a worker reads from PostgreSQL for a run of 1,000 calls with 2 kB results, each of which parks",
			},
			{
				Name: "parking_1000_vs_100_cpu", Unit: "ms", Baseline: "100 steps", Goal: ratioAtMost(12), Default: true,
				What: "CPU time of the worker process for that run",
			},
		},
		Run: runParking,
	}}
}

const parkingFlowName = "parking"

// parkingFlow makes as many sequential calls as its input says.
func parkingFlow() workflow.Workflow {
	return workflow.Define(parkingFlowName, func(ctx context.Context, run *workflow.Run, steps int) (int, error) {
		for i := range steps {
			if _, err := run.Call(ctx, protocol.StepID("s"+strconv.Itoa(i)), echoTool, body200); err != nil {
				return 0, err
			}
		}
		return steps, nil
	})
}

// afterPark is a tool that responds once the calling run has parked, so that every
// step parks whatever the worker's policy and the machine's speed.
type afterPark struct{ db *database }

func (a afterPark) Call(ctx context.Context, req tools.Request) tools.Outcome {
	err := until(ctx, time.Minute, "the run to park", func() (bool, error) {
		return query[bool](ctx, a.db, `SELECT kind = 'park' FROM leasehold.run_journal
		  WHERE run_id = $1 ORDER BY revision DESC LIMIT 1`, uuid.UUID(req.RunID))
	})
	if err != nil {
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error()}
	}
	return tools.Outcome{Kind: tools.Succeeded, RemoteID: "echo", Result: result2kB}
}

// parkingScene is a worker process that reaches the database through a counting proxy.
type parkingScene struct {
	flow string
	// input returns the input of a run with this many calls.
	input func(steps int) string

	db       *database
	operator *store.Store
	proxy    *proxy
	worker   *child
	tasks    int
}

func runParking(ctx context.Context, b *bench, r *recorder) error {
	s := parkingScene{flow: parkingFlowName, input: strconv.Itoa}
	return s.measure(ctx, b, func(long sample, short medians) {
		r.ratio("parking_1000_vs_100_bytes", long.Extra["mb"], short.extra("mb"), "steps", long.Items, "parks", long.Extra["parks"])
		r.ratio("parking_1000_vs_100_cpu", long.Extra["cpu_ms"], short.extra("cpu_ms"), "seconds", long.Elapsed.Seconds())
	})
}

// measure reports runs of 100 steps and one of 1,000.
func (s *parkingScene) measure(ctx context.Context, b *bench, report func(long sample, short medians)) (err error) {
	if s.db, err = b.server.migrated(ctx); err != nil {
		return err
	}
	defer s.db.close()
	if s.operator, err = s.db.store(ctx, "operator", 2); err != nil {
		return err
	}
	dsn, err := url.Parse(s.db.dsn("worker"))
	if err != nil {
		return err
	}
	if s.proxy, err = startProxy(ctx, dsn.Host, 0); err != nil {
		return err
	}
	defer s.proxy.close()
	dsn.Host = s.proxy.addr()
	if s.worker, err = startChild(ctx, job{Role: "worker", DSN: dsn.String(), Slots: 100, ParkAfter: time.Millisecond}); err != nil {
		return err
	}
	defer func() { _ = s.worker.kill() }()
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	reg, err := echoRegistry(16, afterPark{s.db})
	if err != nil {
		return err
	}
	if err := startDispatcherFor(life, loops, s.db, reg, dispatcher.Hooks{}); err != nil {
		return err
	}

	steps := b.opts.size(100, 2)
	if _, err := s.run(ctx, steps); err != nil { // warm-up
		return err
	}
	short, err := b.compare(ctx, side{"parking steps, short run", func(ctx context.Context) (sample, error) { return s.run(ctx, steps) }})
	if err != nil {
		return err
	}
	long, err := s.run(ctx, 10*steps)
	if err != nil {
		return err
	}
	report(long, short[0])
	return nil
}

// storedBytesSQL sums the uncompressed text of a task's rows.
const storedBytesSQL = `SELECT (length(r::text)
  + (SELECT sum(length(j::text)) FROM leasehold.run_journal j WHERE j.run_id = r.run_id)
  + (SELECT sum(length(l::text)) FROM leasehold.lease_journal l WHERE l.run_id = r.run_id)
  + (SELECT sum(length(o::text) + (SELECT sum(length(e::text)) FROM leasehold.operation_journal e WHERE e.operation_id = o.operation_id))
     FROM leasehold.tool_operations o WHERE o.run_id = r.run_id))::float8
  FROM leasehold.agent_runs r WHERE r.task_id = $1`

// run executes one run and reports what it cost the worker.
func (s *parkingScene) run(ctx context.Context, steps int) (sample, error) {
	s.tasks++
	task := "parking-" + strconv.Itoa(s.tasks)
	cpuBefore, err := s.worker.cpu()
	if err != nil {
		return sample{}, err
	}
	began, bytesBefore := time.Now(), s.proxy.received.Load()
	err = createTask(ctx, s.operator, store.NewTask{TaskID: protocol.TaskID(task), Workflow: s.flow, Input: []byte(s.input(steps))})
	if err != nil {
		return sample{}, err
	}
	err = until(ctx, 3*time.Minute, fmt.Sprintf("a run of %d parking steps", steps), func() (bool, error) {
		open, err := query[bool](ctx, s.db, openRunsSQL, s.flow)
		return !open, err
	})
	if err != nil {
		return sample{}, err
	}
	took, bytes := time.Since(began), s.proxy.received.Load()-bytesBefore
	cpuAfter, err := s.worker.cpu()
	if err != nil {
		return sample{}, err
	}
	parks, err := query[int](ctx, s.db, `SELECT count(*)::integer FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id)
	  WHERE r.task_id = $1 AND r.status = 'succeeded' AND j.kind = 'park'`, task)
	if err != nil {
		return sample{}, err
	}
	if parks < steps {
		return sample{}, fmt.Errorf("a run of %d steps failed or parked only %d times", steps, parks)
	}
	stored, err := query[float64](ctx, s.db, storedBytesSQL, task)
	if err != nil {
		return sample{}, err
	}
	return sample{Items: steps, Elapsed: took, Extra: map[string]float64{
		"mb": float64(bytes) / (1 << 20), "cpu_ms": ms(cpuAfter - cpuBefore), "parks": float64(parks), "stored_mb": stored / (1 << 20),
	}}, nil
}
