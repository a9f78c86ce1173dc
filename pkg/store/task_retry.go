package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const retryTaskSQL = `SELECT outcome, run_id, effects FROM leasehold.retry_task($1, $2, $3, $4, $5, $6, $7)`

// RetryTask gives a task a new run and returns its id. The error is an *EffectsExistError, or wraps one of these:
//   - ErrNotFound.
//   - ErrRunLive: the task is running, or a descendant has yet to be cancelled.
//   - ErrOpenOperations: the message lists the open operations.
//   - ErrNotAllowed: the task is archived or purged; the new run would reuse results whose effects have been undone; the
//     retry needs [RetryTask.RepeatEffects]; or there are unclear steps, and Steps must say which to repeat.
//   - ErrInvalid: Steps names a step that has not failed.
func (s *Store) RetryTask(ctx context.Context, r RetryTask) (protocol.RunID, error) {
	_ = s.RelayChildUpdates(ctx) // passes pending cancellations to the children; an error is ignored, because the retry is then refused
	// A second call after a lost reply would find the first call's run, and report it as live.
	got, err := queryRow(ctx, s, once(fmt.Sprintf("retry task %q", r.TaskID), retryTaskSQL,
		string(r.TaskID), r.Fresh, r.RepeatEffects, r.KeepSignals, r.steps(), r.Actor.Name, r.Actor.Reason), pgx.RowToStructByPos[retryOutcome])
	if err != nil {
		return protocol.RunID{}, err
	}
	if got.Outcome == "ok" {
		s.notifier.send(ChannelRuns)
	}
	var plan RetryPlan
	if got.Outcome == "unclear" {
		plan, _ = s.PlanRetry(ctx, r) // without it, the refusal has no details and no command
	}
	return protocol.RunID(deref(got.Run)), got.err(r, plan)
}

func (r RetryTask) steps() []string {
	if r.Steps == nil {
		return nil
	}
	return append([]string{}, textArray(*r.Steps)...)
}

// RetryPlan says what a retry would do with each step that the old run has recorded. It does not cover the steps that
// the old run never reached.
type RetryPlan struct {
	// Steps has up to 1,000 of the Total calls, children and failed steps. Reused ones are left out first.
	Steps []RetryStep `json:"steps"`
	Total int         `json:"total"`
	// Refusal is empty if the retry would start. Otherwise it is a code, such as "compensated", that Message explains.
	Refusal string `json:"refusal,omitempty"`
	Message string `json:"message,omitempty"`
	// Command suggests another command line to run if this retry is refused. It may be empty. The suggested command
	// repeats only effects that are listed in Repeats.
	Command string `json:"command,omitempty"`
	// Repeats has up to 1,000 of the TotalRepeats effects that a retry with [RetryTask.Fresh] may repeat: those of the task and
	// its descendants that were not undone. An item without an operation stands for a descendant whose effects cannot be listed,
	// because it is still running or its records are gone.
	Repeats      []protocol.Effect `json:"repeats,omitempty"`
	TotalRepeats int               `json:"total_repeats,omitempty"`
	// FollowedBy has, for an unclear or repeated step, the first ten steps that the code took after its failure.
	FollowedBy map[protocol.StepID][]protocol.StepID `json:"followed_by,omitempty"`
}

// RetryStep is a step in a [RetryPlan].
type RetryStep struct {
	// StepID is the step's id. For a step inside a child, the child's own step id comes first, as in "ship/label".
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
	// Repeats reports that an effect of the call or child stands, and would happen again.
	Repeats bool `json:"repeats,omitempty"`
	// Undone reports that the workflow's own code has undone the step's effect.
	Undone bool `json:"undone,omitempty"`
	// Outdated reports that once_within stopped the step's call because another task had already caused the effect, and that
	// this effect has been undone since.
	Outdated bool `json:"outdated,omitempty"`
}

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
		err = got.err(r, plan)
	default:
		plan.Refusal = got.Outcome
		plan.Message = got.err(r, plan).Error()
		plan.Command = got.command(r, plan)
	}
	return plan, err
}
