package main

import (
	"context"
	"fmt"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5/pgxpool"
)

// dbosScene is DBOS in a database of its own.
type dbosScene struct {
	db  *database
	ctx dbos.Context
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
	if err := dbos.Launch(s.ctx); err != nil {
		return nil, fmt.Errorf("launch DBOS: %w", err)
	}
	s.db.closes = append(s.db.closes, func() { _ = dbos.Shutdown(s.ctx, 5*time.Second) })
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
			fmt.Sprintf("DBOS, %d clients, pool %d", s.clients, s.conns),
			func(ctx context.Context) (sample, error) { return b.dbosSteps(ctx, s.conns, s.clients) },
		})
	}
	return sides
}
