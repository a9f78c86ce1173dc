//go:build ci

package sqltool_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// servers are a primary and its standby. A synchronous commit blocks, because the named synchronous
// standby does not exist.
type servers struct {
	primary *pgtest.DB
	standby *localpg.Cluster
	trials  int
}

func newServers(t *testing.T) *servers {
	t.Helper()
	settings := pgtest.Replicated()
	settings["synchronous_standby_names"], settings["synchronous_commit"] = "nobody", "local"
	primary := pgtest.NewPrivate(t, settings)
	return &servers{primary: primary, standby: primary.Standby(t)}
}

// remote is a database behind a fault-injecting proxy. It implements toolstest.Remote, with rows as
// effects.
type remote struct {
	t       testing.TB
	dsn     string // through the proxy
	behind  *pgx.Conn
	standby *pgx.Conn
	targets [2]string // host and port of primary and standby

	mu       sync.Mutex // guards all below, and both connections
	order    *toolstest.Order
	now, due time.Duration // due is when a held commit completes, or 0
	lagging  time.Duration // until then, new connections go to the standby
}

// act defines the effect. The sequence counts attempts, including those that rolled back. The knob
// table controls how long the commit takes.
const act = `CREATE SEQUENCE arrivals;
CREATE TABLE effects (operation_id text);
CREATE TABLE knob (level text); INSERT INTO knob VALUES ('local');
CREATE FUNCTION act(id text) RETURNS jsonb LANGUAGE plpgsql AS $$ BEGIN
  PERFORM nextval('arrivals'), set_config('synchronous_commit', level, true) FROM knob;
  INSERT INTO effects VALUES (id);
  RETURN jsonb_build_object('id', id);
END $$`

func (s *servers) remote(t testing.TB) *remote {
	t.Helper()
	s.trials++
	name := fmt.Sprintf("kit_%d", s.trials)
	connect := func(dsn string) *pgx.Conn {
		c, err := pgx.Connect(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c
	}
	if _, err := connect(s.primary.DSN("")).Exec(t.Context(), `CREATE DATABASE `+name); err != nil {
		t.Fatal(err)
	}
	dsn := s.primary.Cluster.DSN(name, localpg.Superuser)
	r := &remote{t: t, behind: connect(dsn)}
	for _, sql := range []string{sqltool.DDL, act} {
		if _, err := r.behind.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	r.standby = connect(s.standby.DSN("postgres", localpg.Superuser))
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	far, err := url.Parse(s.standby.DSN(name, localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	r.targets = [2]string{u.Host, far.Host}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	u.Host = l.Addr().String()
	r.dsn = u.String()
	var all sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	all.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = client.Close() })
			all.Go(func() { r.serve(client) })
		}
	})
	return r
}

// Arm implements toolstest.Remote.
func (r *remote) Arm(o toolstest.Order) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch o.Fault {
	case toolstest.DropAfterCommit, toolstest.CloseBeforeReading, toolstest.TruncatedAnswer:
	case toolstest.InvalidRequest:
		r.exec(r.behind, `ALTER TABLE effects ADD CHECK (operation_id::numeric > 0)`)
		return true
	case toolstest.LargeResult:
		r.exec(r.behind, `ALTER FUNCTION act RENAME TO small;
			CREATE FUNCTION act(id text) RETURNS jsonb RETURN small(id) || jsonb_build_object('data', repeat('x', 1 << 20))`)
		return true
	case toolstest.SlowCommit:
		r.exec(r.behind, `UPDATE knob SET level = 'on'`)
	case toolstest.LaggingQuery:
		at := r.text(r.behind, `SELECT pg_current_wal_insert_lsn()::text`)
		r.until("the standby has the database", func() bool {
			return r.text(r.standby, `SELECT (pg_last_wal_replay_lsn() >= '`+at+`')::text`) == "true"
		})
		r.exec(r.standby, `SELECT pg_wal_replay_pause()`)
	default:
		return false
	}
	r.order = &o
	return true
}

// Excuse implements toolstest.Excuser.
func (r *remote) Excuse(f toolstest.Fault) string {
	return map[toolstest.Fault]string{
		toolstest.CachedError:     "an error takes its effect back, and none is stored",
		toolstest.InProgress:      "a statement has ended when it is answered",
		toolstest.Redirect:        "a database does not redirect",
		toolstest.ThrottleSeconds: "a database names no delay",
		toolstest.ThrottleDate:    "a database names no delay",
	}[f]
}

