package sqltool_test

import (
	"bytes"
	"io"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

// shortTimeout is for a test that waits until a call has timed out at its COMMIT. On a busy machine,
// the call must still have time to connect and run its statements first.
const shortTimeout = 3 * time.Second

func withShortTimeout(c *sqltool.Config) { c.Timeout = shortTimeout }

// wire is a proxy between the tool and its database. It passes each packet that contains a COMMIT
// to commit.
func wire(t *testing.T, dsn string, commit func(client, server net.Conn, said []byte)) string {
	t.Helper()
	return wireFor(t, dsn, "commit\x00", commit)
}

func wireFor(t *testing.T, dsn, word string, commit func(client, server net.Conn, said []byte)) string {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	target := u.Host
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	all.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				_ = client.Close()
				return
			}
			all.Go(func() { _, _ = io.Copy(client, server); _ = client.Close() })
			all.Go(func() {
				defer server.Close()
				defer client.Close()
				buffer := make([]byte, 64<<10)
				for {
					n, err := client.Read(buffer)
					if bytes.Contains(buffer[:n], []byte(word)) {
						commit(client, server, buffer[:n])
						return
					}
					if _, werr := server.Write(buffer[:n]); err != nil || werr != nil {
						return
					}
				}
			})
		}
	})
	u.Host = l.Addr().String()
	return u.String()
}

func TestLostCommitResponseIsUnknownUntilQueried(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		commit  func(client, server net.Conn, said []byte)
		effects int64
		asked   tools.Kind
	}{
		{"it arrived", func(client, server net.Conn, said []byte) {
			_ = client.Close()
			_, _ = server.Write(said)
		}, 1, tools.Succeeded},
		{"it did not arrive", func(_, server net.Conn, _ []byte) { _ = server.Close() }, 0, tools.Absent},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t)
			made := toolAt(t, wire(t, db.dsn, tt.commit), debit, nil)
			mustBe(t, made.Call(t.Context(), request(one)), tools.Unknown)
			direct := db.tool(t, debit, nil)
			until(t, "the effect is what was expected", func() bool { return db.number(t, debits) == tt.effects })
			mustBe(t, direct.Query(t.Context(), request(one)), tt.asked)
			mustBe(t, direct.Call(t.Context(), request(one)), tools.Succeeded)
			if n := db.number(t, debits); n != 1 {
				t.Errorf("%d effects", n)
			}
		})
	}
}

// A COMMIT that waits for a synchronous standby ignores all timeouts, and its rows are not visible
// yet. A query must not report the effect as absent just before it appears. An open transaction
// simulates this, because it looks the same to other sessions.
func TestQueryDoesNotReportAbsentDuringCommit(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	made := db.tool(t, debit, func(c *sqltool.Config) { c.Timeout = 500 * time.Millisecond })
	req := request(one)
	db.do(t, `BEGIN`)
	if _, err := db.Exec(t.Context(), `INSERT INTO leasehold_effects (operation_id, run_id, step_id, tool, digest, result)
		VALUES ($1, $2, $3, $4, $5, '{"id":"a"}')`, string(req.OperationID), req.RunID.String(), string(req.StepID), req.Tool, req.Digest); err != nil {
		t.Fatal(err)
	}
	mustBe(t, made.Query(t.Context(), req), tools.Unknown)
	db.do(t, `COMMIT`)
	made = db.tool(t, debit, nil) // reading an existing record needs no short timeout
	mustBe(t, made.Query(t.Context(), req), tools.Succeeded)
	other := req
	other.OperationID = "acme/0197f5d2-7d8e-4a43-9d2b-1f2c3d4e5f60/charge/2"
	mustBe(t, made.Query(t.Context(), other), tools.Absent)
	if n := db.number(t, records); n != 1 {
		t.Errorf("a query left %d records", n)
	}
}

// The packet comes from a sender that was frozen in its transaction, at some point before its
// COMMIT was sent.
func TestLateCommitHasNoEffect(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for _, tt := range []struct {
		name, statement, word string
		want                  tools.Kind
	}{
		{"its COMMIT", debit, "commit\x00", tools.Unknown},
		{"its first statement", debit, "INSERT INTO leasehold_effects", tools.NotExecuted},
		{"its COMMIT after an effect that wants all the time", `WITH s AS (SELECT set_config('idle_in_transaction_session_timeout', '0', true) AS v)
			UPDATE accounts SET balance = balance - 1 FROM s WHERE v = '0' RETURNING jsonb_build_object('id', id)`, "commit\x00", tools.Unknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t)
			ended, late := make(chan struct{}), make(chan struct{})
			dsn := wireFor(t, db.dsn, tt.word, func(_, server net.Conn, said []byte) {
				<-ended
				_, _ = server.Write(said)
				close(late)
			})
			arrive := sync.OnceFunc(func() { close(ended) })
			t.Cleanup(arrive) // must run before the proxy's cleanup, which waits for the blocked goroutine
			made := toolAt(t, dsn, tt.statement, withShortTimeout)
			mustBe(t, made.Call(t.Context(), request(one)), tt.want)
			until(t, "the server has ended the transaction", func() bool {
				return db.number(t, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
					AND application_name = 'leasehold test.tool' AND xact_start IS NOT NULL`) == 0
			})
			arrive()
			select {
			case <-late:
			case <-time.After(limit):
				t.Fatal("never: the packet has arrived")
			}
			direct := db.tool(t, debit, nil)
			mustBe(t, direct.Query(t.Context(), request(one)), tools.Absent)
		})
	}
}
