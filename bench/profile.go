package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
)

// profileSettings enables statement statistics. Statements inside functions are tracked only with
// -profile, because that slows each of them.
func profileSettings(o options) map[string]string {
	track := "top"
	if o.profile {
		track = "all"
	}
	return map[string]string{
		"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track": track, "pg_stat_statements.max": "20000",
	}
}

// startProfiled starts the server with pg_stat_statements, or without where it is
// not installed.
func (b *bench) startProfiled(ctx context.Context) error {
	srv, err := startServer(ctx, b.opts.pgbin, profileSettings(b.opts))
	if err != nil && ctx.Err() == nil {
		var again error
		srv, again = startServer(ctx, b.opts.pgbin, nil)
		if again != nil {
			return errors.Join(err, again)
		}
		b.note("no pg_stat_statements on this machine: missed goals are explained without statements (%v)", err)
		b.server = srv
		return nil
	}
	b.server, b.statements = srv, err == nil
	return err
}

// evidence shows where an experiment spent its time: the server's wait events, the slowest
// statements, and a CPU profile of this program. It is always collected, and written for missed
// goals, so that they need no second run.
type evidence struct {
	waits   map[string]int // "event  statement" -> samples
	samples int
	cpu     string // file of the profile; "" without
	// heap holds the allocation profiles from before and after the experiment.
	heap  [2]string
	took  time.Duration
	plans plans
}

// observed runs an experiment and collects its evidence.
func (b *bench) observed(ctx context.Context, do func() error) (*evidence, error) {
	ev := &evidence{waits: map[string]int{}}
	if b.statements {
		if err := b.server.admin(ctx, "CREATE EXTENSION IF NOT EXISTS pg_stat_statements", "SELECT pg_stat_statements_reset()"); err != nil {
			b.note("  statements are not counted: %v", err)
		}
	}
	file, err := os.CreateTemp("", "leasehold-bench-*.pprof")
	if err == nil {
		defer file.Close()
		if err = pprof.StartCPUProfile(file); err == nil {
			ev.cpu = file.Name()
			defer pprof.StopCPUProfile()
		}
	}
	if err != nil {
		b.note("  no CPU profile: %v", err)
	}
	ev.heap[0] = b.allocations()
	if b.opts.explain != "" {
		b.server.plans = &ev.plans
	}
	sampling, stop := context.WithCancel(ctx)
	sampled := make(chan error, 1)
	go func() { sampled <- b.sampleWaits(sampling, ev) }()
	began := time.Now()
	err = do()
	ev.took = time.Since(began)
	ev.heap[1] = b.allocations()
	b.server.plans = nil
	stop()
	if waitErr := <-sampled; waitErr != nil {
		b.note("  wait events were not sampled: %v", waitErr)
	}
	return ev, err
}

func (ev *evidence) close() {
	for _, name := range append(ev.heap[:], ev.cpu) {
		if name != "" {
			_ = os.Remove(name) // in the temporary folder
		}
	}
}

// allocations writes this program's allocation profile and returns the file, or "" on failure.
func (b *bench) allocations() string {
	file, err := os.CreateTemp("", "leasehold-bench-*.pprof")
	if err == nil {
		err = errors.Join(pprof.Lookup("allocs").WriteTo(file, 0), file.Close())
	}
	if err != nil {
		b.note("  no profile of allocations: %v", err)
		return ""
	}
	return file.Name()
}

const waitsSQL = `SELECT coalesce(wait_event_type || ':' || wait_event, 'running'), regexp_replace(left(query, 70), '\s+', ' ', 'g')
  FROM pg_stat_activity
  WHERE state = 'active' AND backend_type = 'client backend' AND pid <> pg_backend_pid()
    AND query !~* '^(create|drop|alter|checkpoint|vacuum|-- migration)'`

