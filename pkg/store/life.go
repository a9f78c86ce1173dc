package store

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// life remembers the highest incarnation of the database that anybody has told
// this process of. A connection to a lower one leads to an old primary that nobody
// has fenced: it would take every write and lose it. Safe for concurrent use.
type life struct {
	mu      sync.Mutex // guards all below
	highest protocol.Incarnation
	// gone is closed, and made anew, when connections made so far must not be used
	// any more.
	gone chan struct{}
}

func newLife() *life { return &life{gone: make(chan struct{})} }

// saw notes an incarnation.
func (l *life) saw(i protocol.Incarnation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i > l.highest {
		l.highest = i
	}
}

func (l *life) floor() protocol.Incarnation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.highest
}

func (l *life) over() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gone
}

func (l *life) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.gone)
	l.gone = make(chan struct{})
}

// lifeKey holds a connection's incarnation.
const lifeKey = "leasehold.incarnation"

// -- name: Incarnation
const incarnationSQL = `SELECT leasehold.database_incarnation()`

// admit refuses a new connection to an earlier life of the database.
func (l *life) admit(ctx context.Context, conn *pgx.Conn) error {
	var found *int64
	err := conn.QueryRow(ctx, incarnationSQL).Scan(&found)
	var pg *pgconn.PgError
	switch {
	case errors.As(err, &pg) || (err == nil && found == nil):
		// A schema that has not been migrated, or no right to look: the caller's
		// own statement says what is wrong.
		return nil
	case err != nil:
		return err
	}
	i := protocol.Incarnation(*found)
	l.saw(i)
	conn.PgConn().CustomData()[lifeKey] = i
	if floor := l.floor(); i < floor {
		return fmt.Errorf("%w: this database is an old primary: its incarnation is %d, but %d has been seen",
			errGate, i, floor)
	}
	return nil
}

// usable reports whether a pooled connection may be used. It costs no round trip.
func (l *life) usable(_ context.Context, conn *pgx.Conn) (bool, error) {
	data := conn.PgConn().CustomData()
	i, known := data[lifeKey].(protocol.Incarnation)
	return data[taintKey] == nil && (!known || i >= l.floor()), nil
}

// RefuseBelow has the store use no database of an earlier incarnation: the witness
// has seen this one.
func (s *Store) RefuseBelow(i protocol.Incarnation) { s.life.saw(i) }

// refused is told of every error that a server sends, and says whether the
// connection is still good. A statement that is refused as read-only (25006) says
// of all connections that they may lead to a server which is no primary any more,
// and which would answer pings for days: every one is closed, those in use when
// they are given back.
func (s *Store) refused(_ *pgconn.PgConn, err *pgconn.PgError) bool {
	if err.Code != "25006" {
		return err.SeverityUnlocalized != "FATAL"
	}
	for _, pool := range []*pgxpool.Pool{s.pool, s.beats, s.doubts} {
		if pool != nil { // while the store is being opened
			pool.Reset()
		}
	}
	s.life.end()
	return false
}

func (s *Store) guard(pc *pgxpool.Config, then func(context.Context, *pgx.Conn) error) {
	pc.PrepareConn = s.life.usable
	pc.ConnConfig.OnPgError = s.refused
	pc.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		if err := fitExecMode(ctx, conn); err != nil {
			return err
		}
		if err := setIsolation(ctx, conn); err != nil {
			return err
		}
		if err := s.life.admit(ctx, conn); err != nil || then == nil {
			return err
		}
		return then(ctx, conn)
	}
}
