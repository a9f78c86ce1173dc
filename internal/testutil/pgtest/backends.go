package pgtest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// maxIdleBackends keeps the databases of all test binaries within the server's max_connections.
const maxIdleBackends = 32

// backendPool keeps the server processes of one database after their clients have left. A new process
// must load the catalogue, and compile and plan each function, which costs more than most tests do.
type backendPool struct {
	dsn string // of the superuser

	mu   sync.Mutex // guards the fields below
	idle []*backend // oldest first
	// cancelled has the processes that got a cancel request. It could hit their next client.
	cancelled []uint32
}

// login is what a client sends when it connects.
type login struct {
	parameters map[string]string
	password   string
}

type backend struct {
	*pgconn.PgConn

	login login
	// status has the parameters that the server reported at the start of the session.
	status map[string]string
	// admission is the result of admissionSQL at that time.
	admission string
}

// admissionSQL changes with the privileges and settings that PostgreSQL applies only at the start of a session.
const admissionSQL = `SELECT concat(d.xmin, ARRAY(
  SELECT s::text FROM pg_db_role_setting s WHERE s.setdatabase = d.oid OR s.setrole = quote_ident(session_user)::regrole ORDER BY 1))
FROM pg_database d WHERE d.datname = current_database()`

// resetSessionSQL is DISCARD ALL without DISCARD PLANS.
const resetSessionSQL = `CLOSE ALL; SET SESSION AUTHORIZATION DEFAULT; RESET ALL; DEALLOCATE ALL; UNLISTEN *;
SELECT pg_advisory_unlock_all(); DISCARD TEMP; DISCARD SEQUENCES`

// get returns an idle backend of the same login, or else a new one.
func (p *backendPool) get(ctx context.Context, l login) (*backend, error) {
	for b := p.takeIdle(l); b != nil; b = p.takeIdle(l) {
		if admission, err := queryText(ctx, b.PgConn, admissionSQL); err == nil && admission == b.admission {
			return b, nil
		}
		b.disconnect()
	}
	return p.connect(ctx, l)
}

func (p *backendPool) takeIdle(l login) *backend {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, b := range slices.Backward(p.idle) {
		if b.login.password == l.password && maps.Equal(b.login.parameters, l.parameters) && !slices.Contains(p.cancelled, b.PID()) {
			p.idle = slices.Delete(p.idle, i, i+1)
			return b
		}
	}
	return nil
}

func (p *backendPool) connect(ctx context.Context, l login) (*backend, error) {
	config, err := pgconn.ParseConfig(p.dsn)
	if err != nil {
		return nil, err
	}
	config.User, config.Password = l.parameters["user"], l.password
	config.Database, config.RuntimeParams = l.parameters["database"], l.parameters
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	b := &backend{PgConn: conn, login: l}
	if err := b.describe(ctx); err != nil {
		return nil, errors.Join(err, conn.Conn().Close())
	}
	return b, nil
}

// describe sets status and admission. Only a hijacked connection lists its parameters.
func (b *backend) describe(ctx context.Context) error {
	if err := b.SyncConn(ctx); err != nil {
		return err
	}
	parts, err := b.Hijack()
	if err != nil {
		return err
	}
	b.status = maps.Clone(parts.ParameterStatuses)
	if b.PgConn, err = pgconn.Construct(parts); err != nil {
		return err
	}
	b.admission, err = queryText(ctx, b.PgConn, admissionSQL)
	return err
}

// put keeps a backend that has answered all its client's messages, unless it is inside a transaction.
func (p *backendPool) put(ctx context.Context, b *backend) {
	if b.Exec(ctx, resetSessionSQL).Close() != nil || b.TxStatus() != 'I' || b.SyncConn(ctx) != nil {
		b.disconnect()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, b)
	if len(p.idle) > maxIdleBackends {
		p.idle[0].disconnect()
		p.idle = p.idle[1:]
	}
}

func (p *backendPool) noteCancel(pid uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancelled = append(p.cancelled, pid)
}

func (p *backendPool) idleProcesses() []uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	pids := []uint32{}
	for _, b := range p.idle {
		pids = append(pids, b.PID())
	}
	return pids
}

func (p *backendPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.idle {
		b.disconnect()
	}
	p.idle = nil
}

func (b *backend) disconnect() { _ = b.Conn().Close() }

// queryText runs a query that returns one value.
func queryText(ctx context.Context, conn *pgconn.PgConn, sql string) (string, error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return "", err
	}
	// A slow write makes pgconn read in the background, which a read deadline would leave with an error.
	return string(results[0].Rows[0][0]), conn.SyncConn(ctx)
}
