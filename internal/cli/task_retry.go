package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// retriedTask is the output of `task retry`.
type retriedTask struct {
	createdTask

	// UnreceivedSignals are those that stay with the old run.
	UnreceivedSignals map[string]int `json:"unreceived_signals,omitempty"`
}

func (e *env) taskRetry() *cobra.Command {
	var (
		r     store.RetryTask
		steps []string
	)
	cmd := &cobra.Command{
		Use:   "retry {TASK | FILTERS}",
		Short: "Start a new run of a finished task",
		Long: `Start a new run of a finished task.

By default it reuses the results and operation ids of finished steps, so no
effect is repeated. --fresh starts the latest run from its beginning. If earlier
effects succeeded, --fresh lists them and requires --repeat-effects and --reason.
The new run has no deadline.

--dry-run lists what would be reused, sent again and restarted. A failed step is
unclear if other calls followed it, or if the run's error does not wrap it.
--step names the ones to repeat. Without it, edition 2 refuses such a retry, and
edition 1 guesses.

A task whose effects were undone cannot resume. It requires --fresh,
--repeat-effects and --reason. A call of /mcp, and a child whose parent has acted
on its failure or still may, require the last two. Retry the parent instead: that
resumes its children.

Signals that the old run did not receive stay with it, unless --keep-signals is
given. "leasehold run show" lists them.`,
		Example: `  leasehold task retry order-1 --reason "the provider is back"
  leasehold task retry order-1 --dry-run
  leasehold task retry order-1 --step pay-ann --step ship/label
  leasehold task retry order-1 --keep-signals
  leasehold task retry --status failed --workflow order --dry-run`,
		Args: exactArgs("TASK"),
	}
	cmd.RunE = e.withLedger(func(ctx context.Context, l ledger, args []string) error {
		r.TaskID, r.Actor, r.Steps = protocol.TaskID(args[0]), e.by(), control.ChosenSteps(steps)
		if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
			return e.planRetry(ctx, l, r)
		}
		return e.retryTask(ctx, l, r)
	})
	cmd.Flags().StringArrayVar(&steps, "step", nil, "a failed step to repeat (repeatable); --step= repeats no unclear step")
	cmd.Flags().BoolVar(&r.Fresh, "fresh", false, "start from the beginning instead of resuming")
	cmd.Flags().BoolVar(&r.RepeatEffects, "repeat-effects", false, "retry even if that may repeat effects (needs --reason)")
	cmd.Flags().BoolVar(&r.KeepSignals, "keep-signals", false, "move the old run's unreceived signals to the new run")
	return e.withBulk(cmd, store.BulkRetry)
}

// refusalError is the refusal that a dry run has found.
type refusalError string

func (e refusalError) Error() string { return string(e) }
func (refusalError) Unwrap() error   { return protocol.ErrNotAllowed }

func (e *env) planRetry(ctx context.Context, l ledger, r store.RetryTask) error {
	plan, err := l.PlanRetry(ctx, r)
	if err != nil {
		return err
	}
	rows := make([][]string, len(plan.Steps))
	for i, s := range plan.Steps {
		var note string
		if s.CancelledBy != "" {
			note = "cancelled by " + s.CancelledBy
		} else if s.Unclear {
			note = "unclear"
		}
		rows[i] = []string{string(s.StepID), s.Action, s.Target, note}
	}
	if err := e.print(plan, []string{"step", "action", "target", "note"}, rows); err != nil {
		return err
	}
	if more := plan.Total - len(plan.Steps); more > 0 {
		e.say("%d more steps are not listed", more)
	}
	if plan.Refusal != "" {
		return refusalError(plan.Message)
	}
	e.warnOfGuesses(r, plan)
	return nil
}

// warnOfGuesses names what edition 2 would have asked about.
func (e *env) warnOfGuesses(r store.RetryTask, plan store.RetryPlan) {
	for _, s := range plan.Steps {
		switch {
		case r.Steps != nil || plan.Refusal != "":
		case s.CancelledBy != "" && s.Action == "restart":
			e.say("warning: child %s restarts, although %s cancelled it; --step chooses what is repeated", s.StepID, s.CancelledBy)
		case s.Unclear:
			e.say("warning: edition 1 guesses whether step %s is safe to repeat; --step chooses what is repeated", s.StepID)
		}
	}
}

func (e *env) retryTask(ctx context.Context, l ledger, r store.RetryTask) error {
	if plan, err := l.PlanRetry(ctx, r); err == nil { // an older server has no dry run
		e.warnOfGuesses(r, plan)
	}
	before, readErr := l.GetTask(ctx, r.TaskID)
	run, err := l.RetryTask(ctx, r)
	var old store.RunView
	if readErr == nil {
		old, readErr = l.GetRun(ctx, before.ActiveRunID)
	}
	if effects, ok := errors.AsType[*store.EffectsExistError](err); ok {
		for _, id := range effects.Effects {
			e.say("would be repeated: %s", id)
		}
		advice := "to repeat them, add --repeat-effects --reason TEXT"
		if readErr == nil && old.CompensatedBy == nil {
			advice += "; to resume after them, omit --fresh"
		}
		return fmt.Errorf("%w; %s", err, advice)
	}
	if err != nil {
		return err
	}
	if readErr != nil {
		e.say("the task is retried; cannot read the old run's unreceived signals: %v", readErr)
	} else if len(old.UnreceivedSignals) > 0 {
		e.say("the new run does not get the signals that run %s left unreceived: %s. Send them again if they matter; --keep-signals would have moved them",
			old.RunID, describeSignals(old.UnreceivedSignals))
	}
	out := retriedTask{createdTask{TaskID: r.TaskID, RunID: run}, old.UnreceivedSignals}
	return e.print(out, []string{"task", "run"}, [][]string{{string(r.TaskID), run.String()}})
}

// describeSignals lists signal names with their counts.
func describeSignals(counts map[string]int) string {
	names := slices.Sorted(maps.Keys(counts))
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%d)", name, counts[name])
	}
	return strings.Join(names, ", ")
}
