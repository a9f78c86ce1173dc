package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

func runPythonReplay(ctx context.Context, b *bench, r *recorder) error {
	got, err := b.compare(ctx, b.withPythonApp("Python turns, replayed", b.replayTurns))
	if err == nil {
		r.ratio(pythonReplayFigure, got[0].extra("replay_ms"), got[0].extra("first_ms"))
	}
	return err
}

// replayTurns measures a run until it waits for a signal, and then from that signal to its end.
func (b *bench) replayTurns(ctx context.Context, loops *roles, d *database, app pythonApp) (sample, error) {
	count := b.opts.size(100, 5)
	server := modeltest.Start(func(modeltest.Request) modeltest.Reply {
		return modeltest.Reply{Text: strings.Repeat("It is on its way. ", 4)}
	})
	defer server.Close()
	st, err := startUncachedWorker(ctx, loops, d, server.BaseURL, app.Workflow("turns"))
	if err != nil {
		return sample{}, err
	}
	operator, err := d.store(ctx, "operator", workerConns)
	if err != nil {
		return sample{}, err
	}
	var first, replay time.Duration
	tasks := []protocol.TaskID{"warm-up", "measured"}
	for _, task := range tasks {
		if first, err = st.timeUntil(ctx, store.WritePark, func() error {
			return createTasks(ctx, operator, store.NewTask{TaskID: task, Workflow: "turns", Input: []byte(strconv.Itoa(count))})
		}); err != nil {
			return sample{}, err
		}
		if replay, err = st.timeUntil(ctx, store.WriteComplete, func() error {
			_, err := operator.SendSignal(ctx, store.Signal{TaskID: task, Name: "end", Data: []byte("true")}, store.Actor{Name: "bench"})
			return err
		}); err != nil {
			return sample{}, err
		}
	}
	if got := len(server.Requests()); got != len(tasks)*count {
		return sample{}, fmt.Errorf("the model had %d requests for %d turns", got, len(tasks)*count)
	}
	return sample{Extra: map[string]float64{"first_ms": ms(first), "replay_ms": ms(replay)}}, nil
}

// startUncachedWorker starts a worker that replays a run after every wait.
func startUncachedWorker(ctx context.Context, loops *roles, d *database, modelURL string, flow workflow.Workflow) (stopStore, error) {
	model, err := openai.New(openai.Config{BaseURL: modelURL, Model: "scripted"})
	if err != nil {
		return stopStore{}, err
	}
	st := stopStore{stops: make(chan store.WriteKind, 1)}
	if st.Store, err = d.store(ctx, "worker", workerConns); err != nil {
		return st, err
	}
	cfg := worker.DefaultConfig()
	cfg.CacheBytes = 0
	cfg.ParkAfter = time.Millisecond
	w, err := worker.New(cfg, st, []workflow.Workflow{flow}, quiet(), worker.Metrics{})
	if err == nil {
		loops.start(agent.WithConfig(ctx, agent.Config{Models: map[string]agent.Model{"main": model}}), w.Run)
	}
	return st, err
}

// stopStore reports each write that parks or completes its one run.
type stopStore struct {
	*store.Store

	stops chan store.WriteKind
}

func (s stopStore) Commit(ctx context.Context, w store.Write) store.WriteResult {
	res := s.Store.Commit(ctx, w)
	if res.Err == nil && (w.Kind == store.WritePark || w.Kind == store.WriteComplete) {
		select {
		case s.stops <- w.Kind:
		case <-ctx.Done():
		}
	}
	return res
}

// timeUntil returns the time from the call of start to the run's next stop, which must be of the given kind.
func (s stopStore) timeUntil(ctx context.Context, want store.WriteKind, start func() error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	began := time.Now()
	if err := start(); err != nil {
		return 0, err
	}
	select {
	case kind := <-s.stops:
		if kind != want {
			return 0, fmt.Errorf("the run wrote %s, want %s", kind, want)
		}
		return time.Since(began), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for the write %s: %w", want, context.Cause(ctx))
	}
}
