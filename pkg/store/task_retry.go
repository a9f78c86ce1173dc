package store

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// EffectsExistError lists the succeeded effects that a fresh retry would repeat.
type EffectsExistError struct {
	TaskID  protocol.TaskID
	Effects []protocol.OperationID
}

func (e *EffectsExistError) Error() string {
	return fmt.Sprintf("task %q has %d succeeded effects or children that a fresh run would repeat", e.TaskID, len(e.Effects))
}

// Is makes the error match ErrNotAllowed.
func (e *EffectsExistError) Is(target error) bool { return target == protocol.ErrNotAllowed }

// -- name: RetryTask
const retryTaskSQL = `SELECT outcome, run_id, effects FROM leasehold.retry_task_v3($1, $2, $3, $4, $5, $6, $7)`

// RetryTask gives a task a new run and returns its id. The error is an *EffectsExistError, or wraps
// one of these:
//   - ErrNotFound.
//   - ErrRunLive: the task is running, or a descendant has yet to be cancelled.
//   - ErrOpenOperations: the message lists them.
//   - ErrNotAllowed: the task is archived or purged; it would build on effects that are undone; its parent or
//     caller may have acted on its outcome and RepeatEffects is not set; or Steps must choose among unclear steps.
//   - ErrInvalid: Steps names a step that has not failed.
func (s *Store) RetryTask(ctx context.Context, r RetryTask) (protocol.RunID, error) {
	_ = s.RelayChildUpdates(ctx) // the retry is refused if a cancellation stays pending
	// A second call after a lost reply would find the first call's run, and report it as live.
	got, err := queryRow(ctx, s, once(fmt.Sprintf("retry task %q", r.TaskID), retryTaskSQL,
		string(r.TaskID), r.Fresh, r.RepeatEffects, r.KeepSignals, r.steps(), r.Actor.Name, r.Actor.Reason), pgx.RowToStructByPos[retryOutcome])
	if err != nil {
		return protocol.RunID{}, err
	}
	if got.Outcome == "ok" {
		s.notifier.send(ChannelRuns)
	}
	return protocol.RunID(deref(got.Run)), got.err(r)
}

func (r RetryTask) steps() []string {
	if r.Steps == nil {
		return nil
	}
	return append([]string{}, textArray(*r.Steps)...)
}

// RetryPlan says what a retry would do with the steps that are recorded. The new run then takes the steps
// that the old one has not reached.
type RetryPlan struct {
	// Steps has up to 1,000 of the Total calls, children and failed steps. Reused ones are left out first.
	Steps []RetryStep `json:"steps"`
	Total int         `json:"total"`
	// Refusal is empty if the retry would start. Otherwise it is a code, such as "compensated", that Message explains.
	Refusal string `json:"refusal,omitempty"`
	Message string `json:"message,omitempty"`
}

// RetryStep is a step in a [RetryPlan].
type RetryStep struct {
	// StepID of a child's step follows that of the child, as in "ship/label".
	StepID protocol.StepID `json:"step_id"`
	Action string          `enum:"reuse,send_again,restart,run_again,keep_failure" json:"action"`
	// Target is the tool of a call, or the workflow of a child.
	Target      string               `json:"target,omitempty"`
	OperationID protocol.OperationID `json:"operation_id,omitempty"`
	TaskID      protocol.TaskID      `json:"task_id,omitempty"`
	// Unclear reports that an operator should choose whether the step is repeated.
	Unclear bool `json:"unclear,omitempty"`
	// CancelledBy is the operator who has cancelled the child.
	CancelledBy string `json:"cancelled_by,omitempty"`
}

// -- name: PlanRetry
const planRetrySQL = `SELECT outcome, run_id, effects, plan FROM leasehold.plan_retry($1, $2, $3, $4)`

// PlanRetry is a dry run of [Store.RetryTask]. A refusal is part of the plan. The error wraps ErrNotFound or ErrInvalid.
func (s *Store) PlanRetry(ctx context.Context, r RetryTask) (RetryPlan, error) {
	var got retryOutcome
	plan, err := queryRow(ctx, s, retried("plan retry", planRetrySQL, string(r.TaskID), r.Fresh, r.RepeatEffects, r.steps()),
		func(row pgx.CollectableRow) (plan RetryPlan, err error) {
			err = row.Scan(&got.Outcome, &got.Run, &got.Effects, &plan)
			return plan, err
		})
	switch {
	case err != nil || got.Outcome == "ok":
	case got.Outcome == "missing" || got.Outcome == "unknown_step":
		err = got.err(r)
	default:
		plan.Refusal, plan.Message = got.Outcome, got.err(r).Error()
	}
	return plan, err
}

