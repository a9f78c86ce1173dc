package main

import (
	"context"
	"fmt"
	"time"
)

// meter reads the server's own counters around a load.
type meter struct {
	wal   float64 // bytes inserted into the write-ahead log
	xacts float64 // transaction IDs assigned, one per writing transaction
	ends  float64 // finished transactions, including read-only ones
}

const meterSQL = `SELECT pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::float8,
  (pg_snapshot_xmax(pg_current_snapshot())::text)::float8,
  (SELECT (xact_commit + xact_rollback)::float8 FROM pg_stat_database WHERE datname = current_database())`

func (d *database) meter(ctx context.Context) (meter, error) {
	var m meter
	err := d.super.QueryRow(ctx, meterSQL).Scan(&m.wal, &m.xacts, &m.ends)
	if err != nil {
		return m, fmt.Errorf("read the server's counters: %w", err)
	}
	return m, nil
}

// metered adds the server's cost per item to a load's sample: "wal" bytes and "commits".
func (d *database) metered(ctx context.Context, load func() (sample, error)) (sample, error) {
	before, err := d.meter(ctx)
	if err != nil {
		return sample{}, err
	}
	s, err := load()
	if err != nil {
		return sample{}, err
	}
	after, err := d.meter(ctx)
	if err != nil {
		return sample{}, err
	}
	if s.Extra == nil {
		s.Extra = map[string]float64{}
	}
	n := float64(max(s.Items, 1))
	s.Extra["wal"] = (after.wal - before.wal) / n
	s.Extra["commits"] = (after.xacts - before.xacts) / n
	return s, nil
}

// tableStats holds a table's update counts, including heap-only updates, and its sizes. A session
// reports its counters only when idle, so close it first.
type tableStats struct {
	Updates, HotUpdates, Dead float64
	Table, Indexes            float64 // bytes
	Autovacuums               float64
}

func (d *database) table(ctx context.Context, name string) (tableStats, error) {
	var t tableStats
	err := d.super.QueryRow(ctx, `SELECT n_tup_upd::float8, n_tup_hot_upd::float8, n_dead_tup::float8,
	    pg_table_size(relid)::float8, pg_indexes_size(relid)::float8, autovacuum_count::float8
	  FROM pg_stat_user_tables WHERE schemaname = 'leasehold' AND relname = $1`, name).
		Scan(&t.Updates, &t.HotUpdates, &t.Dead, &t.Table, &t.Indexes, &t.Autovacuums)
	if err != nil {
		return t, fmt.Errorf("read statistics of %s: %w", name, err)
	}
	return t, nil
}

// tableSettled waits for the sessions' counters, which are reported at most once a second.
func (d *database) tableSettled(ctx context.Context, name string, more float64) (tableStats, error) {
	last, err := d.table(ctx, name)
	if err != nil {
		return last, err
	}
	steady := time.Now()
	err = until(ctx, 15*time.Second, "the statistics of "+name, func() (bool, error) {
		t, err := d.table(ctx, name)
		if t.Updates != last.Updates {
			steady = time.Now()
		}
		last = t
		return last.Updates > more && time.Since(steady) > 1200*time.Millisecond, err
	})
	return last, err
}

// behindGuards executes a statement without triggers and foreign key checks, to seed large tables
// quickly.
func (d *database) behindGuards(ctx context.Context, sql string, args ...any) error {
	conn, err := d.super.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	if _, err := conn.Exec(ctx, "SET session_replication_role = replica"); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql, args...)
	if _, resetErr := conn.Exec(ctx, "RESET session_replication_role"); err == nil {
		err = resetErr
	}
	if err != nil {
		return fmt.Errorf("%.60s…: %w", sql, err)
	}
	return nil
}
