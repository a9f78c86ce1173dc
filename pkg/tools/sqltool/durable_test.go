//go:build ci

package sqltool_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

// With synchronous_commit off, the tool could confirm an effect that a crash then loses. The
// required standby does not exist here, so a commit that waits for it never returns.
func TestCommitIsDurableDespiteWeakerSettings(t *testing.T) {
	t.Parallel()
	private := pgtest.NewPrivate(t, map[string]string{"max_connections": "30"})
	db := fill(t, private)
	db.do(t, `INSERT INTO accounts VALUES ('b', 5), ('c', 5)`)
	db.do(t, `ALTER DATABASE `+private.Name+` SET synchronous_commit = off`)
	db.do(t, `SET synchronous_commit = off`)
	standbys := func(names string) {
		db.do(t, `ALTER SYSTEM SET synchronous_standby_names = '`+names+`'`)
		db.do(t, `SELECT pg_reload_conf()`)
		until(t, "the setting is there", func() bool {
			return db.number(t, `SELECT (current_setting('synchronous_standby_names') = '`+names+`')::int`) == 1
		})
	}
	standbys("nobody")
	short := func(c *sqltool.Config) { c.Timeout = time.Second }

	// The database says off, and the configured minimum does not wait for the standby.
	weak := db.tool(t, debit, func(c *sqltool.Config) { c.SynchronousCommit = "local" })
	mustBe(t, weak.Call(t.Context(), request(one)), tools.Succeeded)

	// Neither the database's setting nor the statement's own lowers the minimum.
	req := request(one)
	for i, statement := range []string{debit, `WITH s AS (SELECT set_config('synchronous_commit', 'off', true) AS v)
		UPDATE accounts SET balance = balance - 1 FROM s WHERE id = 'b' AND v = 'off' RETURNING jsonb_build_object('id', id)`} {
		req.OperationID = request(one).OperationID + "0"
		if i > 0 {
			req.OperationID += "0"
		}
		made := db.tool(t, statement, short)
		mustBe(t, made.Call(t.Context(), req), tools.Unknown)
		mustBe(t, made.Query(t.Context(), req), tools.Unknown)
	}

	// The client library cancels the wait at the call's deadline, and an administrator can cancel
	// it too. The effect is then visible, but a failover would lose it, so it must not be
	// confirmed.
	made := db.tool(t, debit, short)
	until(t, "the records are visible", func() bool { return db.number(t, records) == 3 })
	mustBe(t, made.Query(t.Context(), req), tools.Unknown)
	mustBe(t, made.Call(t.Context(), req), tools.Unknown)
	req.OperationID += "0"
	done := make(chan tools.Outcome, 1)
	go func() { done <- db.tool(t, debit, nil).Call(t.Context(), req) }()
	// The server then reports success.
	until(t, "the call whose wait was broken off has returned", func() bool {
		db.number(t, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`)
		select {
		case o := <-done:
			mustBe(t, o, tools.Unknown)
			if !strings.Contains(o.Detail, "was interrupted") {
				t.Errorf("detail %q", o.Detail)
			}
			return true
		default:
			return false
		}
	})

	standbys("")
	made = db.tool(t, debit, nil)
	mustBe(t, made.Query(t.Context(), req), tools.Succeeded)
	mustBe(t, made.Call(t.Context(), req), tools.Succeeded)
}
