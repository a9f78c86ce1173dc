package acceptance_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/test/lab"
)

// pair is a primary and its hot standby, two servers of the test's own, joined
// by streaming replication.
type pair struct {
	t       *testing.T
	db      *pgtest.DB // on the primary
	standby *localpg.Cluster
}

// newPair makes the standby and waits until it can be asked.
func newPair(t *testing.T) pair {
	t.Helper()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	return pair{t, db, db.Standby(t)}
}

// DSN implements lab.Database: the standby, with the same logins.
func (p pair) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	} else {
		role = "test_" + role
	}
	return p.standby.DSN(p.db.Name, role)
}

// behindProxy is the primary's database as a path to it sees it.
type behindProxy struct {
	lab.Database
	net *lab.Proxy
}

// DSN implements lab.Database.
func (b behindProxy) DSN(role string) string { return b.net.Through(b.Database.DSN(role)) }

// on executes statements on one of the two as the superuser, and returns what
// the last one said.
func (p pair) on(c *localpg.Cluster, statements ...string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 30*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, c.DSN(p.db.Name, localpg.Superuser))
	if err != nil {
		p.t.Fatalf("connect: %v", err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	var text string
	for _, sql := range statements {
		rows, err := conn.Query(ctx, sql, pgx.QueryExecModeSimpleProtocol)
		if err != nil {
			p.t.Fatalf("%s: %v", sql, err)
		}
		for rows.Next() {
			if v, err := rows.Values(); err == nil && len(v) == 1 {
				text, _ = v[0].(string)
			}
		}
		if err := rows.Err(); err != nil {
			p.t.Fatalf("%s: %v", sql, err)
		}
	}
	return text
}

// promote makes the standby the primary; it returns when it takes writes.
func (p pair) promote() {
	p.t.Helper()
	if got := p.on(p.standby, `SELECT pg_promote(true, 30)::text`); got != "true" {
		p.t.Fatalf("promote: %s", got)
	}
}
