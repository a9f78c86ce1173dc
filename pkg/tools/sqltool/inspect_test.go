package sqltool_test

import (
	"context"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
)

// A statement that ends or reconfigures the transaction would separate the effect from its record.
func TestTransactionControlIsRejectedAtStartup(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	db := newDatabase(t)
	db.do(t, `CREATE PROCEDURE move() LANGUAGE plpgsql AS $$ BEGIN COMMIT; END $$`)
	const kind, several = "is not a SELECT, INSERT", "is not one statement"
	for _, tt := range []struct{ name, statement, says string }{
		{"COMMIT", `COMMIT`, kind},
		{"COMMIT in another spelling", "/* */ eNd -- it\n", kind},
		{"ROLLBACK", `ROLLBACK AND CHAIN`, kind},
		{"BEGIN", `BEGIN`, kind},
		{"SET", `SET LOCAL synchronous_commit = off`, kind},
		{"RESET", `RESET ALL`, kind},
		{"SAVEPOINT", `SAVEPOINT a`, kind},
		{"PREPARE TRANSACTION", `PREPARE TRANSACTION 'x'`, kind},
		{"DISCARD", `DISCARD ALL`, kind},
		{"a procedure, which may commit", `CALL move()`, kind},
		{"DO", `DO 'BEGIN COMMIT; END'`, kind},
		{"EXPLAIN", `EXPLAIN SELECT 1`, "json or jsonb"},
		{"ANALYZE, which EXPLAIN has too", `ANALYZE`, kind},
		{"its options", `ANALYZE (VERBOSE) accounts`, kind},
		{"a commit behind the effect", `UPDATE accounts SET balance = 0; COMMIT`, several},
		{"a commit behind nothing", `; COMMIT`, kind},
		{"two effects", `UPDATE accounts SET balance = 0; UPDATE accounts SET balance = 1`, several},
		{"one of no table, and a commit", `UPDATE nowhere SET a = 0; COMMIT`, several},
		{"no SQL", `UPDATE accounts BALANCE`, several},
		{"a result that is not JSON", `UPDATE accounts SET balance = 0 RETURNING id`, "json or jsonb"},
		{"two columns", `SELECT '{}'::jsonb, '{}'::jsonb`, "json or jsonb"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := tryToolAt(t, db.dsn, tt.statement, nil)
			if err == nil || !strings.HasPrefix(err.Error(), "statement: ") || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("error %v, want one about the statement that says %q", err, tt.says)
			}
		})
	}
}

func TestRowStatementsAreAccepted(t *testing.T) {
	t.Parallel()
	for name, statement := range map[string]string{
		"SELECT":         `SELECT '{"id":"a"}'::jsonb`,
		"in parentheses": `(SELECT '{"id":"a"}'::jsonb)`,
		"INSERT":         `INSERT INTO accounts VALUES (@operation_id, 1) RETURNING jsonb_build_object('id', 'a')`,
		"UPDATE":         "-- the debit\n" + debit + ";",
		"DELETE":         `DELETE FROM accounts RETURNING jsonb_build_object('id', id)`,
		"MERGE": `MERGE INTO accounts a USING (SELECT @request::jsonb AS r) x ON a.id = x.r->>'account'
			WHEN MATCHED THEN UPDATE SET balance = balance - 1`,
		"VALUES": `VALUES ('{"id":"a"}'::json)`,
		"WITH":   `WITH d AS (DELETE FROM accounts RETURNING id) SELECT jsonb_agg(id) FROM d`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t)
			mustBe(t, db.tool(t, statement, nil).Call(t.Context(), request(one)), tools.Succeeded)
		})
	}
}

// A missing table can be created later.
func TestMissingTableDoesNotPreventStartup(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	made := db.tool(t, `INSERT INTO tomorrow VALUES (1)`, nil)
	mustBe(t, made.Call(t.Context(), request(one)), tools.NotExecuted)
	db.do(t, `CREATE TABLE tomorrow (n integer)`)
	mustBe(t, made.Call(t.Context(), request(one)), tools.Succeeded)
}

func TestStatementIsValidatedOnFirstConnectionAfterOutage(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	u, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	server := u.Host
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	u.Host = l.Addr().String()
	var up atomic.Bool
	forward(t, l, server, &up)
	bad, good := toolAt(t, u.String(), `COMMIT`, nil), toolAt(t, u.String(), debit, nil)
	mustBe(t, good.Call(t.Context(), request(one)), tools.NotSent)
	up.Store(true)
	o := bad.Call(t.Context(), request(one))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "is not a SELECT") {
		t.Errorf("detail %q", o.Detail)
	}
	mustBe(t, bad.Query(t.Context(), request(one)), tools.Unknown)
	if n := db.number(t, records); n != 0 {
		t.Errorf("%d records", n)
	}
	mustBe(t, good.Call(t.Context(), request(one)), tools.Succeeded)
}

// forward carries bytes from l to an address until the test ends. While up is false it hangs up.
func forward(t *testing.T, l net.Listener, to string, up *atomic.Bool) {
	t.Helper()
	var all sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	all.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if !up.Load() {
				_ = client.Close()
				continue
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				_ = client.Close()
				return
			}
			context.AfterFunc(t.Context(), func() { _, _ = client.Close(), server.Close() })
			all.Go(func() { _, _ = io.Copy(client, server); _ = client.Close() })
			all.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
		}
	})
}

// After a crash, effects would have no records.
func TestUnloggedRecordTableIsRejected(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.do(t, `ALTER TABLE leasehold_effects SET UNLOGGED`)
	if _, err := tryToolAt(t, db.dsn, debit, nil); err == nil || !strings.Contains(err.Error(), "UNLOGGED") {
		t.Errorf("error %v", err)
	}
}