// retryOutcome is a row of retry_refusal.
type retryOutcome struct {
	Outcome string
	Run     *uuid.UUID
	Effects []string
}

func (o retryOutcome) err(r RetryTask) error {
	verb := fmt.Sprintf("retry task %q", r.TaskID)
	switch o.Outcome {
	case "ok":
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "run_live":
		if o.Run == nil {
			return fmt.Errorf("%s: %w: a task of its family has yet to be cancelled; try again", verb, protocol.ErrRunLive)
		}
		return fmt.Errorf("%s: %w: run %s", verb, protocol.ErrRunLive, o.Run)
	case "child_live":
		return fmt.Errorf("%s: %w: its child %s or a descendant was retried; wait for it or cancel it", verb, protocol.ErrRunLive, o.Effects[0])
	case "open_operations":
		return fmt.Errorf("%s: %w: %v", verb, protocol.ErrOpenOperations, o.Effects)
	case "unknown_step":
		const problem = "%q is not a failed step that this retry reaches; a dry run lists them. For a step of an unclear child, name the child too"
		return &protocol.FieldError{Field: "step", Err: fmt.Errorf(problem, o.Effects[0])}
	case "effects_exist":
		return &EffectsExistError{r.TaskID, mapSlice(o.Effects, func(s string) protocol.OperationID { return protocol.OperationID(s) })}
	}
	return fmt.Errorf("%s: %w: %s", verb, protocol.ErrNotAllowed, o.advice(r))
}

// advice explains a refusal, and names what works instead.
func (o retryOutcome) advice(r RetryTask) string {
	const (
		fresh  = "--fresh --repeat-effects --reason TEXT"
		anyway = ". To retry it anyway, which may repeat effects, use --repeat-effects --reason TEXT"
	)
	subject := strings.Join(o.Effects, ", ")
	switch o.Outcome {
	case "archived":
		return "the task is archived or purged; create a new task"
	case "compensating":
		return fmt.Sprintf("task compensate/%s, or a descendant's compensation, has not succeeded. "+
			"Wait for it, or retry or settle the failed undo that run show lists. Then use %s", o.Run, fresh)
	case "compensated":
		return "its effects were undone, so it cannot resume. To start from the beginning, which repeats its effects, use " + fresh
	case "chain_compensated":
		return "effects from before its last continue-as-new were undone, and no retry goes back to them; create a new task"
	case "child_compensated":
		return fmt.Sprintf("%s cannot resume, because of a compensation. First retry each such child with %s, or give those flags to this task", subject, fresh)
	case "child_archived":
		return fmt.Sprintf("%s is archived and cannot resume. To start from the beginning, use %s", subject, fresh)
	case "caller_acted":
		return "its caller at /mcp may have been told that it had no effect, and acted on that" + anyway
	case "unclear":
		return "it is unclear which failed steps to repeat. Leave out any that was replaced or cancelled on purpose, or give --step= for none: " +
			r.command(o.Effects)
	}
	return fmt.Sprintf("its ancestor %q %s%s", subject, parentRefusals[o.Outcome], anyway)
}

// parentRefusals explains the outcomes of parent_refusal.
var parentRefusals = map[string]string{
	"parent_live":        "is still running and may act on the failure; retry that task if it fails",
	"parent_acted":       "has acted on the failure; retry that task if it has failed",
	"parent_restarted":   "was retried fresh, which starts its children again",
	"parent_compensated": "has had effects undone",
}

// command returns the command line of this retry with the given steps.
func (r RetryTask) command(steps []string) string {
	words := []string{"leasehold task retry", shellWord(string(r.TaskID))}
	add := func(given bool, flag string) {
		if given {
			words = append(words, flag)
		}
	}
	add(r.Fresh, "--fresh")
	add(r.RepeatEffects, "--repeat-effects")
	add(r.KeepSignals, "--keep-signals")
	add(r.Actor.Reason != "", "--reason "+shellWord(r.Actor.Reason))
	for _, step := range steps {
		words = append(words, "--step "+shellWord(step))
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
