package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) failoverAcknowledge() *cobra.Command {
	var a acknowledgement
	var closedAt int64
	cmd := &cobra.Command{
		Use: "acknowledge --fenced --reason REASON", Short: "Accept this server as the primary and resume writes", Example: `  leasehold failover status
  leasehold failover acknowledge --fenced --reason "db-1 has no power"`,
		Args: noArgs,
		Long: `Accept this server as the primary after a failover, a restore or an unrecognized
restart.

First fence the old primary: power it off, disconnect it or remove its data.
Confirm this with --fenced; Leasehold cannot verify it. If a dump has replaced
the database, there is nothing left to fence.

The command runs doctor, increments the incarnation (in the witness first),
marks dispatching operations as unknown, ends all leases and raises their
epochs.

If committed data may be lost, use "leasehold failover recover", which includes
this step. Either holds the calls that may have been sent.

After a planned move, --closed-at takes the heartbeat that "leasehold failover
close" has printed. It states that nothing has run on any copy of the database
since, so nothing is held even without a witness.

Exits with code 4 if there is nothing to acknowledge, doctor finds an error, or
commits are waiting for a missing standby.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if err := a.check(e.reason); err != nil {
			return err
		}
		s, w, err := e.failoverState(ctx, st)
		if err != nil {
			return err
		}
		if s.acknowledgeable() && cmd.Flags().Changed("closed-at") {
			if *s.Loss, err = contract.AfterPlannedMove(s.Contract, *cmp.Or(s.Water, &store.Beat{}), closedAt); err != nil {
				return conflictError{fmt.Errorf("--closed-at: %w", err)}
			}
		}
		if err := e.printFailoverState(s); err != nil {
			return err
		}
		done, err := e.acknowledge(ctx, st, s, w, a)
		if err != nil {
			return err
		}
		e.say("started incarnation %d: %d operations marked unknown, %d lease epochs raised, %d operations held", done.Incarnation,
			done.Doubts, done.Raised, done.Held)
		if s.lost() {
			e.nameLostTicks(ctx, st)
			e.nameHeld(ctx, st)
			e.say("until the recovery releases them, these also wait: further calls and undos of unfinished or retried tasks, except plan steps " +
				"that an idempotency key protects, and new calls of tools with once_within in every task")
		}
		if a.noDispatch {
			e.say("nothing is sent until the gate is opened")
		}
		defer e.sayNextStep(ctx, st)
		return e.printPairs(done, []pair{
			{"incarnation", strconv.FormatInt(int64(done.Incarnation), 10)},
			{"in doubt", strconv.FormatInt(done.Doubts, 10)},
			{"raised", strconv.FormatInt(done.Raised, 10)},
			{"held", strconv.FormatInt(done.Held, 10)},
		})
	})
	a.addFlags(cmd)
	cmd.Flags().BoolVar(&a.noDispatch, "no-dispatch", false, `let runs and operators continue, but send nothing until "failover open"`)
	cmd.Flags().Int64Var(&closedAt, "closed-at", 0, "confirm that nothing has run since the gate was closed at this heartbeat")
	return cmd
}

// acknowledgement has an operator's choices for "failover acknowledge" or "failover recover".
type acknowledgement struct{ fenced, despiteDoctor, noDispatch, deferSuccess bool }

func (a *acknowledgement) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.fenced, "fenced", false, "confirm that the old primary cannot accept writes")
	cmd.Flags().BoolVar(&a.despiteDoctor, "despite-doctor", false, "continue even if doctor finds errors")
}

func (a *acknowledgement) check(reason string) error {
	switch {
	case reason == "":
		return usageError{errors.New("--reason must be given")}
	case !a.fenced:
		return usageError{errors.New("--fenced must be given: first make sure that the old primary cannot accept writes")}
	}
	return nil
}

// acknowledge starts the next incarnation, first in the witness w and then in the database.
func (e *env) acknowledge(ctx context.Context, st *control.Service, s failoverState, w contract.Witness, a acknowledgement) (store.Acknowledged, error) {
	if !s.acknowledgeable() {
		return store.Acknowledged{}, fmt.Errorf("%w: there is nothing to acknowledge", protocol.ErrConflict)
	}
	if s.Contract.Stuck {
		// Commits are waiting for a standby, and none is connected. The acknowledgement's commit would block until it
		// is cancelled. It would then be visible only on this server, and this command's later steps would not run.
		return store.Acknowledged{}, fmt.Errorf("%w: %s", protocol.ErrGateClosed, contract.Stuck)
	}
	if err := e.checkLedger(ctx, st); err != nil && !a.despiteDoctor {
		return store.Acknowledged{}, fmt.Errorf("%w (use --despite-doctor to continue)", err)
	}
	next, water, err := contract.Reserve(w, s.Contract.Incarnation)
	if err != nil {
		return store.Acknowledged{}, err
	}
	return st.AcknowledgeFailover(ctx, store.Acknowledgement{
		Seen: s.Contract.Incarnation, Next: next, Lost: s.lost(), Water: water, By: e.by(),
		NoDispatch: a.noDispatch, LookUp: true, DeferSuccess: a.deferSuccess,
	})
}

// nameLostTicks counts and prints the ticks that the loss has dropped. Like nameHeld, it returns no error.
func (e *env) nameLostTicks(ctx context.Context, st *control.Service) {
	uncounted := st.CountLostTicks(ctx, e.by())
	ticks, err := st.LostTicks(ctx)
	for _, note := range (control.RecoveryState{LostTicks: ticks}).TickNotes() {
		e.say("%s", note)
	}
	if err := errors.Join(uncounted, err); err != nil {
		e.say("cannot list the dropped ticks of schedules: %v", err)
	}
}

// nameHeld prints how many operations of each tool wait because of lost history. It returns no error,
// because the command that calls it has already succeeded.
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

// checkLedger runs the ledger checks of `leasehold doctor` on the newest runs, and fails if they find an error.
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
