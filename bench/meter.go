package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// meter reads the server's own counters around a load.
type meter struct {
	wal   float64 // bytes inserted into the write-ahead log
	xacts float64 // transaction IDs assigned, one per writing transaction
}

const meterSQL = `SELECT pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::float8,
  (pg_snapshot_xmax(pg_current_snapshot())::text)::float8`

func (d *database) meter(ctx context.Context) (meter, error) {
	var m meter
	err := d.super.QueryRow(ctx, meterSQL).Scan(&m.wal, &m.xacts)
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

// tableStats holds a table's update counts, including heap-only updates, and its sizes.
type tableStats struct {
	Updates, HotUpdates, Dead float64
	Table, Indexes            float64 // bytes
	Autovacuums               float64
}

func (t tableStats) size() float64 { return t.Table + t.Indexes }

// table reads a table's statistics. A session can delay its counters until it ends, so table first
// waits for the roles' sessions to end. The caller must have closed their stores.
func (d *database) table(ctx context.Context, name string) (tableStats, error) {
	var t tableStats
	err := until(ctx, 15*time.Second, "the roles' sessions to end", func() (bool, error) {
		return query[bool](ctx, d, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity
		  WHERE datname = current_database() AND usename <> current_user)`)
	})
	if err != nil {
		return t, err
	}
	err = d.super.QueryRow(ctx, `SELECT n_tup_upd::float8, n_tup_hot_upd::float8, n_dead_tup::float8,
	    pg_table_size(relid)::float8, pg_indexes_size(relid)::float8, autovacuum_count::float8
	  FROM pg_stat_user_tables WHERE schemaname = 'leasehold' AND relname = $1`, name).
		Scan(&t.Updates, &t.HotUpdates, &t.Dead, &t.Table, &t.Indexes, &t.Autovacuums)
	if err != nil {
		return t, fmt.Errorf("read statistics of %s: %w", name, err)
	}
	return t, nil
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

// cpu returns the CPU time of the server's processes, including those that have exited.
func (s *server) cpu() (time.Duration, error) {
	parent := s.cluster.Pid()
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil || len(files) == 0 {
		return 0, fmt.Errorf("read processor time: no /proc here: %w", err)
	}
	const ticks = 100 // per second; the kernel's USER_HZ is the same everywhere
	var sum int64
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // it has just ended
		}
		// The name in parentheses can contain any character.
		line := string(text)
		pid, _, _ := strings.Cut(line, " ")
		fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
		if len(fields) < 15 {
			continue
		}
		number := func(i int) int64 { n, _ := strconv.ParseInt(fields[i], 10, 64); return n }
		switch {
		case pid == strconv.Itoa(parent):
			sum += number(11) + number(12) + number(13) + number(14) // its own time and that of exited children
		case fields[1] == strconv.Itoa(parent):
			sum += number(11) + number(12)
		}
	}
	return time.Duration(sum) * time.Second / ticks, nil
}

// processMiB returns a size from /proc/PID/status.
func processMiB(pid int, field string) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, value, _ := strings.Cut(string(status), field+":")
	var kB float64
	_, scanErr := fmt.Sscan(value, &kB)
	return kB / 1024, firstOf(err, scanErr)
}

// sessions returns the number of the roles' sessions, and the sum of their memory without the shared buffers.
func (d *database) sessions(ctx context.Context) (count, mib float64, err error) {
	pids, err := query[[]int](ctx, d, `SELECT array_agg(pid) FROM pg_stat_activity WHERE datname = current_database() AND usename <> current_user`)
	for _, pid := range pids {
		if private, err := processMiB(pid, "RssAnon"); err == nil { // otherwise it has just ended
			count, mib = count+1, mib+private
		}
	}
	return count, mib, err
}
