//go:build ci

package sqltool_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestNewConnectionUsesARotatedCA(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, nil)
	d, caFile := fill(t, db), wiretest.File(t, "ca.crt", nil)
	rotate := func() {
		ca := wiretest.NewCA(t)
		pair := ca.Issue(t, "db", time.Now().Add(time.Hour))
		db.ServeTLS(t, pair.Cert, pair.Key)
		wiretest.Replace(t, caFile, ca.PEM)
	}
	rotate()
	tool := toolAt(t, strings.Replace(d.dsn, "sslmode=disable", "sslmode=verify-full&sslrootcert="+url.QueryEscape(caFile), 1), debit, nil)
	rotate()
	if n := d.number(t, `SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_ssl WHERE ssl`); n == 0 {
		t.Fatal("the tool has no TLS connection")
	}
	_ = tool.Call(t.Context(), request(one)) // may get the closed connection
	mustBe(t, tool.Call(t.Context(), request(one)), tools.Succeeded)
}
