package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	planflow "github.com/leasehold/leasehold/pkg/workflow/plan"
)

func dispatchExperiments() []experiment {
	return []experiment{
		{
			Name: "resource_key", Row: "calls on one resource_key",
			Figures: []figure{
				{
					Name: "resource_key_calls", Unit: "calls/s", Baseline: "a sequential plan", Goal: ratioAtLeast(0.5), Default: true,
					What: "300 runs that each call an instant tool with the same `resource_key` value",
				},
				{
					Name: "resource_key_other", Unit: "ms", Baseline: "idle system", Goal: ratioAtMost(2), Default: true,
					What: "median time from `Call` to the tool for another value, while 900 such calls are queued",
				},
			},
			Run: runResourceKey,
		},
		{
			Name: "many_tools", Row: "time to dispatch with 1,000 tools",
			Figures: []figure{{
				Name: "tools_1000_vs_1", Unit: "ms", Baseline: "1 tool", Goal: ratioAtMost(2), Default: true,
				What: "median time from `Call` to the tool with 1,000 tools, one call at a time",
			}},
			Run: runManyTools,
		},
	}
}

var (
	hotRequest   = json.RawMessage(`{"account":"hot"}`)
	otherRequest = json.RawMessage(`{"account":"other"}`)
)

const hotFlow = "hot"

// dispatchScene is a worker and a dispatcher with instant tools. A probe is a run with
// one call, timed from the workflow's Call to the adapter.
type dispatchScene struct {
	db       *database
	loops    *roles
	operator *store.Store
	tools    []tools.Tool
	// hot has the calls with hotRequest.
	hot timeline
	// queued is how many such calls were created. Probes end when all have been sent.
	queued int
	probes int
	// began is when the current probe first reached Call; nil before that.
	began  atomic.Pointer[time.Time]
	probed chan time.Time
}

// withDispatchScene starts the worker and calls measure, which starts the dispatcher.
// The first tool is the echo tool.
func (b *bench) withDispatchScene(
	ctx context.Context, toolCount int, resourceKey string, measure func(context.Context, *dispatchScene) (sample, error),
) (_ sample, err error) {
	s := &dispatchScene{probed: make(chan time.Time, 1)}
	if s.db, err = b.server.migrated(ctx); err != nil {
		return sample{}, err
	}
	defer s.db.close()
	if s.operator, err = s.db.store(ctx, "operator", 2); err != nil {
		return sample{}, err
	}
	known := map[string]tools.Capabilities{}
	for i := range toolCount {
		tool := tools.Tool{Name: echoTool, Kind: "bench", Adapter: echo{called: s.called}, Capabilities: echoPromises, Slots: 16}
		if i > 0 {
			tool.Name += strconv.Itoa(i)
		}
		tool.Capabilities.ResourceKey = resourceKey
		s.tools, known[tool.Name] = append(s.tools, tool), tool.Capabilities
	}
	s.loops, ctx = newRoles(ctx)
	defer func() { err = firstOf(err, s.loops.stop()) }()
	probe := workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, tool string) (json.RawMessage, error) {
		s.began.CompareAndSwap(nil, new(time.Now()))
		return run.Call(ctx, "s", tool, otherRequest)
	})
	hot := workflow.Define(hotFlow, func(ctx context.Context, run *workflow.Run, _ struct{}) (json.RawMessage, error) {
		return run.Call(ctx, "s", echoTool, hotRequest)
	})
	// Enough slots for every run, so that only the dispatcher makes calls wait.
	_, err = startWorker(ctx, s.loops, s.db, 1000, worker.Metrics{}, func(c *worker.Config) { c.Tools = known }, probe, hot, planflow.New())
	if err != nil {
		return sample{}, err
	}
	return measure(ctx, s)
}

func (s *dispatchScene) called(req tools.Request) {
	if bytes.Equal(req.Body, hotRequest) {
		s.hot.mark()
		return
	}
	select {
	case s.probed <- time.Now():
	default: // its probe has timed out
	}
}

// dispatch starts the dispatcher once that many operations are registered.
func (s *dispatchScene) dispatch(ctx context.Context, registered int) error {
	err := until(ctx, time.Minute, "the calls to be registered", func() (bool, error) {
		n, err := query[int](ctx, s.db, `SELECT count(*)::integer FROM leasehold.tool_operations`)
		return n >= registered, err
	})
	if err != nil {
		return err
	}
	reg, err := tools.NewRegistry(s.tools...)
	if err != nil {
		return err
	}
	return startDispatcherFor(ctx, s.loops, s.db, reg, dispatcher.Hooks{})
}

