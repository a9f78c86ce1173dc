package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// riverScene is River in a database of its own, with the settings that its own
// benchmark uses: fetch cool-down 2 ms, poll 20 ms, 2,000 workers.
type riverScene struct {
	db     *database
	pool   *pgxpool.Pool
	client *river.Client[pgx.Tx]
	worked atomic.Int64
	// started, if not nil, is called when job n begins.
	started func(n int)
}

type riverArgs struct {
	N int `json:"n"`
}

func (riverArgs) Kind() string { return "bench" }

type riverWorker struct {
	river.WorkerDefaults[riverArgs]

	scene *riverScene
}

func (w *riverWorker) Work(_ context.Context, job *river.Job[riverArgs]) error {
	if w.scene.started != nil {
		w.scene.started(job.Args.N)
	}
	w.scene.worked.Add(1)
	return nil
}

func (b *bench) river(ctx context.Context) (_ *riverScene, err error) {
	s := &riverScene{}
	if s.db, err = b.server.empty(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.db.close()
		}
	}()
	if s.pool, err = s.db.pool(ctx, "", 20); err != nil {
		return nil, err
	}
	migrator, err := rivermigrate.New(riverpgxv5.New(s.pool), &rivermigrate.Config{Logger: quiet()})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, fmt.Errorf("migrate River: %w", err)
	}
	s.client, err = s.newClient(river.QueueDefault)
	return s, err
}

// newClient makes a client of one queue; all share the scene's connections.
func (s *riverScene) newClient(queue string) (*river.Client[pgx.Tx], error) {
	workers := river.NewWorkers()
	river.AddWorker(workers, &riverWorker{scene: s})
	return river.NewClient(riverpgxv5.New(s.pool), &river.Config{
		FetchCooldown:     2 * time.Millisecond,
		FetchPollInterval: 20 * time.Millisecond,
		Queues:            map[string]river.QueueConfig{queue: {MaxWorkers: 2000}},
		Workers:           workers,
		Logger:            quiet(),
	})
}

func (s *riverScene) close() { s.db.close() }

// insert puts n jobs into a queue.
func (s *riverScene) insert(ctx context.Context, queue string, n int) error {
	for left := n; left > 0; {
		list := make([]river.InsertManyParams, min(left, 5000))
		for i := range list {
			list[i].Args, list[i].InsertOpts = riverArgs{N: i}, &river.InsertOpts{Queue: queue}
		}
		if _, err := s.client.InsertManyFast(ctx, list); err != nil {
			return fmt.Errorf("insert River jobs: %w", err)
		}
		left -= len(list)
	}
	return nil
}

// start starts the client and returns a function that stops it.
func (s *riverScene) start(ctx context.Context) (stop func() error, err error) {
	return startRiver(ctx, s.client)
}

func startRiver(ctx context.Context, client *river.Client[pgx.Tx]) (stop func() error, err error) {
	if err := client.Start(ctx); err != nil {
		return nil, fmt.Errorf("start River: %w", err)
	}
	return func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
		defer cancel()
		return client.Stop(ctx)
	}, nil
}

// execute starts a client and returns the time until a queue's n jobs are stored as completed.
func (s *riverScene) execute(ctx context.Context, queue string, n int) (took time.Duration, err error) {
	client, err := s.newClient(queue)
	if err != nil {
		return 0, err
	}
	s.worked.Store(0)
	began := time.Now()
	stop, err := startRiver(ctx, client)
	if err != nil {
		return 0, err
	}
	defer func() { err = firstOf(err, stop()) }()
	err = until(ctx, 5*time.Minute, "River's jobs", func() (bool, error) {
		if s.worked.Load() < int64(n) {
			return false, nil
		}
		open, err := query[bool](ctx, s.db,
			"SELECT EXISTS (SELECT FROM river_job WHERE state IN ('available','running') AND queue = $1)", queue)
		return !open, err
	})
	return time.Since(began), err
}

// riverWork measures a backlog of n no-op jobs. As for Leasehold, uncounted warm-up jobs run first,
// in another queue.
func (b *bench) riverWork(ctx context.Context, n int) (sample, error) {
	s, err := b.river(ctx)
	if err != nil {
		return sample{}, err
	}
	defer s.close()
	if err := s.insert(ctx, river.QueueDefault, n); err != nil {
		return sample{}, err
	}
	if err := s.insert(ctx, warmFlow, b.warmRuns()); err != nil {
		return sample{}, err
	}
	if err := s.db.settle(ctx); err != nil {
		return sample{}, err
	}
	if _, err := s.execute(ctx, warmFlow, b.warmRuns()); err != nil {
		return sample{}, err
	}
	return s.db.metered(ctx, func() (sample, error) {
		took, err := s.execute(ctx, river.QueueDefault, n)
		return sample{Items: n, Elapsed: took}, err
	})
}
