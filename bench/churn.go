package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/worker"
)

func churnExperiments() []experiment {
	return []experiment{{
		Name: "leases_30k", Row: "30,000 live leases at 5 s, for 10 minutes",
		Figures: []figure{
			{
				Name: "leases_30k_lost", Unit: "leases", Goal: valueAtMost(0),
				What: "leases lost by three workers of 10,000 slots, renewing every 5 s",
			},
			{
				Name: "leases_30k_cpu", Unit: "% of a core", Goal: valueAtMost(10),
				What: "PostgreSQL CPU under that load",
			},
			{
				Name: "leases_30k_table", Unit: "MB", Baseline: "initial size", Goal: ratioAtMost(1.5),
				What: "final size of the lease table",
			},
			{Name: "leases_30k_renewals", Unit: "renewals/s", What: "renewals that the database confirmed"},
			{Name: "leases_30k_unconfirmed", Unit: "renewals", What: "renewals not confirmed in time"},
			{Name: "leases_30k_wal", Unit: "bytes/s", What: "WAL under that load"},
		},
		Run: runLeases30k,
	}}
}

func runLeases30k(ctx context.Context, b *bench, r *recorder) (err error) {
	const workers = 3
	n := b.opts.size(30_000, 300)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := createRuns(ctx, d, benchFlow, n, []byte(`{"sleep":false}`)); err != nil {
		return err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var renewed, lost, unknown atomic.Int64
	metrics := worker.Metrics{LeaseRenewed: func(outcome string) {
		switch outcome {
		case "success":
			renewed.Add(1)
		case "lost":
			lost.Add(1)
		default:
			unknown.Add(1)
		}
	}}
	change := func(c *worker.Config) {
		c.HeartbeatInterval = b.opts.time(5*time.Second, time.Second)
		c.HeartbeatTimeout = c.HeartbeatInterval / 2
	}
	for range workers {
		if _, err := startWorker(life, loops, d, (n+workers-1)/workers, metrics, change, waitingFlow()); err != nil {
			return err
		}
	}
	err = until(ctx, 3*time.Minute, "all runs to be in a step", func() (bool, error) {
		held, err := query[int](ctx, d, heldSQL)
		return held == n, err
	})
	if err != nil {
		return err
	}
	before, err := d.table(ctx, "worker_leases")
	if err != nil {
		return err
	}
	meterBefore, err := d.meter(ctx)
	if err != nil {
		return err
	}
	cpuBefore, err := b.server.cpu()
	if err != nil {
		return err
	}
	renewed.Store(0)
	from := time.Now()
	if err := wait(ctx, b.opts.time(10*time.Minute, 4*time.Second)); err != nil {
		return err
	}
	took := time.Since(from).Seconds()
	cpuAfter, err := b.server.cpu()
	if err != nil {
		return err
	}
	meterAfter, err := d.meter(ctx)
	if err != nil {
		return err
	}
	after, err := d.table(ctx, "worker_leases")
	if err != nil {
		return err
	}
	kept, err := query[int](ctx, d, `SELECT count(*)::integer FROM leasehold.worker_leases
	  WHERE owner IS NOT NULL AND epoch = 1 AND expires_at > clock_timestamp()`)
	if err != nil {
		return err
	}
	const mb = 1 << 20
	r.value("leases_30k_lost", max(float64(n-kept), float64(lost.Load())), "leases", n, "seconds", took)
	r.value("leases_30k_cpu", 100*(cpuAfter-cpuBefore).Seconds()/took)
	r.ratio("leases_30k_table", after.Table/mb, before.Table/mb, "indexes_before_mb", before.Indexes/mb,
		"indexes_after_mb", after.Indexes/mb, "hot_share", (after.HotUpdates-before.HotUpdates)/max(after.Updates-before.Updates, 1),
		"autovacuums", after.Autovacuums-before.Autovacuums, "dead_rows", after.Dead)
	r.value("leases_30k_renewals", float64(renewed.Load())/took)
	r.value("leases_30k_unconfirmed", float64(unknown.Load()))
	r.value("leases_30k_wal", (meterAfter.wal-meterBefore.wal)/took)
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
