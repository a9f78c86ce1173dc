package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/audit"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) failoverAcknowledge() *cobra.Command {
	var fenced, despite, noDispatch bool
	cmd := &cobra.Command{
		Use: "acknowledge --fenced --reason REASON", Short: "Accept this server as the primary and resume writes", Example: `  leasehold failover status
  leasehold failover acknowledge --fenced --no-dispatch --reason "db-1 has no power"`,
		Args: noArgs,
		Long: `Accept this server as the primary after a failover, a restore or an unrecognized
restart.

First fence the old primary: power it off, disconnect it or remove its data.
Confirm this with --fenced; Leasehold cannot verify it. If a dump has replaced
the database, there is nothing left to fence.

The command runs doctor, increments the incarnation (in the witness first),
marks dispatching operations as unknown, ends all leases and raises their
epochs.

If committed data may be lost, it holds the calls that may have been sent and
that no idempotency key protects, and prints what waits. Then also give
--no-dispatch, so that nothing is sent until "leasehold failover open".

Exits with code 4 if there is nothing to acknowledge, doctor finds an error, or
commits are waiting for a missing standby.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		switch {
		case e.reason == "":
			return usageError{errors.New("--reason must be given")}
		case !fenced:
			return usageError{errors.New("--fenced must be given: first make sure that the old primary cannot accept writes")}
		}
		s, w, err := e.failoverState(ctx, st)
		if err != nil {
			return err
		}
		if err := e.printFailoverState(s); err != nil {
			return err
		}
		if !s.acknowledgeable() {
			return fmt.Errorf("%w: there is nothing to acknowledge", protocol.ErrConflict)
		}
		if s.Contract.Stuck {
			// The commit would block until it is cancelled, and then be visible only on this
			// server, with none of the later steps done.
			return fmt.Errorf("%w: %s", protocol.ErrGateClosed, contract.Stuck)
		}
		if err := e.checkLedger(ctx, st); err != nil && !despite {
			return fmt.Errorf("%w (use --despite-doctor to continue)", err)
		}
		lost := s.Loss.Verdict != contract.LossNone
		if lost {
			e.nameUnauditable(ctx, st)
		}
		next, water, err := contract.Reserve(w, s.Contract.Incarnation)
		if err != nil {
			return err
		}
		done, err := st.AcknowledgeFailover(ctx, store.Acknowledgement{
			Seen: s.Contract.Incarnation, Next: next, Lost: lost, Water: water, NoDispatch: noDispatch, By: e.by(),
		})
		if err != nil {
			return err
		}
		e.say("started incarnation %d: %d operations marked unknown, %d lease epochs raised, %d operations held", done.Incarnation,
			done.Doubts, done.Raised, done.Held)
		if lost {
			e.nameHeld(ctx, st)
			e.say("until the release, these also wait: further calls and undos of unfinished or retried tasks, except plan steps " +
				"that an idempotency key protects, and new calls of tools with once_within in every task")
		}
		if noDispatch {
			e.say("nothing is sent until: failover open")
		}
		defer e.sayNextStep(ctx, st)
		return e.printPairs(done, []pair{
			{"incarnation", strconv.FormatInt(int64(done.Incarnation), 10)},
			{"in doubt", strconv.FormatInt(done.Doubts, 10)},
			{"raised", strconv.FormatInt(done.Raised, 10)},
			{"held", strconv.FormatInt(done.Held, 10)},
		})
	})
	cmd.Flags().BoolVar(&fenced, "fenced", false, "confirm that the old primary cannot accept writes")
	cmd.Flags().BoolVar(&despite, "despite-doctor", false, "continue even if doctor finds errors")
	cmd.Flags().BoolVar(&noDispatch, "no-dispatch", false, `let runs and operators continue, but send nothing until "failover open"`)
	return cmd
}

// nameHeld prints how many operations of each tool wait because of lost history. It follows an action
// that has succeeded, so it does not fail.
func (e *env) nameHeld(ctx context.Context, st *control.Service) {
	names, failed := st.OpenTools(ctx)
	slices.Sort(names)
	for _, name := range names {
		held, err := st.HeldSinceFailover(ctx, name)
		failed = errors.Join(failed, err)
		if len(held) > 0 {
			e.say("%s: %d held, the oldest is %s", name, len(held), held[0].OperationID)
		}
	}
	if failed != nil {
		e.say("cannot list the held operations: %v", failed)
	}
}

// nameUnauditable prints the tools that need a manual comparison with the ledger. This machine may
// lack their credentials, which must not keep the gate closed.
func (e *env) nameUnauditable(ctx context.Context, st *control.Service) {
	reg, err := e.remotes()
	if err != nil {
		e.say("cannot audit any tool with this configuration: %v", err)
		return
	}
	found, err := audit.Unauditable(ctx, st, reg)
	if err := errors.Join(err, reg.Close()); err != nil {
		e.say("cannot determine which tools support an audit: %v", err)
	}
	for _, d := range found {
		if tool, _ := reg.Get(d.Tool); !tool.Capabilities.Query && tool.Capabilities.RetentionMS == 0 {
			e.say("%s cannot be audited and needs a manual comparison: it %s", d.Tool, d.Detail)
		}
	}
}

// checkLedger runs the doctor's ledger checks on the newest window, and fails if they find an error.
func (e *env) checkLedger(ctx context.Context, st *control.Service) error {
	found, covered, err := doctorWindows{runs: defaultDoctorRuns}.examine(ctx, st, store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorLedger}, Samples: 3})
	e.sayWindow(covered)
	bad := 0
	for _, f := range found {
		if f.Severity != store.SeverityError {
			continue
		}
		bad++
		e.say("%s: %s (%d)", f.Code, f.Title, f.Total)
	}
	switch {
	case bad > 0:
		return unhealthyError{bad}
	default:
		return err
	}
}
