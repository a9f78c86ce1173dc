package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// maxFailure is the maximum length of a failure's text in the journal. The text may include a long
// stack trace.
const maxFailure = 8 << 10

// failureRecord is the payload of a failed run or a failed attempt.
type failureRecord struct {
	workflow.Ending

	Error   string `json:"error"`
	Attempt int    `json:"attempt"`
	// Only the error of an app has a Traceback.
	Traceback string `json:"traceback,omitempty"`
	// The SQL function unrecorded_failures reads this.
	Steps []protocol.StepID `json:"failed_steps,omitempty"`
	// The SQL function failure_code reads these. Only a failed run has them.
	Kind        string               `json:"error_kind,omitempty"`
	OperationID protocol.OperationID `json:"operation_id,omitempty"`
}

// classifyFailure returns the kind of the error that fails a run, and its operation if it has one.
func classifyFailure(err error) (string, protocol.OperationID) {
	if call, _ := errors.AsType[*workflow.CallError](err); call != nil {
		return "call", call.OperationID
	}
	if repeat, _ := errors.AsType[*workflow.RepeatError](err); repeat != nil {
		return "repeat", repeat.OperationID
	}
	if _, ok := errors.AsType[*workflow.ChildError](err); ok {
		return "child", ""
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timeout", ""
	}
	return "other", ""
}

// finish writes the outcome of an execution. If it writes none, it returns the reason.
func (s *session) finish(out workflow.Outcome) error {
	if len(out.Skipped) > 0 {
		s.log.Warn("run ends with skipped effects", "revision", s.journal.revision(), "operations", out.Skipped)
	}
	switch out.Kind {
	case workflow.Succeeded:
		return s.complete(out)
	case workflow.Failed:
		return s.writeFailure(store.WriteFail, out)
	case workflow.Retry:
		if mismatch, ok := errors.AsType[*workflow.MismatchError](out.Err); ok {
			return s.block(mismatch.Mismatch, out)
		}
		return s.failAttempt(out)
	case workflow.Over:
		if err := s.acquired.Budget.Err(); err != nil && errors.Is(out.Err, store.ErrResponseLimit) {
			return s.exceedBudget(err)
		}
	}
	return s.finishInterrupted(out.Err)
}

// complete ends the run as succeeded. The database refuses this while operations are open, so
// complete first waits for any that an earlier execution registered and this one did not await.
func (s *session) complete(out workflow.Outcome) error {
	w := store.Write{Kind: store.WriteComplete, Payload: out.Result}
	if out.Continued {
		w.StepID, w.Payload = store.ContinueAsNew, fmt.Appendf(nil, `{"continued_with":%s}`, out.Result)
	}
	for {
		_, err := s.commit(s.ctx, w)
		switch {
		case err == nil:
			s.log.Info("run succeeded", "revision", s.journal.revision())
			if s.acquired.Tenant != vocab.NotificationTenant {
				s.worker.metrics.RunSucceeded(s.acquired.Workflow, time.Since(s.clock.createdAt), tracing.Kept(s.ctx))
			}
			return nil
		case errors.Is(err, protocol.ErrOpenOperations):
			if err := s.awaitOpenOperations(); err != nil {
				return err
			}
		case isStop(err):
			return err
		default:
			// The result itself was refused, for example because it is too large.
			return s.failAttempt(workflow.Outcome{Err: err})
		}
	}
}

// awaitOpenOperations waits until all operations of the run are final.
func (s *session) awaitOpenOperations() error {
	state, err := s.readRun()
	if err != nil {
		return err
	}
	var open []protocol.OperationID
	for _, op := range state.Operations {
		if op.RunID == s.lease.RunID && !op.Status.Final() {
			open = append(open, op.ID)
		}
	}
	if len(open) == 0 {
		s.backOff(1) // they finished after the refusal
		return nil
	}
	_, _, err = s.await(s.ctx, workflow.Awaited{Operations: open})
	return err
}

// failAttempt ends an attempt with an error that is not final. Running out of attempts is no decision to undo. So if failing the
// run could start an undo, failAttempt blocks the run instead of using up its last attempt.
func (s *session) failAttempt(out workflow.Outcome) error {
	if !s.isLastAttempt() || !s.failureMayUndo() {
		return s.writeFailure(store.WriteRetry, out)
	}
	out.Detail = stepctx.DescribeError(out.Err)
	out.Detail.Retrying = true
	return s.block(protocol.Mismatch{Reason: "its attempts are used up, and failing it could start undos", Requested: "workflow " + s.acquired.Workflow}, out)
}

