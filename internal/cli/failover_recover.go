package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/audit"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

type recoverOptions struct {
	acknowledgement

	assumeLoss       bool
	stoppedFor, wait time.Duration
}

func (e *env) failoverRecover() *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use: "recover --fenced --reason REASON", Short: "Resume work after a restore, or a failover that lost commits",
		Example: `  leasehold failover recover --fenced --reason "restored from a backup"`,
		Args:    noArgs,
		Long: `Resume work after a restore, or a failover that may have lost commits. Keep the
workers and reconcilers running. The command needs the tools' credentials and
the data keys, sends no call, and can be repeated.

It waits until the old database's calls have ended, acknowledges this database,
and records the calls that the tools' lookups and lists find. It then prints the
questions that only you can answer. Nothing is sent until you have confirmed
that the inputs of the lost period are repeated. "leasehold failover inputs"
lists those, and the tasks that are lost.

The witness cannot see a loss of less than one heartbeat. Under synchronous or
platform durability, add --assume-loss if this server is a restore, a clone or a
promoted read replica, or is in another region.

Never recover a copy that runs beside the original: it would repeat calls and
undos. See docs/operations/copies.md.

A call whose lookup keeps failing becomes a question. The command then prints
the questions, and exits with code 1. It also exits with code 1 if a list or the
lookup of an undo fails, and with code 4 if this server cannot be acknowledged.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if err := o.check(e.reason); err != nil {
			return err
		}
		if o.stoppedFor < 0 || o.wait < 0 {
			return usageError{errors.New("--stopped-for and --wait must not be negative")}
		}
		reg, err := e.remotes()
		if err != nil {
			return err
		}
		return errors.Join(e.recoverHistory(ctx, st, reg, o), reg.Close())
	})
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&o.assumeLoss, "assume-loss", false, "recover even if the witness shows no loss")
	cmd.Flags().DurationVar(&o.stoppedFor, "stopped-for", 0, "how long ago the old database stopped serving, which shortens the first wait")
	cmd.Flags().DurationVar(&o.wait, "wait", 2*time.Minute, "how long to wait for runs and lookups that make no progress")
	return cmd
}

func (e *env) recoverHistory(ctx context.Context, st *control.Service, reg *tools.Registry, o recoverOptions) error {
	acknowledged, err := e.acknowledgeIfNeeded(ctx, st, reg, o)
	if err != nil {
		return err
	}
	progress, err := st.RecoveryProgress(ctx)
	if err != nil {
		return err
	}
	if !progress.Unfinished && o.assumeLoss && !acknowledged {
		return conflictError{errors.New("--assume-loss: the gate is open, and no recovery is in progress. If this server has not been recovered yet, " +
			"it may be repeating calls: run `leasehold failover close`, and then this command")}
	}
	if !progress.Unfinished {
		e.say("no lost commit is known. If you have restored a snapshot of the whole host, stop the dispatchers now: see docs/operations/restore.md")
		_, err := e.showQuestions(ctx, st, 0)
		return err
	}
	if err := errors.Join(st.StartRecovery(ctx), st.CountLostTicks(ctx, e.by())); err != nil {
		return err
	}
	a, err := e.newAuditor(ctx, st, reg, true)
	if err != nil {
		return err
	}
	e.say("comparing with the services, and letting the runs catch up, which needs running workers and reconcilers")
	a.SetPeriod(defaultAuditPeriod, false)
	found, failed := a.Run(ctx, o.wait)
	if failed != nil && !errors.Is(failed, audit.ErrLookups) {
		return fmt.Errorf("the comparison is incomplete, so correct this and repeat the command: %w", failed)
	}
	if err := a.RecordLists(ctx); err != nil {
		return err
	}
	for _, line := range audit.Remedies(found) {
		e.say("%s (failover audit -o tsv lists them)", line)
	}
	state, err := e.showQuestions(ctx, st, o.wait)
	if err != nil || failed == nil || !state.AwaitsLookups() {
		return err
	}
	return fmt.Errorf("%w\nReconcilers repeat them, and ask about the calls meanwhile. Correct the error and wait, or answer the questions", failed)
}

func (e *env) acknowledgeIfNeeded(ctx context.Context, st *control.Service, reg *tools.Registry, o recoverOptions) (acknowledged bool, err error) {
	s, w, err := e.failoverState(ctx, st)
	switch {
	case err != nil:
		return false, err
	case s.Contract.Standby || s.superseded() || (s.isNew() || s.isBehind()) && !s.acknowledgeable():
		return false, fmt.Errorf("%w: %s", protocol.ErrGateClosed, s.Broken)
	case !s.acknowledgeable():
		return false, nil
	}
	cfg, unloaded := e.load("")
	earlier, err := st.RecoveryProgress(ctx)
	if err := errors.Join(unloaded, err); err != nil {
		return false, err
	}
	if o.assumeLoss && !s.lost() {
		*s.Loss = contract.Loss{Verdict: contract.LossPossible, Why: "an operator assumes that commits after the last heartbeat are missing"}
	}
	e.say("data loss: %s: %s", s.Loss.Verdict, s.Loss.Why)
	if left := audit.InFlightLimit(cfg, reg) - o.stoppedFor; s.lost() && left > 0 {
		e.say("waiting %s for the calls that were in flight", left)
		loops.Sleep(ctx, left)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
	}
	// Keep dispatch stopped if commits may be lost, or if an earlier recovery is still unconfirmed. A
	// switchover during that recovery loses nothing itself, but must not let calls be sent.
	o.noDispatch = s.lost() || earlier.Unfinished && !earlier.Confirmed
	o.deferSuccess = true
	_, err = e.acknowledge(ctx, st, s, w, o.acknowledgement)
	return err == nil, err
}
