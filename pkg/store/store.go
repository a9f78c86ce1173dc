package store

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/internal/db/dbconn"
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
	// MaxConns limits the pool; 0 means 8. Renewals have two further connections, so they never
	// queue behind other work.
	MaxConns int32
	// AppName appears in pg_stat_activity.
	AppName string
	// Logger receives events that have no caller to return to, such as a lost notification or a commit that the standby has not
	// confirmed. Nil means slog.Default.
	Logger *slog.Logger
	// Flushed, if not nil, is called with the size of each batch of protected writes.
	Flushed func(writes int)
	// HintsHeard, if not nil, is called each time that Listen has tested whether a channel delivers
	// notifications.
	HintsHeard func(channel string, heard bool)
	// Tracer, if not nil, sees every query (tests pause a call there).
	Tracer pgx.QueryTracer
	// BeforeConnect, if not nil, may change a connection's settings, for
	// example to read a rotated password.
	BeforeConnect func(context.Context, *pgx.ConnConfig) error
}

// Store talks to one database with one role. It is safe for concurrent use.
type Store struct {
	pool          *pgxpool.Pool
	renewals      *pgxpool.Pool // one connection, for RenewLeases
	confirmations *pgxpool.Pool // one connection, for ConfirmLease
	writes        *batch.Batcher[*pendingWrite]
	releases      *batch.Batcher[*pendingRelease]
	notifier      *notifier
	listener      *listener
	channels      *channelStatus
	pingInterval  time.Duration // how often an idle listener is pinged
	lanes         *laneMarks
	lastServed    *lastServed
	marks         *queueMarks
	batches       *dbcall.Batches
	swept         sweepCursor
	incarnations  *incarnationGuard
	monitor       *dbconn.Monitor // of all connections
	storage       storageStatus
	storageProbe  recheck
	reconnect     recheck
	logger        *slog.Logger
	warm          sync.Once // opens the renewal connections at the first acquisition
	work          sync.WaitGroup

	creations *batch.Batcher[*creation]

	// senders is from SetSenders. It is a pointer because a func field would make Store incomparable, which would break the API.
	senders *func(ctx context.Context, tools []string) *string
}

// Open connects. It fails if the database cannot be reached now.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.MaxConns <= 0 {
		cfg.MaxConns = 8
	}
	s := &Store{logger: cfg.Logger, pingInterval: listenProbe, lanes: newLaneMarks(), lastServed: newLastServed(), incarnations: newIncarnationGuard()}
	s.marks = newQueueMarks()
	s.batches = dbcall.NewBatches(callTimeout)
	s.monitor = dbconn.NewMonitor(func(ctx context.Context) (*pgx.ConnConfig, error) { return s.currentSettings(ctx, cfg, cfg.AppName) })
	var err error
	if s.pool, err = s.openPool(ctx, cfg, cfg.MaxConns, cfg.AppName, nil); err != nil {
		return nil, err
	}
	// Renewals and confirmations have separate pools. A confirmation that waits for a locked row
	// must not occupy the connection that renews all other leases.
	if s.renewals, err = s.openPool(ctx, cfg, 1, cfg.AppName+" beats", prepareRenewals); err != nil {
		s.pool.Close()
		return nil, err
	}
	if s.confirmations, err = s.openPool(ctx, cfg, 1, cfg.AppName+" doubts", prepareRenewals); err != nil {
		s.renewals.Close()
		s.pool.Close()
		return nil, err
	}
	s.SetSenders(func(context.Context, []string) *string { return nil })
	s.writes = s.newWriteBatcher(cfg.Flushed)
	s.creations = s.newCreationBatcher(groupOverlap)
	s.releases = s.newReleaseBatcher()
	s.notifier = newNotifier(s)
	s.listener = new(listener)
	s.channels = newChannelStatus(cfg.HintsHeard)
	began := localNow()
	// Open succeeds while the gate is closed, so that an operator can investigate. Ping reports
	// readiness.
	if _, err := s.GateState(ctx); err != nil {
		s.Close()
		return nil, err
	}
	s.notifier.allowFor(localNow().Sub(began))
	return s, nil
}

const prepareRenewalsSQL = `SELECT FROM leasehold.renew_leases('{}', '{}', '{}', 1000, 0) AS batch,
  leasehold.renew_leases('{}', '{}', '{}', 1000, 1) AS alone`

// prepareRenewals runs empty renewals on a new connection, so that PostgreSQL caches the query plans of both the
// batched and the single renewal. It ignores database errors, such as a closed gate, because the first heartbeat will
// report them.
func prepareRenewals(ctx context.Context, conn *pgx.Conn) error {
	_, _ = conn.Exec(ctx, prepareRenewalsSQL)
	return ctx.Err()
}

// warmRenewalPools opens both renewal connections in the background, so that the first heartbeat does not
// spend its time budget on connecting and planning. Only workers call it.
func (s *Store) warmRenewalPools() {
	s.warm.Do(func() {
		for _, pool := range []*pgxpool.Pool{s.renewals, s.confirmations} {
			s.work.Go(func() {
				ctx, stop := context.WithTimeout(context.Background(), callTimeout)
				defer stop()
				if conn, err := dbconn.Acquire(ctx, pool); err == nil { // the heartbeats report a failure
					conn.Release()
				}
			})
		}
	})
}

// Close waits for the pending writes and closes all connections.
func (s *Store) Close() {
	s.writes.Close()
	s.creations.Close()
	s.releases.Close()
	s.notifier.close()
	s.work.Wait()
	s.renewals.Close()
	s.confirmations.Close()
	s.pool.Close()
}

// Pooled is a [Store], or a wrapper that embeds one. The roles need its pool for the statements that are not methods of Store.
type Pooled interface {
	Pool() *pgxpool.Pool
}

// Pool returns the pool. Your own code may read its statistics, but must not use it for queries.
func (s *Store) Pool() *pgxpool.Pool { return s.pool }

// SetSenders sets the function that describes how this process calls the given tools. Each claim sends that description
// to the database. The processes of package runner call SetSenders before their first claim. Other programs do not need
// it, and the description's format is internal.
func (s *Store) SetSenders(describe func(ctx context.Context, tools []string) *string) {
	s.senders = &describe
}

const pingSQL = `SELECT leasehold.gate_state()`

// Ping returns nil if the database responds and its gate allows writes. If the gate is closed, the
// error wraps ErrGateClosed.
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

// GateState returns the state of the database gate: open, no_dispatch or closed.
func (s *Store) GateState(ctx context.Context) (string, error) {
	var state string
	if err := dbconn.With(ctx, s.pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, pingSQL).Scan(&state) }); err != nil {
		return "", fmt.Errorf("read gate state: %w", err)
	}
	return state, nil
}
