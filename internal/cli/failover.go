package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) failoverCommand() *cobra.Command {
	return group("failover", "Manage database switchovers, failovers and restores",
		e.failoverStatus(), e.failoverRecover(), e.failoverQuestions(), e.failoverAnswer(), e.failoverInputs(),
		e.failoverClose(), e.failoverOpen(), e.failoverAcknowledge(), e.failoverAudit(), e.failoverRelease(), e.failoverDurability())
}

// failoverState is the state of the database and its witness.
type failoverState struct {
	Contract store.Contract     `json:"database"`
	Water    *store.Beat        `json:"witness,omitempty"`
	Loss     *contract.Loss     `json:"loss,omitempty"` // set while an acknowledgement is pending
	Counts   store.FailoverView `json:"operations"`
	// Broken explains why some or all writes are blocked, or is empty.
	Broken string `json:"broken,omitempty"`
}

// witness returns the configured witness, or nil.
func (e *env) witness() (contract.Witness, error) {
	cfg, err := e.load(config.RoleOperator)
	if err != nil {
		return nil, err
	}
	return app.ContractConfig(cfg.Contract).Witness, nil
}

func (e *env) failoverState(ctx context.Context, st *control.Service) (s failoverState, w contract.Witness, err error) {
	if w, err = e.witness(); err != nil {
		return s, nil, err
	}
	var water store.Beat
	if w != nil {
		if water, err = w.Read(); err != nil {
			return s, nil, err
		}
		s.Water = &water
	}
	if s.Contract, err = st.Contract(ctx); err != nil {
		return s, nil, err
	}
	if s.Counts, err = st.FailoverView(ctx); err != nil {
		return s, nil, err
	}
	if w == nil && s.isCopyOrRestart() {
		if err := s.compareWithFile(ctx, st); err != nil {
			return s, nil, err
		}
	}
	c := s.Contract
	switch {
	case c.Standby:
		s.Broken = "this server is a standby"
	case s.isNew():
		s.Broken = contract.NewDatabase
	case s.isBehind():
		s.Broken = contract.Behind
	case s.superseded():
		s.Broken = fmt.Sprintf("the witness has incarnation %d, but this database has %d: this is an old primary, or an acknowledgement was not finished",
			water.Incarnation, c.Incarnation)
	case s.isCopyOrRestart():
		s.Broken = contract.CopyOrRestart
	case c.Difference != "":
		s.Broken = c.Difference
	case c.State != "open":
		s.Broken = "the gate is " + c.State + ": " + c.Reason
	case c.Durability != store.DurabilityAsynchronous && c.StandbyTrouble != "":
		s.Broken = c.StandbyTrouble
	case c.Stuck:
		s.Broken = contract.Stuck
	case c.ReadOnly:
		s.Broken = "this server is read-only (default_transaction_read_only)"
	}
	s.Contract.WorkRuns = s.Broken == "" // the database does not know the witness
	if s.acknowledgeable() {
		loss := contract.Missing(c, water)
		s.Loss = &loss
	}
	return s, w, nil
}

// compareWithFile finds a loss that this host's reconciler would report if it ran.
func (s *failoverState) compareWithFile(ctx context.Context, st *control.Service) (err error) {
	missing := contract.MissingFromFile(ctx, contract.StateFolder(), st.ServerAddress(), s.Contract)
	if missing == 0 {
		return nil
	}
	// A reconciler may have reopened the gate, and recorded that heartbeat, since the database was read.
	if s.Contract, err = st.Contract(ctx); err == nil && s.isCopyOrRestart() {
		s.Contract.MissingBeat = missing
		s.Contract.Difference = fmt.Sprintf("this database was restored or copied: it lacks heartbeat %d, which a reconciler on this host has recorded", missing)
	}
	return err
}

// acknowledgeable reports whether the gate is closed on a primary, so that a new incarnation can
// start.
func (s failoverState) acknowledgeable() bool {
	return !s.Contract.Standby && (s.Contract.Difference != "" || s.Contract.State == "closed")
}

// lost reports whether an acknowledgement is pending, and commits may be missing.
func (s failoverState) lost() bool { return s.Loss != nil && s.Loss.Verdict != contract.LossNone }

// isNew reports whether the witness belongs to another database, which this one has replaced.
func (s failoverState) isNew() bool { return s.Water != nil && contract.IsNew(s.Contract, *s.Water) }

// isBehind reports whether the witness is ahead of this database, and no reconciler has closed the gate for that yet.
func (s failoverState) isBehind() bool {
	return s.Water != nil && contract.IsBehind(s.Contract, *s.Water)
}

// lostWitness reports whether the server has changed, and the witness is empty although the database has had one.
func (s failoverState) lostWitness() bool {
	return s.Water != nil && contract.LostWitness(s.Contract, *s.Water)
}

// isCopyOrRestart reports whether only an operator can tell if this server is a copy, or the original after a restart.
func (s failoverState) isCopyOrRestart() bool {
	if s.Water == nil { // only the reconcilers have heartbeats, and one of them may have found a loss
		return s.Contract.MissingBeat == 0 && contract.IsCopyOrRestart(s.Contract, store.Beat{})
	}
	return contract.IsCopyOrRestart(s.Contract, *s.Water)
}

