package app

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// contractTimeout bounds one contract poll or heartbeat. It is below the 2 s after which a
	// missing heartbeat stops claims.
	contractTimeout = 1500 * time.Millisecond
	// fencedLimit bounds contract.fenced_command.
	fencedLimit = 10 * time.Second
)

// ContractConfig converts the contract section of the configuration.
func ContractConfig(c config.Contract) contract.Config {
	cc := contract.Config{
		Durability: store.Durability(c.Durability), Interval: c.Interval, Timeout: contractTimeout,
		ReopenLossless: c.Reopen == "lossless",
	}
	switch {
	case c.WitnessFile != "":
		cc.Witness = contract.NewFile(c.WitnessFile)
	case c.WitnessConfigMap != "":
		cc.Witness = contract.NewConfigMap(c.WitnessConfigMap, "")
	}
	if cc.ReopenLossless {
		cc.Fenced = func(ctx context.Context) error {
			if c.PlatformFences && len(c.FencedCommand) == 0 {
				return nil
			}
			return fenced(ctx, c.FencedCommand)
		}
	}
	return cc
}

// fenced runs the operator's command, which succeeds if the old primary is fenced.
func fenced(ctx context.Context, argv []string) error {
	if len(argv) == 0 {
		return errors.New("contract.fenced_command is not set")
	}
	ctx, stop := context.WithTimeout(ctx, fencedLimit)
	defer stop()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	// Kill the whole process group on timeout. The command runs repeatedly, so orphans would
	// accumulate.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("contract.fenced_command: %w: %.200s", err, out)
	}
	return nil
}

// sessionUsable reports a login or session setting that makes every call of the role fail.
func (p *process) sessionUsable(ctx context.Context) error {
	st, err := p.database.current()
	if err != nil {
		return err
	}
	return st.CheckSession(ctx, string(p.role.Name))
}

// watched wraps run so that a contract.Watcher checks the database for a failover until run returns. A reconciler uses a
// contract.Keeper instead, which also commits heartbeats and can reopen the gate.
func (p *process) watched(st *store.Store, run func(context.Context) error) func(context.Context) error {
	m := telemetry.NewContract(p.registry, contract.Reasons()...)
	cfg := ContractConfig(p.cfg.Contract)
	cfg.StateFolder = contract.StateFolder()
	hooks := contract.Hooks{
		Beat: p.health.Beat,
		Looked: func(r contract.Report) {
			gate := r.Contract.State
			if r.Contract.Difference != "" {
				gate = "closed" // a failover or restore closes the gate, regardless of its stored state
			}
			m.Looked(r.Broken, gate, int64(r.Contract.Incarnation), time.Now())
		},
		Beaten: func(b store.Beat) { m.Beaten(contract.Position(b.LSN), time.Now()) },
	}
	p.health.Loop(contract.LoopWatch, 10*cfg.Interval+fencedLimit+2*time.Minute)
	watch := contract.NewWatcher(cfg, st, p.log, hooks)
	watchLoop := watch.Run
	if p.role.Name == config.RoleReconciler {
		k := contract.NewKeeper(cfg, st, p.log, hooks)
		watch, watchLoop = k.Watcher, k.Run
	}
	p.health.Require("contract", watch.Ready)
	return func(ctx context.Context) error {
		// Keep watching while the role drains.
		watching, stop := context.WithCancel(context.WithoutCancel(ctx))
		var work errgroup.Group
		work.Go(func() error { return watchLoop(watching) })
		work.Go(func() error {
			defer stop()
			watch.AwaitComparison(ctx)
			if ctx.Err() != nil {
				return nil // stopped before the role started
			}
			return run(ctx)
		})
		return work.Wait()
	}
}