// sampleWaits samples wait events, often at first and then less often, to limit the overhead for
// long experiments.
func (b *bench) sampleWaits(ctx context.Context, ev *evidence) error {
	conn, err := pgx.Connect(ctx, b.server.cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for began := time.Now(); ctx.Err() == nil; {
		pause := 50 * time.Millisecond
		if time.Since(began) > time.Minute {
			pause = time.Second
		}
		if err := wait(ctx, pause); err != nil {
			return nil
		}
		rows, err := conn.Query(ctx, waitsSQL)
		if err != nil {
			break
		}
		var event, statement string
		_, err = pgx.ForEachRow(rows, []any{&event, &statement}, func() error {
			ev.waits[fmt.Sprintf("%-28s %s", event, statement)]++
			return nil
		})
		if err != nil {
			break
		}
		ev.samples++
	}
	return nil
}

// explain writes why an experiment's goals may have been missed, to DIR/NAME.txt.
func (b *bench) explain(ctx context.Context, e *experiment, results []result, ev *evidence) error {
	red := slices.ContainsFunc(results, func(r result) bool { return r.Error != "" || r.Met != nil && !*r.Met })
	if b.opts.explain == "" {
		return nil
	}
	path := filepath.Join(b.opts.explain, e.Name+".txt")
	if !red && !b.opts.profile {
		// Remove the stale explanation of an earlier run.
		if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(b.opts.explain, 0o755); err != nil {
		return err
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%s: %s\ncommit %s, experiment took %s\n\n", e.Name, e.Row, b.opts.commit, ev.took.Round(100*time.Millisecond))
	for _, r := range results {
		fmt.Fprintln(&out, r)
	}
	out.WriteString("\n== Statements by their time, all sides of the comparison and all set-up included\n\n")
	if err := b.listStatements(ctx, &out); err != nil {
		fmt.Fprintf(&out, "not listed: %v\n", err)
	}
	fmt.Fprintf(&out, "\n== What active sessions were doing, in %d looks\n\n", ev.samples)
	ev.listWaits(&out)
	out.WriteString("\n== Plans of the hot statements on this experiment's data, 100 rows a call. Explaining makes them several times slower\n\n")
	if err := ev.plans.list(&out, 30_000); err != nil {
		fmt.Fprintf(&out, "not taken: %v\n", err)
	}
	out.WriteString("\n== CPU of this program (client side, all roles)\n\n")
	out.WriteString(top(ctx, ev.cpu))
	out.WriteString("\n== Bytes that this program allocated\n\n")
	out.WriteString(top(ctx, ev.heap[1], "-sample_index=alloc_space", "-diff_base="+ev.heap[0]))
	b.note("  where the time went: %s", path)
	if b.opts.profile && ev.cpu != "" {
		text, err := os.ReadFile(ev.cpu)
		if err == nil {
			err = os.WriteFile(filepath.Join(b.opts.explain, e.Name+".cpu.pprof"), text, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return os.WriteFile(path, []byte(out.String()), 0o644)
}

func (ev *evidence) listWaits(out *strings.Builder) {
	keys := make([]string, 0, len(ev.waits))
	for k := range ev.waits {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b string) int { return ev.waits[b] - ev.waits[a] })
	for _, k := range keys[:min(len(keys), 20)] {
		fmt.Fprintf(out, "%8d  %s\n", ev.waits[k], k)
	}
}

// top returns the output of `go tool pprof -top` for a profile.
func top(ctx context.Context, profile string, options ...string) string {
	if profile == "" {
		return "no profile\n"
	}
	args := slices.Concat([]string{"tool", "pprof", "-top", "-nodecount", "20"}, options, []string{profile})
	out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("the profile was not read: %v\n%s", err, out)
	}
	return string(out)
}

const statementsSQL = `SELECT s.calls, s.total_exec_time, s.rows, s.shared_blks_hit, s.shared_blks_read, s.wal_bytes::bigint,
    s.toplevel, regexp_replace(left(s.query, 160), '\s+', ' ', 'g')
  FROM pg_stat_statements s
  WHERE s.query !~* '^(create|drop|alter|checkpoint|vacuum|revoke|grant|-- migration)' ORDER BY s.total_exec_time DESC LIMIT $1`

// listStatements lists the statements by total time. With -profile it includes statements inside
// functions, whose time also counts for the function.
func (b *bench) listStatements(ctx context.Context, out *strings.Builder) error {
	if !b.statements {
		return errors.New("the server has no pg_stat_statements")
	}
	conn, err := pgx.Connect(ctx, b.server.cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	limit := 10
	if b.opts.profile {
		limit = 60
	}
	rows, err := conn.Query(ctx, statementsSQL, limit)
	if err != nil {
		return err
	}
	var (
		calls, count, hit, read, walled int64
		total                           float64
		top                             bool
		text                            string
	)
	fmt.Fprintf(out, "%10s %12s %10s %10s %12s %10s %12s\n", "calls", "total ms", "us/call", "rows", "hit", "read", "wal bytes")
	_, err = pgx.ForEachRow(rows, []any{&calls, &total, &count, &hit, &read, &walled, &top, &text}, func() error {
		where := "  in a function"
		if top {
			where = ""
		}
		fmt.Fprintf(out, "%10d %12.1f %10.1f %10d %12d %10d %12d %s%s\n",
			calls, total, 1000*total/float64(max(calls, 1)), count, hit, read, walled, text, where)
		return nil
	})
	return err
}
