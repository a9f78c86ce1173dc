package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/prefilter"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func prefilterExperiments() []experiment {
	return []experiment{{
		Name: "prefilter", Row: "eight workers on one queue, with a Redis in front of it", Operational: true,
		Figures: []figure{
			{
				Name: "ops_prefilter_calls", Unit: "calls/run", Baseline: "without",
				What: "queue polls per new run, with eight idle workers and the prefilter",
			},
			{
				Name: "ops_prefilter_start", Unit: "ms", Baseline: "without",
				What: "median from the creation of that task to its workflow's first line",
			},
			{
				Name: "ops_prefilter_rate", Unit: "runs/s", Baseline: "without",
				What: "eight workers of 20 slots draining a backlog of empty runs",
			},
		},
		Run: runPrefilter,
	}}
}

// counting counts queue polls.
type counting struct {
	*store.Store

	calls *atomic.Int64
}

func (c counting) AcquireRuns(ctx context.Context, r store.AcquireRequest) ([]store.Acquired, error) {
	c.calls.Add(1)
	return c.Store.AcquireRuns(ctx, r)
}

func runPrefilter(ctx context.Context, b *bench, r *recorder) error {
	url, stop, err := startRedis(ctx)
	if err != nil {
		return err
	}
	defer stop()
	without, err := b.eightWorkers(ctx, "")
	if err != nil {
		return err
	}
	with, err := b.eightWorkers(ctx, url)
	if err != nil {
		return err
	}
	r.ratio("ops_prefilter_calls", with.calls, without.calls)
	r.ratio("ops_prefilter_start", with.start, without.start)
	r.ratio("ops_prefilter_rate", with.rate, without.rate)
	return nil
}

// eight holds the results for eight workers.
type eight struct{ calls, start, rate float64 }

func (b *bench) eightWorkers(ctx context.Context, url string) (out eight, err error) {
	n, backlog := b.opts.size(100, 5), b.opts.size(10_000, 100)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return out, err
	}
	defer d.close()
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var (
		calls, ended atomic.Int64
		counted      atomic.Bool
	)
	started, all := make(chan time.Time, 1), make(chan struct{})
	flow := workflow.New(benchFlow, func(context.Context, *workflow.Run) (any, error) {
		if !counted.Load() {
			started <- time.Now()
		} else if ended.Add(1) == int64(backlog) {
			close(all)
		}
		return nil, nil
	})
	for range 8 {
		st, err := d.store(ctx, "worker", 2)
		if err != nil {
			return out, err
		}
		cfg := worker.DefaultConfig()
		cfg.Name, cfg.Slots, cfg.DrainTimeout = "bench", 20, time.Second
		if url != "" {
			f, err := prefilter.New(prefilter.Config{
				URL: url, KeyPrefix: "bench:", Workflows: []string{benchFlow}, Queues: cfg.Queues, TTL: 2 * time.Second,
				Timeout: 50 * time.Millisecond, WhenUnavailable: prefilter.Acquire, Logger: quiet(),
			})
			if err != nil {
				return out, err
			}
			d.closes = append(d.closes, func() { _ = f.Close() })
			cfg.Prefilter = f
		}
		w, err := worker.New(cfg, counting{st, &calls}, []workflow.Workflow{flow}, quiet(), worker.Metrics{})
		if err != nil {
			return out, err
		}
		loops.start(life, w.Run)
	}
	operator, err := d.store(ctx, "operator", 2)
	if err != nil {
		return out, err
	}
	before := calls.Load()
	got, err := oneByOne(ctx, n, started, func(ctx context.Context, i int) error {
		return createOne(ctx, operator, "one-"+strconv.Itoa(i), nil)
	})
	if err != nil {
		return out, err
	}
	out.calls, out.start = float64(calls.Load()-before)/float64(n), got.quantile(0.5).Seconds()*1e3
	counted.Store(true)
	pausing := store.Actor{Name: "bench", Reason: "so that all workers begin at once"}
	if _, err := operator.PauseQueue(ctx, "default", pausing); err != nil {
		return out, err
	}
	if err := createRuns(ctx, d, benchFlow, backlog, nil); err != nil {
		return out, err
	}
	began := time.Now()
	if err := operator.ResumeQueue(ctx, "default", pausing); err != nil {
		return out, err
	}
	select {
	case <-all:
	case <-time.After(2 * time.Minute):
		return out, fmt.Errorf("%d of %d runs were executed within 2 min", ended.Load(), backlog)
	case <-ctx.Done():
		return out, ctx.Err()
	}
	out.rate = float64(backlog) / time.Since(began).Seconds()
	return out, nil
}

// startRedis starts a Redis server without persistence.
func startRedis(ctx context.Context) (url string, stop func(), err error) {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return "", nil, errors.New("this needs redis-server (.ci/setup.sh bench installs it)")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_ = l.Close()
	dir, err := os.MkdirTemp("", "leasehold-bench-redis-")
	if err != nil {
		return "", nil, err
	}
	cmd := exec.CommandContext(ctx, program, "--bind", "127.0.0.1", "--port", port, "--dir", dir, "--save", "", "--appendonly", "no")
	if err := cmd.Start(); err != nil {
		return "", nil, errors.Join(err, os.RemoveAll(dir))
	}
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = os.RemoveAll(dir)
	}
	for range 200 {
		c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", "127.0.0.1:"+port)
		if err == nil {
			_ = c.Close()
			return "redis://127.0.0.1:" + port, stop, nil
		}
		select {
		case <-time.After(25 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	stop()
	return "", nil, errors.New("redis-server did not answer within 5s")
}
