package store_test

import (
	"math"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// buffers returns how many buffers of tables and indexes a statement reads once it is planned. The
// statement is rolled back.
func (b *bundle) buffers(sql string) int {
	b.t.Helper()
	const count = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid))::integer FROM pg_class WHERE relnamespace = 'leasehold'::regnamespace`
	var before, after int
	conn := b.db.Conn(b.t, "")
	// An older transaction, even in another test's database, keeps the index entries of dead rows readable.
	var newest string
	b.noError(conn.QueryRow(b.ctx, `SELECT pg_current_xact_id()::text`).Scan(&newest))
	b.within(3*time.Minute, "the end of older transactions", func() (ended bool) {
		b.noError(conn.QueryRow(b.ctx, `SELECT pg_snapshot_xmin(pg_current_snapshot()) > $1::text::xid8`, newest).Scan(&ended))
		return ended
	})
	// Planning reads buffers too. The first execution plans, and a later one plans again if DDL in other
	// tests' databases has overflowed the server's queue of cache invalidations. So the cheapest counts.
	fewest := math.MaxInt
	for range 4 {
		tx, err := conn.Begin(b.ctx)
		b.noError(err)
		b.noError(tx.QueryRow(b.ctx, count).Scan(&before))
		_, err = tx.Exec(b.ctx, sql, pgx.QueryExecModeSimpleProtocol)
		b.noError(err)
		b.noError(tx.QueryRow(b.ctx, count).Scan(&after))
		b.noError(tx.Rollback(b.ctx))
		fewest = min(fewest, after-before)
	}
	return fewest
}

// wantGrowth requires that ten times the size takes at most factor times the buffers.
func wantGrowth(t *testing.T, size, factor int, buffers func(size int) int) {
	t.Helper()
	small, large := buffers(size), buffers(10*size)
	t.Logf("%d buffers at size %d, and %d at size %d", small, size, large, 10*size)
	if small == 0 || large > factor*small {
		t.Errorf("want at most %d times as many", factor)
	}
}
