package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const faultsName = "faults"

// fault is one row of the experiment.
type fault struct {
	figure

	// workflow makes one call of the tool with that name. Both systems have it.
	workflow string
	// signal interrupts the call's process. If it is nil, the service answers the call's first request with 503.
	signal os.Signal
}

func faults() []fault {
	row := func(name string, g goal, what string) figure {
		return figure{Name: name, Unit: "s", Baseline: "Temporal", Goal: g, What: what}
	}
	return []fault{
		{row("repeatable_503_vs_temporal", ratioAtMost(0.5), "from one 503 to a repeatable call until the client has the task's result"), "repeatable_call", nil},
		{row("keyed_503_vs_temporal", valueAtMost(65), "the same for a keyed call that is not repeatable; its `max_request` is 60 s"), "keyed_call", nil},
		{
			row("deploy_vs_temporal", valueAtMost(5), "from the interruption of a resumable, repeatable call by a rolling deploy until it does new work"),
			"resumable_call", syscall.SIGTERM,
		},
		{row("kill_vs_temporal", excessAtMost(5), "the same after a kill, with a heartbeat of 60 s on both sides"), "resumable_call", syscall.SIGKILL},
	}
}

func isFaultFigure(name string) bool {
	return slices.ContainsFunc(faults(), func(f fault) bool { return f.Name == name })
}

func faultExperiment() experiment {
	e := experiment{Name: faultsName, Row: "the time that a fault costs, against Temporal"}
	for _, f := range faults() {
		e.Figures = append(e.Figures, f.figure)
	}
	e.Run = func(ctx context.Context, b *bench, r *recorder) error {
		rows := slices.DeleteFunc(faults(), func(f fault) bool { return !r.exp.has(f.Name) })
		got, err := b.compare(ctx, b.leaseholdUnderFaults(rows), b.temporalUnderFaults(rows))
		if err != nil {
			return err
		}
		for _, f := range rows {
			r.ratio(f.Name, got[0].extra(f.Name), got[1].extra(f.Name))
		}
		return nil
	}
	return e
}

// deployment is the processes that run the workflow of one row.
type deployment interface {
	// finish runs a workflow with the input url, and waits for its success.
	finish(ctx context.Context, workflow, url string) error
	// replace starts a new process for each that runs workflows or tools, and then sends sig to the old ones.
	replace(ctx context.Context, sig os.Signal) error
}

// measureFaults measures each row on its own deployment. The rows mostly wait, so they run at the same time.
func measureFaults(ctx context.Context, rows []fault, on []deployment) (sample, error) {
	costs := make([]time.Duration, len(rows))
	group, ctx := errgroup.WithContext(ctx)
	for i, row := range rows {
		group.Go(func() (err error) {
			if row.signal == nil {
				costs[i], err = costOf503(ctx, on[i], row.workflow)
			} else {
				costs[i], err = costOfSignal(ctx, on[i], row.workflow, row.signal)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", row.Name, err)
			}
			return nil
		})
	}
	err, values := group.Wait(), measures{}
	for i, row := range rows {
		values[row.Name] = costs[i].Seconds()
	}
	return sample{Extra: values}, err
}

// costOf503 runs the workflow twice, and the first run only warms the processes up.
func costOf503(ctx context.Context, d deployment, workflow string) (time.Duration, error) {
	var (
		mu       sync.Mutex // guards the next two
		requests int
		failedAt time.Time
	)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if requests++; requests == 2 {
			failedAt = time.Now()
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer service.Close()
	if err := firstOf(d.finish(ctx, workflow, service.URL), d.finish(ctx, workflow, service.URL)); err != nil {
		return 0, err
	}
	mu.Lock()
	defer mu.Unlock()
	if requests != 3 {
		return 0, fmt.Errorf("the service got %d requests instead of 3", requests)
	}
	return time.Since(failedAt), nil
}

func costOfSignal(ctx context.Context, d deployment, workflow string, sig os.Signal) (time.Duration, error) {
	work := newWorkLog()
	service := httptest.NewServer(work)
	defer service.Close()
	ctx, stop := context.WithCancelCause(ctx)
	var client sync.WaitGroup
	defer client.Wait()
	defer stop(nil)
	client.Go(func() { stop(d.finish(ctx, workflow, service.URL)) }) // the call is endless
	select {
	case <-work.steady:
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	if err := d.replace(ctx, sig); err != nil {
		return 0, err
	}
	select {
	case gap := <-work.gap:
		return gap, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

const (
	pieceTime = 100 * time.Millisecond
	// steadyPieces are done before the call is interrupted.
	steadyPieces = 10
)

// workLog is the service of an endless call. Each request has a process id and the number of a piece of work.
//
// Work that is done again counts as lost time. Otherwise the cost of a kill would depend on the time since the last heartbeat, and
// a system would gain by saving its progress rarely.
type workLog struct {
	// steady is closed after steadyPieces. gap gets the time between the last new piece of the first process and the first new
	// piece of another.
	steady chan struct{}
	gap    chan time.Duration

	mu             sync.Mutex // guards the fields below
	process, piece int
	at             time.Time
}

func newWorkLog() *workLog {
	return &workLog{steady: make(chan struct{}), gap: make(chan time.Duration, 1)}
}

func (l *workLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var process, piece int
	if _, err := fmt.Fscan(r.Body, &process, &piece); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	l.note(process, piece)
	_ = wait(r.Context(), pieceTime) // the process was interrupted
}

func (l *workLog) note(process, piece int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if piece <= l.piece {
		return
	}
	if piece == steadyPieces {
		close(l.steady)
	}
	if l.piece > 0 && process != l.process {
		select {
		case l.gap <- time.Since(l.at):
		default:
		}
	}
	l.process, l.piece, l.at = process, piece, time.Now()
}
