package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// emptyQueue is a store without runs that records when it is polled. It stalls at first, like a
// database whose queue table is locked.
type emptyQueue struct {
	worker.Store
	pool  *pgxpool.Pool // never connects
	stall time.Time     // calls block until this time

	mu    sync.Mutex // guards polls
	polls []time.Time
}

func (e *emptyQueue) AcquireRuns(context.Context, store.AcquireRequest) ([]store.Acquired, error) {
	e.mu.Lock()
	e.polls = append(e.polls, time.Now())
	e.mu.Unlock()
	if d := time.Until(e.stall); d > 0 {
		<-time.After(d)
	}
	return nil, nil
}

func (e *emptyQueue) RequeueExpired(context.Context, int) ([]store.RequeueOutcome, error) {
	return nil, nil
}

func (e *emptyQueue) Pool() *pgxpool.Pool { return e.pool }

func (*emptyQueue) DecideRepeats(context.Context) (map[string]int, error) { return nil, nil }

func (*emptyQueue) ReportWorker(context.Context, store.WorkerReport, time.Duration) error { return nil }

func (*emptyQueue) WithdrawWorker(context.Context, uuid.UUID) error { return nil }

func (e *emptyQueue) Listen(ctx context.Context, _ string, _ func(store.Hint)) error {
	<-ctx.Done()
	return nil
}

func TestPollsSpreadOutAfterDatabaseStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const workers, poll, bucket = 16, time.Second, 50 * time.Millisecond
		released := time.Now().Add(3 * time.Second)
		unreachable, _ := pgxpool.ParseConfig("host=127.0.0.1")
		unreachable.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { return errors.ErrUnsupported }
		pool, err := pgxpool.NewWithConfig(t.Context(), unreachable)
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		st := &emptyQueue{pool: pool, stall: released}
		ctx, stop := context.WithCancel(t.Context())
		var done sync.WaitGroup
		for range workers {
			cfg := worker.DefaultConfig()
			cfg.PollInterval = poll
			w, err := worker.New(cfg, st, []workflow.Workflow{calls(1)}, slog.New(slog.DiscardHandler), worker.Metrics{})
			if err != nil {
				t.Fatal(err)
			}
			done.Go(func() { _ = w.Run(ctx) })
		}
		<-time.After(25 * time.Second)
		stop()
		done.Wait()

		buckets := make(map[time.Duration]int)
		total := 0
		for _, at := range st.polls {
			if since := at.Sub(released); since >= 5*time.Second {
				buckets[since%poll/bucket]++
				total++
			}
		}
		if total < workers*10 || total > workers*30 {
			t.Fatalf("%d polls by %d workers in 17 s, want about one a second each", total, workers)
		}
		for b, n := range buckets {
			if n*100 > total*30 {
				t.Errorf("%d of %d polls fall into one window of 50 ms (at %s)", n, total, b*bucket)
			}
		}
	})
}