// exceedBudget ends a run whose responses exceed its budget. That limit is no decision to undo either.
func (s *session) exceedBudget(err error) error {
	out := workflow.Outcome{Err: err, Detail: stepctx.DescribeError(err), Ending: workflow.Ending{Undecided: true}}
	if s.failureMayUndo() {
		return s.block(protocol.Mismatch{Reason: "its responses are too large together", Requested: "workflow " + s.acquired.Workflow}, out)
	}
	return s.writeFailure(store.WriteFail, out)
}

// retryDelay returns the backoff after the current attempt.
func (s *session) retryDelay() time.Duration {
	failures := s.acquired.Attempt
	if s.journal.progressed {
		failures = 1 // progress also resets the database's count
	}
	return backoff.Delay(s.worker.cfg.RetryBase, s.worker.cfg.RetryCap, failures)
}

// writeFailure fails the run (WriteFail) or the current attempt (WriteRetry).
func (s *session) writeFailure(kind store.WriteKind, out workflow.Outcome) error {
	cause := out.Err
	text := cause.Error()
	if len(text) > maxFailure {
		text = strings.ToValidUTF8(text[:maxFailure], "") + "..."
	}
	record := failureRecord{Ending: out.Ending, Error: text, Attempt: s.acquired.Attempt, Steps: out.FailedSteps}
	if traced, ok := errors.AsType[hosting.TracedError](cause); ok {
		record.Traceback = traced.AppTraceback()
	}
	if kind == store.WriteFail {
		record.Kind, record.OperationID = classifyFailure(cause)
	}
	raw, err := json.Marshal(record)
	if err == nil {
		raw, _, err = protocol.ToStorable(raw)
	}
	if err != nil {
		return err
	}
	w := store.Write{Kind: kind, Payload: raw}
	if kind == store.WriteRetry {
		w.Delay = s.retryDelay()
	}
	if _, err := s.commit(s.ctx, w); err != nil {
		return err
	}
	log := s.log.With("revision", s.journal.revision(), "attempt", s.acquired.Attempt, "error", s.loggable(text))
	if kind == store.WriteRetry {
		s.worker.metrics.AttemptFailed(s.acquired.Workflow)
		log.Warn("attempt failed", "retry_in", w.Delay)
	} else {
		log.Warn("run failed")
	}
	return nil
}

// policyTimeout bounds the query that precedes the log of an error.
const policyTimeout = time.Second

// loggable returns the text of a workflow's error for the log, or a placeholder if the text could
// quote a hidden field. Such a field may also have come from a parent or child task.
func (s *session) loggable(text string) string {
	for _, tool := range s.worker.cfg.Tools {
		if tool.Hidden != nil {
			return "withheld because a tool has hidden fields"
		}
	}
	// A related task may have run on a worker with other tools, or under an earlier policy.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), policyTimeout)
	defer cancel()
	if private, err := s.worker.store.TasksWithHiddenFields(ctx, []protocol.TaskID{s.acquired.TaskID}); err != nil || len(private) > 0 {
		return "withheld because the task may have hidden fields"
	}
	return text
}

// releaseOrAbandon handles a session that wrote no outcome. It releases a run that is drained, overdue, refused for
// lack of memory, or superseded (see errSuperseded). It lets a lost or unconfirmed lease expire. The workflow code has
// returned and renewals have stopped before it is called.
func (s *session) releaseOrAbandon(cause error) {
	switch {
	case errors.Is(cause, errParked):
	case errors.Is(cause, errNoMemory), errors.Is(cause, errSuperseded):
		s.release()
	case (errors.Is(cause, errDrained) || errors.Is(cause, protocol.ErrDeadline)) && !s.journal.unconfirmed && s.worker.alive.Err() == nil:
		s.release()
	default:
		s.log.Warn("execution abandoned without an outcome", "revision", s.journal.revision(), "error", cause)
	}
}

func isStop(err error) bool {
	var stop *workflow.Stopped
	return errors.As(err, &stop)
}