// superseded reports whether the witness has a newer incarnation than this database. Either this
// server is an old primary, or an acknowledgement was interrupted after it had updated the witness.
func (s failoverState) superseded() bool {
	return s.Water != nil && s.Water.Incarnation > s.Contract.Incarnation && s.Contract.Difference == ""
}

func (e *env) failoverStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the database server's identity and whether writes are allowed", Example: `  leasehold failover status`,
		Args: noArgs,
		Long: `Show the database server's identity, the gate's state, the last WAL position
recorded by the witness, and the operations held after a failover. Like every
failover command, it ends with the next step.

Exits with code 4 if writes or sends are blocked.`,
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
			s, _, err := e.failoverState(ctx, st)
			if err != nil {
				return err
			}
			if err := e.printFailoverState(s); err != nil {
				return err
			}
			e.sayNextStep(ctx, st)
			if s.Broken != "" {
				return fmt.Errorf("%w: %s", protocol.ErrGateClosed, s.Broken)
			}
			return nil
		}),
	}
}

func (e *env) printFailoverState(s failoverState) error {
	c := s.Contract
	gate := c.State
	if c.Drained {
		gate += ", drained"
	}
	if c.Difference != "" {
		gate = "closed automatically"
	}
	pairs := []pair{
		{"gate", gate},
		{"reason", s.Broken},
		{"incarnation", strconv.FormatInt(int64(c.Incarnation), 10)},
		{"durability", string(c.Durability)},
		{"server", serverText(c.Live)},
		{"expected", serverText(c.Known)},
		{"WAL position", c.LSN},
		{"replayed", c.Replayed},
		{"heartbeat", fmt.Sprintf("%d at %s", c.Beat.Number, c.Beat.LSN)},
	}
	if s.Water == nil {
		pairs = append(pairs, pair{"witness", "none (contract.witness_file)"})
	} else {
		pairs = append(pairs, pair{"witness", fmt.Sprintf("incarnation %d, heartbeat %d at %s, epochs up to %d, at %s",
			s.Water.Incarnation, s.Water.Number, s.Water.LSN, s.Water.TopEpoch, stamp(s.Water.At))})
	}
	if s.Loss != nil {
		pairs = append(pairs, pair{"data loss", s.Loss.Verdict + ": " + s.Loss.Why})
		if s.Loss.Verdict == contract.LossCertain {
			pairs = append(pairs, pair{"missing", fmt.Sprintf("%d heartbeats, %d bytes of WAL", s.Loss.Beats, s.Loss.Bytes)})
		}
	}
	n := s.Counts
	pairs = append(pairs,
		pair{"sending", strconv.FormatInt(n.Sending, 10)},
		pair{"unknown", strconv.FormatInt(n.Unknown, 10)},
		pair{"held", fmt.Sprintf("%d operations, and new operations of %d tasks", n.Held, n.Tasks)},
		pair{"orphans", fmt.Sprintf("%d operations with evidence but no ledger row (leasehold doctor)", n.Orphans)})
	return e.printPairs(s, pairs)
}

func serverText(i store.ServerIdentity) string {
	timeline := i.Timeline
	if timeline == "" {
		timeline = "none"
	}
	return fmt.Sprintf("system %s, timeline %s, started %s", i.System, timeline, stamp(i.Start))
}

