package store_test

import (
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

var roles = []string{"worker", "dispatcher", "reconciler", "operator", "callback", "auditor", "submitter"}

func (b *bundle) column(sql string, args ...any) []string {
	b.t.Helper()
	rows, err := b.probe.Query(b.ctx, sql, args...)
	if err != nil {
		b.t.Fatalf("probe %s: %v", sql, err)
	}
	list, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		b.t.Fatalf("probe %s: %v", sql, err)
	}
	return list
}

const tablesSQL = `SELECT c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = 'leasehold' AND c.relkind IN ('r', 'p') ORDER BY 1`

func keys[V any](m map[string]V) []string {
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	return out
}

func texts[T ~string](in []T) []string {
	out := make([]string, len(in))
	for i, v := range in {
		out[i] = string(v)
	}
	return out
}

// asOwner runs one statement and its deferred triggers as the tables' owner, then rolls back. A
// statement that affects no row proves nothing, so it is an error.
func (b *bundle) asOwner(sql string, args ...any) error {
	b.t.Helper()
	tx, err := b.probe.Begin(b.ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(b.ctx) }()
	if _, err := tx.Exec(b.ctx, `SET LOCAL ROLE leasehold_owner`); err != nil {
		b.t.Fatal(err)
	}
	tag, err := tx.Exec(b.ctx, sql, args...)
	if err != nil {
		return err
	}
	if tag.RowsAffected() == 0 && (tag.Insert() || tag.Update() || tag.Delete()) {
		return errors.New("no row was there to change")
	}
	_, err = tx.Exec(b.ctx, `SET CONSTRAINTS ALL IMMEDIATE`)
	return err
}

// refused reports whether a trigger or constraint rejected the statement.
func refused(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && (pg.Code == "LH004" || pg.Code == "23505" || pg.Code == "23514" || pg.Code == "428C9")
}
