package store

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/dbconn"
	"github.com/leasehold/leasehold/pkg/internal/batch"
)

// Config says how to reach the database.
type Config struct {
	// DSN names one login role, a member of exactly one of Leasehold's group
	// roles.
	DSN string
	// ReloadDSN, if not nil, returns the DSN for each new connection. The files that a DSN
	// names, such as sslrootcert, are read for each connection in any case.
	ReloadDSN func() (string, error)
	// MaxConns bounds the pool; 0 means 8. Renewals have two connections of
	// their own beside it, so that they never queue behind other work.
	MaxConns int32
	// AppName appears in pg_stat_activity.
	AppName string
	// Logger gets what no caller can be told: a lost hint, a tainted
	// connection. Nil means slog.Default.
	Logger *slog.Logger
	// Flushed, if not nil, is told how many protected writes each shared call makes.
	Flushed func(writes int)
	// HintsHeard, if not nil, is told whether a channel that is listened to carries
	// anything, whenever that has been tried out.
	HintsHeard func(channel string, heard bool)
	// Tracer, if not nil, sees every query (tests pause a call there).
	Tracer pgx.QueryTracer
	// BeforeConnect, if not nil, may change a connection's settings, for
	// example to read a rotated password.
	BeforeConnect func(context.Context, *pgx.ConnConfig) error
}

// Store talks to one database with one role. It is safe for concurrent use.
type Store struct {
	pool   *pgxpool.Pool
	beats  *pgxpool.Pool // one connection, for renewals
	doubts *pgxpool.Pool // one connection, for what a renewal left open
	writes *batch.Batcher[*pendingWrite]
	hints  *notifier
	heard  *hearing
	probe  time.Duration // how often a silent listener is asked whether it lives
	marks  *laneMarks
	swept  sweptTo
	life   *life
	logger *slog.Logger
	warm   sync.Once // opens the beat connections with the first acquisition
	work   sync.WaitGroup

	creations *batch.Batcher[*creation]
	flushed   func(writes int) // Config.Flushed
}

// Open connects. It fails if the database cannot be reached now.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.MaxConns <= 0 {
		cfg.MaxConns = 8
	}
	s := &Store{logger: cfg.Logger, flushed: cfg.Flushed, probe: listenProbe, marks: newLaneMarks(), life: newLife()}
	var err error
	if s.pool, err = s.openPool(ctx, cfg, cfg.MaxConns, cfg.AppName, nil); err != nil {
		return nil, err
	}
	// One renews, the other confirms when the first is silent. They are two pools:
	// confirmations that wait for locked rows must not take the connection by
	// which all other leases are renewed.
	if s.beats, err = s.openPool(ctx, cfg, 1, cfg.AppName+" beats", planBeat); err != nil {
		s.pool.Close()
		return nil, err
	}
	if s.doubts, err = s.openPool(ctx, cfg, 1, cfg.AppName+" doubts", planBeat); err != nil {
		s.beats.Close()
		s.pool.Close()
		return nil, err
	}
	s.writes = s.newWriteBatcher()
	s.creations = s.newCreationBatcher(groupOverlap)
	s.hints = newNotifier(s)
	s.heard = newHearing(cfg.HintsHeard)
	// A closed gate is no reason to stay away: whoever looks into why it is closed
	// must get in. Readiness is Ping's.
	if _, err := s.GateState(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// -- name: WarmBeat
const warmBeatSQL = `SELECT FROM leasehold.renew_leases('{}', '{}', '{}', 1000, 0) AS batch,
  leasehold.renew_leases('{}', '{}', '{}', 1000, 1) AS alone`

// planBeat has a new renewal connection plan both ways of a renewal, in a batch and alone. A refusal here
// (a closed gate) is the first beat's to tell.
func planBeat(ctx context.Context, conn *pgx.Conn) error {
	_, _ = conn.Exec(ctx, warmBeatSQL)
	return ctx.Err()
}

// warmBeats opens both renewal connections and has them plan a renewal, so that
// the first beat does not pay for that inside its time budget. Only a worker
// ever gets here.
func (s *Store) warmBeats() {
	s.warm.Do(func() {
		for _, pool := range []*pgxpool.Pool{s.beats, s.doubts} {
			s.work.Go(func() {
				ctx, stop := context.WithTimeout(context.Background(), callTimeout)
				defer stop()
				if conn, err := dbconn.Acquire(ctx, pool); err == nil { // else the beats themselves will say so
					conn.Release()
				}
			})
		}
	})
}

// taintKey marks a connection whose last commit may not be replicated; it is not
// used again. Whoever takes it from the pool looks, not whoever gives it back: pgx
// does that in a goroutine of its own, so a lone writer would find the next
// connection each time, with another server process.
const taintKey = "leasehold.tainted"

// Close waits for the writes that were flushed and closes all connections.
func (s *Store) Close() {
	s.writes.Close()
	s.creations.Close()
	s.hints.close()
	s.work.Wait()
	s.beats.Close()
	s.doubts.Close()
	s.pool.Close()
}

// Pool is the pool's statistics for telemetry; it must not be used for
// queries.
func (s *Store) Pool() *pgxpool.Pool { return s.pool }

// -- name: Ping
const pingSQL = `SELECT leasehold.gate_state()`

// Ping reports whether the database answers and its gate is open for writes.
// A closed gate is ErrGateClosed.
func (s *Store) Ping(ctx context.Context) error {
	state, err := s.GateState(ctx)
	if err != nil {
		return err
	}
	if state == "closed" {
		return fmt.Errorf("ping database: %w", errGate)
	}
	return nil
}

// GateState is the state of the database gate: open, no_dispatch or closed.
func (s *Store) GateState(ctx context.Context) (string, error) {
	var state string
	if err := dbconn.With(ctx, s.pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, pingSQL).Scan(&state) }); err != nil {
		return "", fmt.Errorf("read gate state: %w", err)
	}
	return state, nil
}
