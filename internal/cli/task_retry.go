package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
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
effect is repeated. --fresh starts the latest run from its beginning. If effects
of the task or its children were not undone, --fresh lists them and is refused
without --repeat-effects and --reason. The new run has no deadline.

--dry-run lists what would be reused, sent again and restarted. A failed step is
unclear if other steps followed it, or if the run's error does not wrap it.
--step names the ones to repeat, and --step= repeats none. Without it, such a
retry is refused. Never name a step that the workflow has replaced with another.

A task whose effects were undone cannot resume, and requires --fresh. These are
refused without --repeat-effects: a failure after which the workflow undid an
effect, a call of /mcp, and a child whose parent has acted on its failure or
still may. Retry the parent instead: that resumes its children.

Signals that the old run did not receive stay with it, unless --keep-signals is
given. "leasehold run show" lists them.`,
		Example: `  leasehold task retry order-1 --reason "the provider is back"
  leasehold task retry order-1 --dry-run
  leasehold task retry order-1 --step pay-ann --step ship/label --dry-run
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
	return e.withBulk(cmd, &store.BulkRequest{Action: store.BulkRetry})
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
		rows[i] = []string{string(s.StepID), s.Action, s.Target, retryNote(s)}
	}
	if err := e.print(plan, []string{"step", "action", "target", "note"}, rows); err != nil {
		return err
	}
	if more := plan.Total - len(plan.Steps); more > 0 {
		e.say("%d more steps are not listed", more)
	}
	e.listRisks(r, plan)
	switch plan.Refusal {
	case "":
		return nil
	case "effects_exist":
		return adviseRepeat(refusalError(plan.Message), r, plan)
	}
	return refusalError(plan.Message)
}

func retryNote(s store.RetryStep) string {
	switch {
	case s.CancelledBy != "":
		return "cancelled by " + s.CancelledBy
	case s.Unclear:
		return "unclear"
	case s.Repeats:
		return "repeats an effect"
	case s.Undone:
		return "undone"
	}
	return ""
}

// listRisks prints the effects that a retry would repeat, and the steps that would rely on an undone effect. For each
// failed step that would run again, it also prints the steps that followed the failure.
func (e *env) listRisks(r store.RetryTask, plan store.RetryPlan) {
	for _, step := range plan.Steps {
		if step.Outdated && step.Action == "keep_failure" {
			e.say("step %s would rely on another task's effect, which has been undone", step.StepID)
		}
	}
	for _, effect := range plan.Repeats {
		e.say("would be repeated: %s", cmp.Or(string(effect.OperationID), string(effect.TaskID)))
	}
	if more := plan.TotalRepeats - len(plan.Repeats); more > 0 {
		e.say("%d more effects are not listed", more)
	}
	for _, s := range plan.Steps {
		if sequels := plan.FollowedBy[s.StepID]; sequels != nil && s.Action != "keep_failure" && plan.Refusal == "" {
			e.say("step %s is repeated; its failure was followed by %v", s.StepID, sequels)
		}
	}
	e.warnOfRestarts(r, plan)
}

// adviseRepeat adds the command that overrides a refusal, if listRisks has shown every effect.
func adviseRepeat(refusal error, r store.RetryTask, plan store.RetryPlan) error {
	if plan.Command == "" {
		return fmt.Errorf("%w. There may be more. The flag --repeat-effects overrides this refusal", refusal)
	}
	// A server's plan.Command lacks the reason and --keep-signals.
	command := textfmt.RetryCommand{Task: r.TaskID, Fresh: r.Fresh, RepeatEffects: true, KeepSignals: r.KeepSignals, Steps: r.Steps, Reason: r.Actor.Reason}
	return fmt.Errorf("%w. To repeat them: %s", refusal, command)
}

// warnOfRestarts warns about the children that a retry restarts by default, although they were cancelled on purpose.
func (e *env) warnOfRestarts(r store.RetryTask, plan store.RetryPlan) {
	if r.Steps != nil || plan.Refusal != "" {
		return
	}
	for _, s := range plan.Steps {
		if s.CancelledBy != "" && s.Action == "restart" {
			e.say("warning: child %s restarts, although %s cancelled it; --step chooses what is repeated", s.StepID, s.CancelledBy)
		}
	}
}

func (e *env) retryTask(ctx context.Context, l ledger, r store.RetryTask) error {
	plan, err := l.PlanRetry(ctx, r)
	if err != nil {
		return err
	}
	e.listRisks(r, plan)
	before, readErr := l.GetTask(ctx, r.TaskID)
	run, err := l.RetryTask(ctx, r)
	var old store.RunView
	if readErr == nil {
		old, readErr = l.GetRun(ctx, before.ActiveRunID)
	}
	if _, ok := errors.AsType[*store.EffectsExistError](err); ok {
		if readErr == nil && old.CompensatedBy == nil {
			err = fmt.Errorf("%w. To resume after them, omit --fresh", err)
		}
		return adviseRepeat(err, r, plan)
	}
	if err != nil {
		return err
	}
	if readErr != nil {
		e.say("the task is retried; cannot read the old run's unreceived signals: %v", readErr)
	} else if len(old.UnreceivedSignals) > 0 {
		e.say("the new run does not get the signals that run %s left unreceived: %s. A child that starts again sends its own anew. "+
			"Send the others again if they matter; --keep-signals would have moved them",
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
