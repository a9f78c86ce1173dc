//go:build ci

package sqltool_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
)

// A record that a standby has not replayed yet would wrongly prove absence.
func TestStandbyIsNeverUsed(t *testing.T) {
	t.Parallel()
	private := pgtest.NewPrivate(t, pgtest.Replicated())
	db := fill(t, private)
	standby := private.Standby(t)
	behind, err := pgx.Connect(t.Context(), standby.DSN(private.Name, localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	defer behind.Close(t.Context())
	if _, err := behind.Exec(t.Context(), `SELECT pg_wal_replay_pause()`); err != nil {
		t.Fatal(err)
	}
	dsn := standby.DSN(private.Name, localpg.Superuser)
	between := newPooler(t, db.dsn)
	misled := toolAt(t, between.dsn, debit, nil)
	mustBe(t, misled.Query(t.Context(), request(one)), tools.Absent)
	made := toolAt(t, dsn, debit, nil) // it may be promoted later
	mustBe(t, db.tool(t, debit, nil).Call(t.Context(), request(one)), tools.Succeeded)

	o := made.Query(t.Context(), request(one))
	mustBe(t, o, tools.Unknown)
	if !strings.Contains(o.Detail, "is a standby") {
		t.Errorf("detail %q", o.Detail)
	}
	mustBe(t, made.Call(t.Context(), request(one)), tools.NotSent)

	// A pooler switches an open connection from the primary to the standby.
	mustBe(t, misled.Query(t.Context(), request(one)), tools.Succeeded)
	between.switchTo(t, dsn)
	until(t, "the pooler has switched", func() bool {
		o = misled.Query(t.Context(), request(one))
		return o.Kind != tools.Succeeded
	})
	mustBe(t, o, tools.Unknown)
	if !strings.Contains(o.Detail, "recovery") && !strings.Contains(o.Detail, "standby") {
		t.Errorf("detail %q", o.Detail)
	}
	mustBe(t, misled.Call(t.Context(), request(one)), tools.NotSent)

	// The tool picks the primary from several hosts, in any order.
	first, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	second, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	second.Host = first.Host + "," + second.Host
	both := toolAt(t, second.String(), debit, nil)
	mustBe(t, both.Query(t.Context(), request(one)), tools.Succeeded)

	// After promotion, the former standby is accepted with the records that it has.
	if _, err := behind.Exec(t.Context(), `SELECT pg_wal_replay_resume()`); err != nil {
		t.Fatal(err)
	}
	until(t, "the record has come over", func() bool {
		var n int64
		return behind.QueryRow(t.Context(), records).Scan(&n) == nil && n == 1
	})
	if _, err := behind.Exec(t.Context(), `SELECT pg_promote(true, 30)`); err != nil {
		t.Fatal(err)
	}
	mustBe(t, made.Call(t.Context(), request(one)), tools.Succeeded)
}
