package main

import "context"

// cost is what the roles' logins have used.
type cost struct{ statements, buffers, wal, rows float64 }

// costOf returns the cost of the statements that match a pattern, while do runs.
func (d *database) costOf(ctx context.Context, pattern string, do func() error) (cost, error) {
	read := func(c *cost) error {
		return d.super.QueryRow(ctx, `SELECT coalesce(sum(calls), 0), coalesce(sum(shared_blks_hit + shared_blks_read), 0), coalesce(sum(wal_bytes), 0),
		    coalesce(sum(rows), 0)
		  FROM pg_stat_statements s JOIN pg_database d ON d.oid = s.dbid
		  WHERE d.datname = current_database() AND s.toplevel AND s.userid <> current_user::text::regrole AND s.query ~ $1`, pattern).
			Scan(&c.statements, &c.buffers, &c.wal, &c.rows)
	}
	var from, to cost
	err := firstOf(d.exec(ctx, "CREATE EXTENSION IF NOT EXISTS pg_stat_statements"), read(&from), do(), read(&to))
	return cost{to.statements - from.statements, to.buffers - from.buffers, to.wal - from.wal, to.rows - from.rows}, err
}
