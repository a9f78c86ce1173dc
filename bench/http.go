package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	planflow "github.com/leasehold/leasehold/pkg/workflow/plan"
)

func httpExperiments() []experiment {
	return []experiment{{
		Name: "http", Row: "the shipped binaries with an HTTP tool", Programs: true,
		Figures: []figure{
			{
				Name: "http_instant_calls", Unit: "calls/s", Default: true,
				What: "the shipped binaries draining plans of 5 sequential calls to an instant HTTP tool with 500 slots; other settings default",
			},
			{
				Name: "http_1s_calls", Unit: "calls/s", Goal: valueAtLeast(450), Default: true,
				What: "the same in steady state with a tool that takes 1 s, which allows 500 calls/s",
			},
		},
		Run: runHTTP,
	}}
}

// httpConfig changes no default except the tool's slots and the metrics ports, which may be taken.
const httpConfig = `
http: {listen: "127.0.0.1:0"}
tools:
  - name: echo
    kind: http
    slots: 500
    config:
      url: %s
      key: {header: Idempotency-Key}
      capabilities: {class: idempotency_key, retention: 24h, max_request: 1m}
`

func runHTTP(ctx context.Context, b *bench, r *recorder) error {
	runs := b.opts.size(4000, 10)
	err := b.withHTTPTool(ctx, 0, runs, func(ctx context.Context, tool *httpTool) error {
		n := runs * stepsEach
		if err := tool.await(ctx, n); err != nil {
			return err
		}
		// Without the first and last tenth: start-up, and a backlog too small to fill the slots.
		at, from, to := tool.arrivals(), n/10, n-n/10
		r.value("http_instant_calls", float64(to-from)/at[to].Sub(at[from]).Seconds(), "calls", n)
		return nil
	})
	if err != nil {
		return err
	}
	latency := b.opts.time(time.Second, 50*time.Millisecond)
	warm, window := 8*latency, 15*latency
	// At 500 calls/s, 6,000 runs last a minute.
	return b.withHTTPTool(ctx, latency, b.opts.size(6000, 100), func(ctx context.Context, tool *httpTool) error {
		if err := firstOf(tool.await(ctx, 1), wait(ctx, warm+window)); err != nil {
			return err
		}
		at := tool.arrivals()
		r.value("http_1s_calls", callRate(at, latency, at[0].Add(warm), window), "window_seconds", window.Seconds())
		return nil
	})
}

// callRate is the calls a second in a window. Calls of equal latency come in waves, so
// each counts by the share of its latency that lies in the window.
func callRate(arrivals []time.Time, latency time.Duration, from time.Time, window time.Duration) float64 {
	var inside time.Duration
	for _, at := range arrivals {
		start := at.Sub(from)
		inside += max(min(start+latency, window)-max(start, 0), 0)
	}
	return inside.Seconds() / latency.Seconds() / window.Seconds()
}

// withHTTPTool creates a backlog of plans, starts the shipped binaries and calls measure.
func (b *bench) withHTTPTool(
	ctx context.Context, latency time.Duration, runs int, measure func(context.Context, *httpTool) error,
) (err error) {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := firstOf(createRuns(ctx, d, planflow.Name, runs, sequentialPlan(stepsEach, body200)), d.settle(ctx)); err != nil {
		return err
	}
	tool := &httpTool{latency: latency}
	service := httptest.NewServer(tool) // on loopback
	defer service.Close()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	if err := b.startPrograms(life, loops, d, fmt.Sprintf(httpConfig, service.URL), abort); err != nil {
		return err
	}
	if err := measure(ctx, tool); err != nil {
		return firstOf(context.Cause(ctx), err)
	}
	// The tool counts requests, so a failed or repeated call would pass for throughput.
	failed, err := query[int](ctx, d, `SELECT count(*)::integer FROM leasehold.tool_operations
	  WHERE status NOT IN ('prepared', 'dispatching', 'succeeded') OR attempts > 1`)
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d calls failed or were repeated", failed)
	}
	return err
}

// sequentialPlan is the input of a plan whose steps call the echo tool one after another.
func sequentialPlan(steps int, request []byte) []byte {
	list := make([]string, steps)
	for i := range list {
		needs := ""
		if i > 0 {
			needs = fmt.Sprintf(`"needs":["s%d"],`, i-1)
		}
		list[i] = fmt.Sprintf(`{"id":"s%d","tool":%q,%s"request":%s}`, i, echoTool, needs, request)
	}
	return []byte(`{"steps":[` + strings.Join(list, ",") + `]}`)
}

// httpTool is a service that responds with 200 bytes after a fixed latency.
type httpTool struct {
	timeline

	latency time.Duration
}

func (h *httpTool) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	h.mark()
	_, _ = io.Copy(io.Discard, req.Body)
	if wait(req.Context(), h.latency) == nil {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body200)
	}
}
