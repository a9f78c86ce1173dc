package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// job selects the role of a child process. A role needs its own process if it is killed or its
// memory is measured.
type job struct {
	Role  string        `json:"role"` // worker or dispatcher
	DSN   string        `json:"dsn"`
	Slots int           `json:"slots"`
	TTL   time.Duration `json:"ttl"`
	// ParkAfter is 50 ms if zero.
	ParkAfter time.Duration `json:"park_after"`
}

// childMain implements `bench child JOB`. It runs the role until standard input closes, so that it
// cannot outlive its parent. For each input line it prints its CPU time in nanoseconds.
func childMain(ctx context.Context, args []string) int {
	var j job
	if err := json.Unmarshal([]byte(args[0]), &j); err != nil {
		fmt.Fprintln(os.Stderr, "bench child:", err)
		return 2
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			var usage syscall.Rusage
			if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
				return
			}
			fmt.Println(usage.Utime.Nano() + usage.Stime.Nano())
		}
	}()
	if os.Getenv("GOGC") == "" {
		go limitHeap(ctx)
	}
	if err := j.run(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "bench child:", err)
		return 1
	}
	return 0
}

// limitHeap applies the soft memory limit of the shipped processes (internal/app):
// twice the live memory, and at least 256 MiB.
func limitHeap(ctx context.Context) {
	ceiling := debug.SetMemoryLimit(-1)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	for wait(ctx, 250*time.Millisecond) == nil {
		metrics.Read(live)
		debug.SetMemoryLimit(min(max(256<<20, 2*int64(live[0].Value.Uint64()+live[1].Value.Uint64())), ceiling))
	}
}

func (j job) run(ctx context.Context) error {
	st, err := store.Open(ctx, store.Config{DSN: j.DSN, MaxConns: workerConns, AppName: "bench child", Logger: quiet()})
	if err != nil {
		return err
	}
	defer st.Close()
	if j.Role == "worker" {
		cfg := worker.DefaultConfig()
		cfg.Slots, cfg.DrainTimeout, cfg.ParkAfter = j.Slots, time.Second, cmp.Or(j.ParkAfter, 50*time.Millisecond)
		cfg.Name = "bench-child"
		cfg.Tools = map[string]tools.Capabilities{echoTool: echoPromises}
		timing(&cfg, j.TTL)
		w, err := worker.New(cfg, st, []workflow.Workflow{waitingFlow(), parkingFlow(), agentFlow()}, quiet(), worker.Metrics{})
		if err != nil {
			return err
		}
		return w.Run(ctx)
	}
	reg, err := echoRegistry(j.Slots, silent{})
	if err != nil {
		return err
	}
	cfg := dispatcher.DefaultConfig()
	cfg.ClaimBatch, cfg.DrainTimeout, cfg.ClaimTTL = 100, time.Second, 5*time.Minute
	disp, err := dispatcher.New(cfg, st, reg, quiet(), dispatcher.Hooks{})
	if err != nil {
		return err
	}
	return disp.Run(ctx)
}

// timing derives the heartbeat settings from a lease TTL. Zero keeps the defaults.
func timing(cfg *worker.Config, ttl time.Duration) {
	if ttl > 0 {
		cfg.LeaseTTL, cfg.HeartbeatInterval, cfg.HeartbeatTimeout, cfg.TrustMargin = ttl, ttl/6, ttl/12, ttl/12
	}
}

// waitingFlow waits in one of two ways. With the input {"sleep":true}, it stores 6 kB and parks on
// a call, so that the worker caches it. Otherwise it blocks in a step until its lease ends.
func waitingFlow() workflow.Workflow {
	return workflow.New(benchFlow, func(ctx context.Context, run *workflow.Run) (any, error) {
		var in struct {
			Sleep bool `json:"sleep"`
		}
		if err := run.Input(&in); err != nil {
			return nil, err
		}
		if in.Sleep {
			for _, id := range []protocol.StepID{"a", "b", "c"} {
				if _, err := run.Do(ctx, id, func(context.Context) (any, error) { return result2kB, nil }); err != nil {
					return nil, err
				}
			}
			return run.Call(ctx, "wait", echoTool, body200)
		}
		return run.Do(ctx, "work", func(ctx context.Context) (any, error) {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		})
	})
}

// silent is a tool that does not respond before the deadline.
type silent struct{}

func (silent) Call(ctx context.Context, _ tools.Request) tools.Outcome {
	<-ctx.Done()
	return tools.Outcome{Kind: tools.Unknown, Detail: "no answer"}
}

// child is a running role.
type child struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout io.Reader
	err    strings.Builder
}

func startChild(ctx context.Context, j job) (*child, error) {
	text, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := &child{cmd: exec.CommandContext(ctx, self, "child", string(text))}
	c.cmd.Stderr = &c.err
	if c.stdin, err = c.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if c.stdout, err = c.cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	return c, c.cmd.Start()
}

// cpu returns the child's CPU time. /proc has a resolution of only 10 ms.
func (c *child) cpu() (time.Duration, error) {
	var used time.Duration
	_, err := fmt.Fprintln(c.stdin)
	if err == nil {
		_, err = fmt.Fscanln(c.stdout, &used)
	}
	if err != nil {
		return 0, fmt.Errorf("read the child's CPU time: %w", err)
	}
	return used, nil
}

// kill stops the child without any cleanup.
func (c *child) kill() error {
	err := c.cmd.Process.Kill()
	_ = c.cmd.Wait() // the error only reports the signal
	return err
}

// rss returns the child's current and peak resident memory in bytes.
func (c *child) rss() (now, peak float64, err error) {
	f, err := os.Open("/proc/" + strconv.Itoa(c.cmd.Process.Pid) + "/status")
	if err != nil {
		return 0, 0, errors.Join(err, errors.New(c.err.String()))
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ":")
		if name != "VmRSS" && name != "VmHWM" {
			continue
		}
		kb, err := strconv.ParseFloat(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 64)
		if err != nil {
			return 0, 0, err
		}
		if name == "VmRSS" {
			now = kb * 1024
		} else {
			peak = kb * 1024
		}
	}
	return now, peak, nil
}
