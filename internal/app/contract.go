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
	"github.com/leasehold/leasehold/internal/contract"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// lookTimeout bounds one look at the contract, and one beat: below the 2 s after
	// which nothing is claimed without one.
	lookTimeout = 1500 * time.Millisecond
	// fencedLimit bounds the command that proves that an old primary is fenced.
	fencedLimit = 10 * time.Second
)

// ContractConfig is the configuration's contract.
func ContractConfig(c config.Contract) contract.Config {
	cc := contract.Config{
		Durability: store.Durability(c.Durability), Interval: c.Interval, Timeout: lookTimeout,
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

// fenced asks the operator's command.
func fenced(ctx context.Context, argv []string) error {
	if len(argv) == 0 {
		return errors.New("contract.fenced_command is not set")
	}
	ctx, stop := context.WithTimeout(ctx, fencedLimit)
	defer stop()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	// A group of its own, ended as a whole: it is asked again and again.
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

// watched returns run with somebody beside it who looks at the database contract
// until run has ended: a reconciler's also keeps it.
func (p *process) watched(st *store.Store, run func(context.Context) error) func(context.Context) error {
	m := telemetry.NewContract(p.registry, contract.Reasons()...)
	cfg := ContractConfig(p.cfg.Contract)
	hooks := contract.Hooks{
		Beat: p.health.Beat,
		Looked: func(r contract.Report) {
			gate := r.Contract.State
			if r.Contract.Difference != "" {
				gate = "closed" // by itself, whatever an operator has set
			}
			m.Looked(r.Broken, gate, int64(r.Contract.Incarnation), time.Now())
		},
		Beaten: func(b store.Beat) { m.Beaten(contract.Position(b.LSN), time.Now()) },
	}
	p.health.Loop(contract.LoopWatch, 10*cfg.Interval+fencedLimit+2*time.Minute)
	watch := contract.NewWatcher(cfg, st, p.log, hooks)
	look := watch.Run
	if p.role.Name == config.RoleReconciler {
		k := contract.NewKeeper(cfg, st, p.log, hooks)
		watch, look = k.Watcher, k.Run
	}
	p.health.Require("contract", watch.Ready)
	return func(ctx context.Context) error {
		// It goes on while the role drains.
		looking, stop := context.WithCancel(context.WithoutCancel(ctx))
		var work errgroup.Group
		work.Go(func() error { return look(looking) })
		work.Go(func() error {
			defer stop()
			return run(ctx)
		})
		return work.Wait()
	}
}
