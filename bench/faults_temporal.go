package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

func (b *bench) temporalUnderFaults(rows []fault) side {
	return side{"Temporal", func(ctx context.Context) (sample, error) {
		if b.temporalErr != nil {
			return sample{}, b.temporalErr
		}
		d, err := b.server.empty(ctx)
		if err != nil {
			return sample{}, err
		}
		defer d.close()
		t := &temporalProcesses{bench: b, dsn: d.dsn("")}
		defer t.killAll()
		_, frontend, err := t.start(ctx, "server")
		if err != nil {
			return sample{}, err
		}
		var on []deployment
		for _, row := range rows {
			q := &temporalQueue{temporalProcesses: temporalProcesses{bench: b}, flags: []string{"-frontend", frontend, "-queue", row.Name}}
			defer q.killAll()
			if q.worker, _, err = q.start(ctx, "worker", q.flags...); err != nil {
				return sample{}, err
			}
			on = append(on, q)
		}
		return measureFaults(ctx, rows, on)
	}}
}

// temporalProcesses are processes of the program in bench/temporal.
type temporalProcesses struct {
	bench   *bench
	dsn     string
	started []*exec.Cmd
}

func (t *temporalProcesses) command(ctx context.Context, role string, flags ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, t.bench.temporal, append([]string{"-role", role}, flags...)...)
	cmd.Env, cmd.SysProcAttr = []string{"BENCH_DSN=" + t.dsn}, exitWithParent()
	if t.bench.opts.short {
		cmd.Env = append(cmd.Env, shortVariable)
	}
	return cmd
}

// start starts a process, and returns the line that it prints when it is ready.
func (t *temporalProcesses) start(ctx context.Context, role string, flags ...string) (*os.Process, string, error) {
	cmd := t.command(ctx, role, flags...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, "", err
	}
	if err := cmd.Start(); err != nil {
		return nil, "", err
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		err = firstOf(cmd.Wait(), err)
		return nil, "", fmt.Errorf("start the %s: %w: %s", role, err, tail([]byte(stderr.String())))
	}
	t.started = append(t.started, cmd)
	return cmd.Process, strings.TrimSpace(line), nil
}

func (t *temporalProcesses) killAll() {
	for _, cmd := range t.started {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
}

// temporalQueue is a task queue with its worker.
type temporalQueue struct {
	temporalProcesses

	flags  []string
	worker *os.Process
}

func (q *temporalQueue) finish(ctx context.Context, workflow, url string) error {
	if out, err := q.command(ctx, "client", append([]string{"-workflow", workflow, "-url", url}, q.flags...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, tail(out))
	}
	return nil
}

func (q *temporalQueue) replace(ctx context.Context, sig os.Signal) error {
	if _, _, err := q.start(ctx, "worker", q.flags...); err != nil {
		return err
	}
	return q.worker.Signal(sig)
}