// Advance implements toolstest.Remote.
func (r *remote) Advance(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now += d
	if r.due > 0 && r.due <= r.now {
		r.due = 0
		r.exec(r.behind, `SELECT pg_cancel_backend(pid) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'SyncRep'`)
		r.until("the commit has come about", func() bool {
			return r.text(r.behind, `SELECT count(*)::text FROM effects`) == "1"
		})
	}
	if r.lagging > 0 && r.lagging <= r.now {
		r.lagging = 0
		r.exec(r.standby, `SELECT pg_wal_replay_resume()`)
	}
}

// Arrivals implements toolstest.Remote.
func (r *remote) Arrivals(protocol.OperationID) (n int) {
	return r.number(`SELECT CASE WHEN is_called THEN last_value ELSE 0 END FROM arrivals`)
}

// Effects implements toolstest.Remote.
func (r *remote) Effects(id protocol.OperationID) int {
	return r.number(`SELECT count(*) FROM effects WHERE operation_id = $1`, string(id))
}

const cancelRequest = 80877102

// serve proxies one connection.
func (r *remote) serve(client net.Conn) {
	defer client.Close()
	head := make([]byte, 8)
	if _, err := io.ReadFull(client, head); err != nil || binary.BigEndian.Uint32(head[4:]) == cancelRequest {
		return // drop cancel requests
	}
	server, err := net.Dial("tcp", r.target())
	if err != nil {
		return
	}
	defer server.Close()
	if _, err := server.Write(head); err != nil {
		return
	}
	answers := make(chan int, 1) // how many bytes of the next response to forward
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer client.Close()
		buffer := make([]byte, 64<<10)
		for {
			n, err := server.Read(buffer)
			select {
			case cut := <-answers:
				_, _ = client.Write(buffer[:min(n, cut)])
				return
			default:
			}
			if _, werr := client.Write(buffer[:n]); err != nil || werr != nil {
				return
			}
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := client.Read(buffer)
		o, struck := r.strike(buffer[:n])
		if struck && o.Fault == toolstest.CloseBeforeReading {
			break
		}
		if struck && o.Fault != toolstest.SlowCommit {
			answers <- map[toolstest.Fault]int{toolstest.TruncatedAnswer: 5}[o.Fault]
		}
		if _, werr := server.Write(buffer[:n]); err != nil || werr != nil {
			break
		}
		if struck && o.Fault == toolstest.SlowCommit {
			r.hold(o)
		}
	}
	_ = server.Close()
	<-done
}

func (r *remote) target() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lagging > 0 {
		return r.targets[1]
	}
	return r.targets[0]
}

// strike applies the armed fault to a packet from the client.
func (r *remote) strike(said []byte) (toolstest.Order, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.order == nil {
		return toolstest.Order{}, false
	}
	o, word := *r.order, "commit\x00"
	if o.Fault == toolstest.CloseBeforeReading {
		word = "BEGIN ISOLATION"
	}
	if !bytes.Contains(said, []byte(word)) {
		return o, false
	}
	r.order = nil
	if o.Fault == toolstest.LaggingQuery {
		r.lagging = r.now + o.For + 3*time.Second // longer than any declared settle time
	}
	return o, true
}

// hold makes the caller give up while its commit waits.
func (r *remote) hold(o toolstest.Order) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.until("the commit waits", func() bool {
		return r.text(r.behind, `SELECT count(*)::text FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'SyncRep'`) == "1"
	})
	r.exec(r.behind, `UPDATE knob SET level = 'local'`)
	r.due = r.now + o.For
	o.Struck()
}

func (r *remote) number(sql string, args ...any) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.behind.QueryRow(context.WithoutCancel(r.t.Context()), sql, args...).Scan(&n); err != nil {
		r.t.Errorf("%s: %v", sql, err)
	}
	return n
}

func (r *remote) text(c *pgx.Conn, sql string) (s string) {
	if err := c.QueryRow(context.WithoutCancel(r.t.Context()), sql).Scan(&s); err != nil {
		r.t.Errorf("%s: %v", sql, err)
	}
	return strings.TrimSpace(s)
}

func (r *remote) exec(c *pgx.Conn, sql string) {
	if _, err := c.Exec(context.WithoutCancel(r.t.Context()), sql); err != nil {
		r.t.Errorf("%s: %v", sql, err)
	}
}

// until is like the function until, but safe to call outside the test's goroutine.
func (r *remote) until(what string, met func() bool) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for end := time.After(limit); !met(); {
		select {
		case <-tick.C:
		case <-end:
			r.t.Errorf("never: %s", what)
			return
		}
	}
}
