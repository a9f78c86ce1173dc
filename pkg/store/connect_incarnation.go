package store

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// incarnationGuard remembers the highest database incarnation that this process has seen. A server with a lower
// incarnation is an old primary that was not fenced. It would accept writes, and they would be lost. The guard is safe
// for concurrent use.
type incarnationGuard struct {
	mu      sync.Mutex // guards the fields below
	highest protocol.Incarnation
	// invalid is closed and replaced when the existing connections must no longer be used.
	invalid chan struct{}
}

func newIncarnationGuard() *incarnationGuard { return &incarnationGuard{invalid: make(chan struct{})} }

func (g *incarnationGuard) observe(i protocol.Incarnation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if i > g.highest {
		g.highest = i
	}
}

func (g *incarnationGuard) highestSeen() protocol.Incarnation {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.highest
}

func (g *incarnationGuard) invalidated() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.invalid
}

func (g *incarnationGuard) invalidate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.invalid)
	g.invalid = make(chan struct{})
}

// incarnationKey holds a connection's incarnation in its custom data.
const incarnationKey = "leasehold.incarnation"

const incarnationSQL = `SELECT leasehold.database_incarnation()`

// admit refuses a new connection to an earlier incarnation of the database.
func (g *incarnationGuard) admit(ctx context.Context, conn *pgx.Conn) error {
	var found *int64
	err := conn.QueryRow(ctx, incarnationSQL).Scan(&found)
	var pg *pgconn.PgError
	switch {
	case errors.As(err, &pg) || (err == nil && found == nil):
		// The schema is not migrated, or the role lacks the privilege. The caller's own statement
		// will report that.
		return nil
	case err != nil:
		return err
	}
	i := protocol.Incarnation(*found)
	g.observe(i)
	conn.PgConn().CustomData()[incarnationKey] = i
	if floor := g.highestSeen(); i < floor {
		return fmt.Errorf("%w: this database is an old primary: its incarnation is %d, but %d has been seen",
			errGate, i, floor)
	}
	return nil
}

// usable reports whether a pooled connection may be used. It costs no round trip.
func (g *incarnationGuard) usable(_ context.Context, conn *pgx.Conn) (bool, error) {
	data := conn.PgConn().CustomData()
	i, known := data[incarnationKey].(protocol.Incarnation)
	return data[dbcall.TaintKey] == nil && (!known || i >= g.highestSeen()), nil
}

// RefuseBelow makes the store refuse databases whose incarnation is below i, which the witness has
// seen.
func (s *Store) RefuseBelow(i protocol.Incarnation) { s.incarnations.observe(i) }

// onServerError receives every error from a server, and reports whether the connection stays usable. After a read-only
// error (25006), any connection may lead to a demoted primary. Pings would not detect that, because such a server still
// answers them. So onServerError then closes all connections. Busy ones are closed when they are released.
func (s *Store) onServerError(_ *pgconn.PgConn, err *pgconn.PgError) bool {
	if isStorageFailure(err) {
		s.storage.record(err)
	}
	if err.Code != "25006" {
		return err.SeverityUnlocalized != "FATAL"
	}
	s.resetPools()
	s.incarnations.invalidate()
	return false
}

func (s *Store) resetPools() {
	for _, pool := range []*pgxpool.Pool{s.pool, s.renewals, s.confirmations} {
		if pool != nil { // while the store is being opened
			pool.Reset()
		}
	}
}

func (s *Store) installGuards(pc *pgxpool.Config, afterConnect func(context.Context, *pgx.Conn) error) {
	pc.PrepareConn = s.incarnations.usable
	pc.ConnConfig.OnPgError = s.onServerError
	pc.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		if err := checkExecMode(ctx, conn); err != nil {
			return err
		}
		if err := setIsolation(ctx, conn); err != nil {
			return err
		}
		if err := s.incarnations.admit(ctx, conn); err != nil {
			s.monitor.ResetHostOrder()
			return err
		}
		if afterConnect == nil {
			return nil
		}
		return afterConnect(ctx, conn)
	}
}
