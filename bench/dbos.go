package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

// dbosScene is DBOS in a database of its own.
type dbosScene struct {
	db    *database
	ctx   dbos.Context
	queue dbos.Queue
	// started, if not nil, is called when a queued workflow begins.
	started func(n int)
	worked  atomic.Int64
}

// queued is a workflow that does nothing.
func (s *dbosScene) queued(_ dbos.Context, n int) (int, error) {
	if s.started != nil {
		s.started(n)
	}
	s.worked.Add(1)
	return n, nil
}

// enqueue adds one workflow with an explicit ID to the queue.
func (s *dbosScene) enqueue(n int) error {
	_, err := dbos.RunWorkflow(s.ctx, s.queued, n, dbos.WithQueue(s.queue),
		dbos.WithWorkflowID("queued-"+strconv.Itoa(n)))
	return err
}

// dbosQueue measures a backlog of n workflows that do nothing, from the first
// enqueueing by 8 clients until the last has run.
func (b *bench) dbosQueue(ctx context.Context, n int) (sample, error) {
	s, err := b.dbos(ctx, 20)
	if err != nil {
		return sample{}, err
	}
	defer s.close()
	first := b.warmRuns()
	if err := s.execute(ctx, 0, first); err != nil {
		return sample{}, err
	}
	return s.db.metered(ctx, func() (sample, error) {
		began := time.Now()
		err := s.execute(ctx, first, first+n)
		return sample{Items: n, Elapsed: time.Since(began)}, err
	})
}

// execute enqueues the workflows in the range [from, to), and waits until a total of to have run.
func (s *dbosScene) execute(ctx context.Context, from, to int) error {
	if err := enqueueAll(from, to, s.enqueue); err != nil {
		return err
	}
	return until(ctx, 3*time.Minute, "DBOS's queue", func() (bool, error) { return s.worked.Load() >= int64(to), nil })
}

// enqueueAll calls enqueue for each number in [from, to) from 8 clients.
func enqueueAll(from, to int, enqueue func(i int) error) error {
	var group errgroup.Group
	const clients = 8
	for c := range clients {
		group.Go(func() error {
			for i := from + c; i < to; i += clients {
				if err := enqueue(i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// dbos5 is a workflow of five steps that do nothing.
func dbos5(ctx dbos.Context, n int) (int, error) {
	for range 5 {
		got, err := dbos.RunAsStep(ctx, func(context.Context) (int, error) { return n, nil })
		if err != nil {
			return 0, err
		}
		n = got
	}
	return n, nil
}

func (b *bench) dbos(ctx context.Context, conns int) (_ *dbosScene, err error) {
	s := &dbosScene{}
	if s.db, err = b.server.empty(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.db.close()
		}
	}()
	config, err := pgxpool.ParseConfig(s.db.dsn(""))
	if err != nil {
		return nil, err
	}
	config.MaxConns = int32(conns)
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	s.db.closes = append(s.db.closes, pool.Close)
	s.ctx, err = dbos.NewContext(ctx, dbos.Config{
		AppName: "bench", SystemDBPool: pool, Logger: quiet(), ApplicationVersion: "bench", ExecutorID: "bench",
	})
	if err != nil {
		return nil, fmt.Errorf("start DBOS: %w", err)
	}
	dbos.RegisterWorkflow(s.ctx, dbos5)
	dbos.RegisterWorkflow(s.ctx, s.queued)
	if err := dbos.Launch(s.ctx); err != nil {
		return nil, fmt.Errorf("launch DBOS: %w", err)
	}
	s.db.closes = append(s.db.closes, func() { _ = dbos.Shutdown(s.ctx, 5*time.Second) })
	s.queue, err = dbos.RegisterQueue(s.ctx, "bench", dbos.WithQueueBasePollingInterval(10*time.Millisecond))
	if err != nil {
		return nil, fmt.Errorf("register DBOS queue: %w", err)
	}
	return s, nil
}

func (s *dbosScene) close() { s.db.close() }

// dbosSteps measures durable steps per second with inFlight concurrent five-step workflows.
func (b *bench) dbosSteps(ctx context.Context, conns, inFlight int) (sample, error) {
	s, err := b.dbos(ctx, conns)
	if err != nil {
		return sample{}, err
	}
	defer s.close()
	return s.db.meteredLoop(ctx, inFlight, b.opts.load(), func(_ context.Context, i int) (int, error) {
		handle, err := dbos.RunWorkflow(s.ctx, dbos5, i)
		if err != nil {
			return 0, err
		}
		_, err = handle.GetResult()
		return 5, err
	})
}

const dbosBaseline = "DBOS steps, best of three settings"

// dbosSides are the two settings that did best in a search, and Leasehold's own number of
// clients. The winner depends on the machine, so each run tries all three.
func (b *bench) dbosSides() []side {
	settings := []struct{ clients, conns int }{{100, 20}, {32, 64}, {stepClients, 32}}
	if b.opts.short {
		settings[0].clients, settings[0].conns = 8, 4
		settings = settings[:1]
	}
	var sides []side
	for _, s := range settings {
		sides = append(sides, side{
			fmt.Sprintf("DBOS, %d workflows, pool %d", s.clients, s.conns),
			func(ctx context.Context) (sample, error) { return b.dbosSteps(ctx, s.conns, s.clients) },
		})
	}
	return sides
}

// recordAgainstDBOS records our rate against that of the fastest of dbosSides. If one of
// them failed, the figure has no baseline.
func recordAgainstDBOS(r *recorder, name string, ours medians, theirs []medians) {
	best := theirs[0]
	for _, m := range theirs {
		if len(m) == 0 || m.rate() > best.rate() {
			best = m
		}
	}
	r.ratio(name, ours.rate(), best.rate(), "wal_bytes", ours.extra("wal"), "commits_each", ours.extra("commits"),
		"dbos_wal_bytes", best.extra("wal"), "dbos_commits_each", best.extra("commits"))
}