func (e *env) failoverClose() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "close --reason REASON", Short: "Stop all writes before a planned switchover", Example: `  leasehold failover close --reason "switchover to db-2"`,
		Args: noArgs,
		Long: `Close the gate before a planned switchover and wait for writes in progress. No
data is lost if the new primary has the WAL up to the position shown. To cancel
the switchover, run "leasehold failover open".

Exits with code 4 if writes are still in progress after --wait. The gate then
stays closed, and you can repeat the command.

It first waits, with the gate unchanged, for slow application transactions that
have submitted a task. If they outlast --wait, it also exits with code 4.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if e.reason == "" {
			return usageError{errors.New("--reason must be given")}
		}
		if err := awaitSubmissions(ctx, st, wait); err != nil {
			return err
		}
		look, err := st.CloseGate(ctx, e.by())
		if err != nil {
			return err
		}
		if err := drained(ctx, look, wait); errors.Is(err, protocol.ErrGateClosed) {
			e.say("the gate is closed, and no reconciler will open it. The server had changed before, so this does not rule out a loss")
			e.sayNextStep(ctx, st)
			return err
		} else if err != nil {
			return err
		}
		s, w, err := e.failoverState(ctx, st)
		if err != nil {
			return err
		}
		if s.isNew() || s.isBehind() { // a heartbeat would hide that
			return fmt.Errorf("%w: %s", protocol.ErrGateClosed, s.Broken)
		}
		// Record the old primary's final WAL position for the witness and the operator.
		b, err := st.Beat(ctx, time.Time{}, store.DurabilityAsynchronous, true)
		if err != nil {
			return err
		}
		if w != nil {
			if _, err := w.Advance(b); err != nil {
				return err
			}
		}
		c, err := st.Contract(ctx)
		if err != nil {
			return err
		}
		e.say("the gate is closed and all writes have finished; WAL position %s", c.LSN)
		e.say("for a move or a major upgrade, keep the number of the last heartbeat: %d", c.Beat.Number)
		defer e.sayNextStep(ctx, st)
		return e.printPairs(c, []pair{{"gate", "closed, drained"}, {"WAL position", c.LSN}, {"heartbeat", strconv.FormatInt(c.Beat.Number, 10)}})
	})
	cmd.Flags().DurationVar(&wait, "wait", 30*time.Second, "how long to wait for writes in progress")
	return cmd
}

// awaitSubmissions waits, before the gate is closed, for application transactions that have submitted a task and not committed.
// Waiting for them after closing the gate would keep the workers stopped for as long as those transactions last.
func awaitSubmissions(ctx context.Context, st *control.Service, wait time.Duration) error {
	for limit := time.After(wait); ; {
		open, err := st.OpenSubmissions(ctx, time.Second)
		if err != nil || len(open) == 0 {
			return err
		}
		select {
		case <-limit:
			return fmt.Errorf("%w: %s has submitted a task and not committed; the gate is unchanged", protocol.ErrBusy, open[0])
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// drained waits until all writes that passed the gate before it closed have finished.
func drained(ctx context.Context, look func(context.Context) (int64, bool, error), wait time.Duration) error {
	ctx, stop := context.WithTimeout(ctx, wait)
	defer stop()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var left int64
	for {
		n, done, err := look(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			return err
		case err == nil && done:
			return nil
		case err == nil:
			left = n
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %d transactions that began before the gate was closed are still running", protocol.ErrBusy, left)
		case <-tick.C:
		}
	}
}

func (e *env) failoverOpen() *cobra.Command {
	var original bool
	cmd := &cobra.Command{
		Use: "open --reason REASON", Short: "Reopen the gate on the same server", Example: `  leasehold failover open --reason "switchover called off"`,
		Args: noArgs,
		Long: `Reopen the gate on the same server, after a cancelled switchover or an
acknowledgement with --no-dispatch. On a new primary, first use "leasehold
failover acknowledge".

If the witness or the reconcilers' heartbeat files were lost, a restarted server
looks like a copy, and stays closed. --original-server confirms that it is the
original, with all its data, and returns the gate to its state before the
restart. On a copy or a restored disk, that would repeat calls.`,
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
			if e.reason == "" {
				return usageError{errors.New("--reason must be given")}
			}
			s, _, err := e.failoverState(ctx, st)
			if err != nil {
				return err
			}
			if original && s.isCopyOrRestart() {
				if s, err = e.acceptRestart(ctx, st, s.Contract); err != nil {
					return err
				}
				if s.Contract.Difference == "" && s.Contract.State != "open" { // a recovery may be under way, and opening the gate would skip its confirmation
					e.say("the gate is still %s, as before the restart", s.Contract.State)
					e.sayNextStep(ctx, st)
					return nil
				}
			}
			if s.isNew() || s.isCopyOrRestart() {
				return fmt.Errorf("%w: %s", protocol.ErrConflict, s.Broken)
			}
			if s.Contract.Difference != "" || s.superseded() || s.isBehind() {
				return fmt.Errorf("%w: %s; see `leasehold failover status`, and acknowledge it", protocol.ErrConflict, s.Broken)
			}
			if err := st.SetGate(ctx, "open", e.by()); err != nil {
				return err
			}
			e.say("the gate is open")
			e.sayNextStep(ctx, st)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&original, "original-server", false, "confirm that this server was only restarted")
	return cmd
}

// acceptRestart records the server's new start time, as a reconciler does after a restart, and returns the new state.
func (e *env) acceptRestart(ctx context.Context, st *control.Service, seen store.Contract) (failoverState, error) {
	by := e.by()
	if err := st.AcceptOriginal(ctx, seen.MissingBeat, by.Name, by.Reason); err != nil {
		return failoverState{}, err
	}
	s, _, err := e.failoverState(ctx, st)
	return s, err
}

func (e *env) failoverDurability() *cobra.Command {
	return &cobra.Command{
		Use: "durability synchronous|platform|asynchronous --reason REASON", Short: "Set which commits a failover is trusted to keep",
		Long: `Set which commits a failover is trusted to keep. With synchronous, claims require
a synchronous standby. With platform, the provider is trusted to keep every
commit. With asynchronous, a failover can lose committed data.

A reconciler whose contract.durability is higher raises the level again, so
change that setting first. The level cannot be raised between a failover and its
acknowledgement.`,
		Example: `  leasehold failover durability asynchronous --reason "one server for the weekend"`,
		Args:    exactArgs("synchronous, platform or asynchronous"),
		RunE: e.withControl(func(ctx context.Context, st *control.Service, args []string) error {
			if e.reason == "" {
				return usageError{errors.New("--reason must be given")}
			}
			if err := st.SetDurability(ctx, store.Durability(args[0]), e.by()); err != nil {
				return err
			}
			e.sayNextStep(ctx, st)
			return nil
		}),
	}
}
