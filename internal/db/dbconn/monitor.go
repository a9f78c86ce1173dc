package dbconn

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// stallAfter is how long a connection waits for a quiet server before a probe starts.
	stallAfter = time.Second
	// probePause is the wait after a probe that reached a server. Without it, a long statement would cause a constant stream of
	// probe connections.
	probePause = 2 * time.Second
	// identifyTimeout bounds the first query of a connection, which a busy pooler may queue.
	identifyTimeout = 10 * time.Second
)

// Monitor closes the connections to a silent primary once another primary has replaced it.
//
// A timeout cannot tell a silent server from a slow statement or a wait for a standby, and a proxy
// answers TCP keepalives for a dead server. So while a connection waits and its server sends
// nothing, the monitor opens a probe connection. It closes nothing unless a new connection reaches
// a different primary. A call on a closed connection fails like any other whose reply was lost.
//
// A Monitor is for a database with one primary. It is safe for concurrent use, and has a goroutine
// only while it has connections.
type Monitor struct {
	settings func(context.Context) (*pgx.ConnConfig, error)

	mu        sync.Mutex // guards the fields below
	links     map[*link]struct{}
	stop      context.CancelFunc // ends run; nil while there are no links
	preferred endpoint           // of the last connection to a primary
}

// NewMonitor returns a Monitor. settings returns a new configuration for each probe.
func NewMonitor(settings func(context.Context) (*pgx.ConnConfig, error)) *Monitor {
	return &Monitor{settings: settings, links: map[*link]struct{}{}}
}

// MonitorFor returns a Monitor whose probes use config as it is now.
func MonitorFor(config *pgx.ConnConfig) *Monitor {
	saved := config.Copy()
	return NewMonitor(func(context.Context) (*pgx.ConnConfig, error) { return saved.Copy(), nil })
}

// Watch changes config so that the next connection made from it is monitored. Call it after all
// other changes, on a separate copy for each connection.
func (m *Monitor) Watch(config *pgx.ConnConfig) {
	l := newLink(config)
	// Try the last known primary first, but only with target_session_attrs, which sets ValidateConnect. Without it, pgx takes
	// the first host that responds, so another order could select a server that the user did not intend.
	if config.ValidateConnect != nil {
		m.mu.Lock()
		preferred := m.preferred
		m.mu.Unlock()
		preferred.moveFirst(config)
	}
	next := config.AfterConnect
	var once sync.Once // pgx.Conn.Config copies this hook for further connections
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		once.Do(func() { err = m.identify(ctx, conn, l) })
		if err != nil || next == nil {
			return err
		}
		return next(ctx, conn)
	}
}

// ResetHostOrder makes the next connection try the hosts in the order of the connection string.
// Call it after refusing a server, which would otherwise stay first.
func (m *Monitor) ResetHostOrder() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.preferred = endpoint{}
}

// linkKey holds a connection's link in its custom data.
const linkKey = "leasehold.link"

// ExpectSilence declares that conn waits for notifications, so that its waits start no probe.
func ExpectSilence(conn *pgx.Conn) {
	if l, ok := conn.PgConn().CustomData()[linkKey].(*link); ok {
		l.listening.Store(true)
	}
}

const identifySQL = `SELECT extract(epoch FROM pg_catalog.pg_postmaster_start_time()) WHERE NOT pg_catalog.pg_is_in_recovery()`

// identify adds a new connection to the monitor if its server is a primary.
func (m *Monitor) identify(ctx context.Context, conn *pgconn.PgConn, l *link) error {
	ctx, stop := context.WithTimeout(ctx, identifyTimeout)
	defer stop()
	results, err := conn.Exec(ctx, identifySQL).ReadAll()
	if _, refused := errors.AsType[*pgconn.PgError](err); refused && !conn.IsClosed() {
		return nil // the preflight check reports a missing privilege
	}
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 {
		return err
	}
	l.server = string(results[0].Rows[0][0])
	conn.CustomData()[linkKey] = l

	m.mu.Lock()
	defer m.mu.Unlock()
	m.preferred = l.established(func() { m.remove(l) })
	m.links[l] = struct{}{}
	responsive := m.responsive()
	for other := range m.links {
		if other.server != l.server && !responsive[other.server] {
			other.abort()
		}
	}
	if m.stop == nil {
		running, stop := context.WithCancel(context.WithoutCancel(ctx))
		m.stop = stop
		go m.run(running)
	}
	return nil
}

func (m *Monitor) remove(l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.links, l)
	if len(m.links) == 0 && m.stop != nil {
		m.stop()
		m.stop = nil
	}
}

// responsive returns the servers that have recently sent data. The caller holds m.mu.
func (m *Monitor) responsive() map[string]bool {
	servers := map[string]bool{}
	for l := range m.links {
		if l.quietFor() < stallAfter {
			servers[l.server] = true
		}
	}
	return servers
}

// stalled reports whether a connection waits for a server that is quiet on all connections.
func (m *Monitor) stalled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	responsive := m.responsive()
	for l := range m.links {
		if !responsive[l.server] && l.waitingFor() >= stallAfter {
			return true
		}
	}
	return false
}

func (m *Monitor) run(ctx context.Context) {
	const interval = stallAfter / 4
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		switch {
		case !m.stalled():
			timer.Reset(interval)
		case m.probe(ctx):
			timer.Reset(probePause)
		default:
			timer.Reset(stallAfter)
		}
	}
}

// probe opens and closes a connection, so that identify sees the current primary. It reports
// whether it reached a server.
func (m *Monitor) probe(ctx context.Context) bool {
	config, err := m.settings(ctx)
	if err != nil {
		return false
	}
	config.RuntimeParams["application_name"] = "leasehold probe"
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = identifyTimeout
	}
	m.Watch(config)
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil {
		return false
	}
	_ = conn.Close(ctx)
	return true
}