// probe times n calls, one at a time, spread over the tools. It makes one more first, as a warm-up.
func (s *dispatchScene) probe(ctx context.Context, n int) (sample, error) {
	var out sample
probing:
	for i := range n + 1 {
		s.probes++
		s.began.Store(nil)
		tool := s.tools[s.probes*617%len(s.tools)].Name // a prime stride
		if err := createOne(ctx, s.operator, "probe-"+strconv.Itoa(s.probes), []byte(strconv.Quote(tool))); err != nil {
			return out, err
		}
		select {
		case at := <-s.probed:
			if out.Items > 0 && s.queued > 0 && s.hot.count() >= s.queued {
				break probing
			}
			if took := at.Sub(*s.began.Load()); i > 0 {
				out.Calls, out.Items, out.Elapsed = append(out.Calls, took), out.Items+1, out.Elapsed+took
			}
		case <-time.After(20 * time.Second):
			return out, fmt.Errorf("a call of %s was not sent within 20s", tool)
		case <-ctx.Done():
			return out, ctx.Err()
		}
		// Once the run has ended, no replay of it can set began.
		err := until(ctx, time.Minute, "the probe to end", func() (bool, error) {
			open, err := query[bool](ctx, s.db, openRunsSQL, benchFlow)
			return !open, err
		})
		if err = firstOf(err, wait(ctx, 5*time.Millisecond)); err != nil {
			return out, err
		}
	}
	slices.Sort(out.Calls)
	return out, nil
}

// hotRate is the rate of n calls with hotRequest, or of those sent within 5 s.
func (s *dispatchScene) hotRate(ctx context.Context, n int) (sample, error) {
	if err := s.hot.await(ctx, 2); err != nil {
		return sample{}, err
	}
	end := time.Now().Add(5 * time.Second)
	err := until(ctx, time.Minute, "the calls", func() (bool, error) { return s.hot.count() >= n || time.Now().After(end), nil })
	at := s.hot.arrivals()
	return sample{Items: len(at) - 1, Elapsed: at[len(at)-1].Sub(at[0])}, err
}

func runResourceKey(ctx context.Context, b *bench, r *recorder) error {
	calls, probes := b.opts.size(300, 3), b.opts.size(51, 1)
	scene := func(name, resourceKey string, measure func(context.Context, *dispatchScene) (sample, error)) side {
		return side{name, func(ctx context.Context) (sample, error) { return b.withDispatchScene(ctx, 1, resourceKey, measure) }}
	}
	queueHot := func(ctx context.Context, s *dispatchScene, calls int) error {
		if err := createRuns(ctx, s.db, hotFlow, calls, []byte(`{}`)); err != nil {
			return err
		}
		s.queued = calls
		return s.dispatch(ctx, calls)
	}
	got, err := b.compare(ctx,
		scene("calls on one key", "/account", func(ctx context.Context, s *dispatchScene) (sample, error) {
			if err := queueHot(ctx, s, calls); err != nil {
				return sample{}, err
			}
			return s.hotRate(ctx, calls)
		}),
		scene("sequential plan", "", func(ctx context.Context, s *dispatchScene) (sample, error) {
			if err := firstOf(s.dispatch(ctx, 0), createRuns(ctx, s.db, planflow.Name, 1, sequentialPlan(calls, hotRequest))); err != nil {
				return sample{}, err
			}
			return s.hotRate(ctx, calls)
		}),
		scene("another key, behind those calls", "/account", func(ctx context.Context, s *dispatchScene) (sample, error) {
			if err := queueHot(ctx, s, b.opts.size(900, 3)); err != nil {
				return sample{}, err
			}
			out, err := s.probe(ctx, probes)
			if err == nil && out.Items < probes/4 {
				err = errors.New("the queued calls were sent before a quarter of the probes")
			}
			return out, err
		}),
		scene("another key, idle", "/account", func(ctx context.Context, s *dispatchScene) (sample, error) {
			if err := s.dispatch(ctx, 0); err != nil {
				return sample{}, err
			}
			return s.probe(ctx, probes)
		}))
	if err != nil {
		return err
	}
	r.ratio("resource_key_calls", got[0].rate(), got[1].rate())
	r.ratio("resource_key_other", got[2].quantile(0.5)/1000, got[3].quantile(0.5)/1000, "longest_ms", got[2].quantile(1)/1000)
	return nil
}

func runManyTools(ctx context.Context, b *bench, r *recorder) error {
	with := func(toolCount int) side {
		return side{fmt.Sprintf("call to tool, %d configured", toolCount), func(ctx context.Context) (sample, error) {
			return b.withDispatchScene(ctx, toolCount, "", func(ctx context.Context, s *dispatchScene) (sample, error) {
				if err := s.dispatch(ctx, 0); err != nil {
					return sample{}, err
				}
				return s.probe(ctx, b.opts.size(100, 3))
			})
		}}
	}
	got, err := b.compare(ctx, with(b.opts.size(1000, 4)), with(1))
	if err != nil {
		return err
	}
	r.ratio("tools_1000_vs_1", got[0].quantile(0.5)/1000, got[1].quantile(0.5)/1000,
		"p99_ms", got[0].quantile(0.99)/1000, "baseline_p99_ms", got[1].quantile(0.99)/1000)
	return nil
}
