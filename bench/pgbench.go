package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
)

// limit is the machine's upper bound: pgbench updates one small row by key with a prepared
// statement. That is one durable commit without any protocol.
type limit struct {
	db      *database
	program string // if empty, a Go loop replaces pgbench
	script  string
	dir     string
}

const (
	limitRows   = 30_000
	limitScript = "\\set id random(1, 30000)\nUPDATE limit_row SET v = v + 1 WHERE id = :id;\n"
)

func (b *bench) limit(ctx context.Context) (*limit, error) {
	db, err := b.server.empty(ctx)
	if err != nil {
		return nil, err
	}
	l := &limit{db: db, program: findPgbench(b.server.pgbin)}
	if l.dir, err = os.MkdirTemp("", "leasehold-bench"); err != nil {
		l.close()
		return nil, err
	}
	l.script = filepath.Join(l.dir, "update.sql")
	err = errors.Join(
		os.WriteFile(l.script, []byte(limitScript), 0o644),
		db.exec(ctx, `CREATE TABLE limit_row (id integer PRIMARY KEY, v bigint NOT NULL) WITH (fillfactor = 50)`),
		db.exec(ctx, `INSERT INTO limit_row SELECT i, 0 FROM generate_series(1, $1::integer) AS g(i)`, limitRows),
		db.settle(ctx))
	if err != nil {
		l.close()
		return nil, err
	}
	if l.program == "" {
		b.note("  no pgbench on this machine: a loop over pgx stands in for it")
	}
	return l, nil
}

func (l *limit) close() {
	l.db.close()
	if l.dir != "" {
		_ = os.RemoveAll(l.dir) // a script of 100 bytes in the temporary folder
	}
}

// findPgbench looks beside the server, in PATH and in Debian's folders.
func findPgbench(beside string) string {
	candidates := []string{filepath.Join(beside, "pgbench")}
	if path, err := exec.LookPath("pgbench"); err == nil {
		candidates = append(candidates, path)
	}
	if more, err := filepath.Glob("/usr/lib/postgresql/*/bin/pgbench"); err == nil {
		candidates = append(candidates, more...)
	}
	for _, path := range candidates {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return path
		}
	}
	return ""
}

var tpsLine = regexp.MustCompile(`tps = ([0-9.]+) \(without`)

// run returns a sample without individual calls, because pgbench reports only a rate.
func (l *limit) run(ctx context.Context, clients int, d time.Duration) (sample, error) {
	if l.program == "" {
		return l.loop(ctx, clients, d)
	}
	// pgbench's duration is in whole seconds and includes logging in. On a busy machine 64 logins
	// can use all of it, so retry with a longer one.
	seconds := max(2, int(d.Round(time.Second)/time.Second))
	var out []byte
	var tps [][]byte
	for ; tps == nil; seconds *= 2 {
		if seconds > 60 {
			return sample{}, fmt.Errorf("pgbench came to nothing: %s", out)
		}
		cmd := exec.CommandContext(ctx, l.program, "-n", "-M", "prepared", "-f", l.script,
			"-c", strconv.Itoa(clients), "-j", strconv.Itoa(min(clients, 2)), "-T", strconv.Itoa(seconds), l.db.dsn(""))
		var err error
		if out, err = cmd.CombinedOutput(); err != nil {
			return sample{}, fmt.Errorf("pgbench: %w: %s", err, out)
		}
		tps = tpsLine.FindSubmatch(out)
	}
	rate, err := strconv.ParseFloat(string(tps[1]), 64)
	return sample{Items: int(rate * 1000), Elapsed: 1000 * time.Second}, err
}

func (l *limit) loop(ctx context.Context, clients int, d time.Duration) (sample, error) {
	conns := make([]*pgx.Conn, clients)
	for i := range conns {
		conn, err := pgx.Connect(ctx, l.db.dsn(""))
		if err != nil {
			return sample{}, err
		}
		defer conn.Close(context.WithoutCancel(ctx))
		conns[i] = conn
	}
	ids := make([]int, clients)
	return closedLoop(ctx, clients, d, func(ctx context.Context, c int) (int, error) {
		ids[c] = (ids[c]*7919 + c + 1) % limitRows
		_, err := conns[c].Exec(ctx, "UPDATE limit_row SET v = v + 1 WHERE id = $1", ids[c]+1)
		return 1, err
	})
}

// side returns the limit as a side of a comparison.
func (l *limit) side(b *bench, clients int) side {
	return side{fmt.Sprintf("pgbench, %d clients", clients), func(ctx context.Context) (sample, error) {
		return l.run(ctx, clients, b.opts.load())
	}}
}
