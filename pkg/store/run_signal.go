package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Signal is a message for a run.
type Signal struct {
	// RunID addresses one run. If it is zero, TaskID addresses the task's active run, and the
	// signal follows the task through continue-as-new.
	RunID  protocol.RunID
	TaskID protocol.TaskID
	Name   string
	// Data is JSON. Empty means null.
	Data json.RawMessage
	// Key, if set, makes it safe to send the signal again.
	Key string
	// Question, if set, is the step that the signal answers. It must be an open question.
	Question protocol.StepID
	// Start, if set, is a task to create in the same transaction, unless that task exists. The signal goes to that task,
	// so TaskID may be empty. A task that has ended is not started again.
	Start *NewTask
	// FromSubmitter says that the sender is a submitter, which may not answer questions. Only [Store.SendSignal] uses
	// this field. For a signal that is sent in another way, the role of the sender's login or token decides that.
	FromSubmitter bool
	// AcceptedAt is for an operator who repeats a signal that a restore has lost. It is when the signal was first accepted,
	// and decides whether the signal came before a wait's timeout. The default is the old database's last heartbeat,
	// or the end of the lost period if that is not known. If the task has a signal with this name and time, this one is a duplicate.
	AcceptedAt time.Time
}

// SentSignal is the result of sending a signal.
type SentSignal struct {
	RunID protocol.RunID `json:"run_id"`
	// Duplicate reports that a signal with this name, and this key or accepted_at, was already sent.
	Duplicate bool `json:"duplicate"`
	// Purged reports that the run that received the earlier signal has been purged. SignalTask does not set it.
	Purged bool `json:"purged,omitempty"`
	// WaitsFor says what an operator must resolve before the agent reads this message: "question", "approval" or "review".
	// It is empty for an interrupt, a duplicate, or a signal that is not a message to an agent. The CLI and the API set
	// it. The store does not.
	WaitsFor CauseKind `json:"waits_for,omitempty"`
	// Warning is set for a signal named "message" that the workflow may never receive, or whose interrupt has no effect.
	// Its wording may change. The API sets it. The store does not.
	Warning string `json:"warning,omitempty"`

	// TaskID is the run's task. AcceptedAt is the signal's stored time, which a repeat after a restore must give. It is zero for
	// the duplicate of a purged signal. Started reports that Signal.Start has created the task. Only [Store.SendSignal] sets these.
	TaskID     protocol.TaskID `json:"-"`
	AcceptedAt time.Time       `json:"-"`
	Started    bool            `json:"-"`
}

// check fills in TaskID and returns the canonical data, or a *protocol.FieldError.
func (g *Signal) check() ([]byte, error) {
	if g.Start != nil {
		g.TaskID = cmp.Or(g.TaskID, g.Start.TaskID)
		switch {
		case !g.RunID.IsZero() || g.Question != "":
			return nil, &protocol.FieldError{Field: "start", Err: errors.New("cannot be combined with a run id or a question")}
		case !g.AcceptedAt.IsZero():
			return nil, &protocol.FieldError{Field: "start", Err: errors.New("cannot be combined with accepted_at: repeat the signal without start")}
		case g.TaskID != g.Start.TaskID:
			return nil, &protocol.FieldError{Field: "start.task_id", Err: fmt.Errorf("must be %q, the task that is signalled", g.TaskID)}
		}
	}
	if err := protocol.ValidateSignalName(g.Name); err != nil {
		return nil, &protocol.FieldError{Field: "name", Err: err}
	}
	if err := checkName(g.Key, maxName); g.Key != "" && err != nil {
		return nil, &protocol.FieldError{Field: "key", Err: err}
	}
	if len(g.Data) == 0 {
		return []byte("null"), nil
	}
	if err := protocol.CheckSize(len(g.Data), protocol.MaxSignalBytes); err != nil {
		return nil, &protocol.FieldError{Field: "data", Err: err}
	}
	data, err := protocol.Canonical(g.Data)
	if err != nil {
		return nil, &protocol.FieldError{Field: "data", Err: err}
	}
	return data, nil
}

const sendSignalSQL = `SELECT outcome, run_id, coalesce(task_id, ''), accepted_at, false
  FROM leasehold.send_signal($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)`

const signalWithStartSQL = `SELECT outcome, run_id, task_id, accepted_at, created
  FROM leasehold.signal_with_start($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20)`

const isSignalPurgedSQL = `SELECT EXISTS (SELECT FROM leasehold.purged_signal_keys k WHERE k.task_id = $1 AND k.key = $2 AND k.name = $3)`

// startError prefixes the field in a validation error of Signal.Start with "start.".
func startError(err error) error {
	if invalid, ok := errors.AsType[*protocol.FieldError](err); ok {
		return &protocol.FieldError{Field: "start." + invalid.Field, Err: invalid.Err}
	}
	return err
}

// SendSignal stores a signal and wakes the run if it waits for it. The error is a *protocol.FieldError, or wraps
// ErrNotFound, ErrTerminal (the run has finished), ErrConflict (the key was used with other data, or the question is
// not open) or ErrNotAllowed (the run has too many unreceived signals of this name, or its worker cannot be
// interrupted). With Start, it may also wrap ErrTaskConflict.
func (s *Store) SendSignal(ctx context.Context, g Signal, by Actor) (SentSignal, error) {
	data, err := g.check()
	if err != nil {
		return SentSignal{}, err
	}
	c, err := g.operatorCall(data, by)
	if err != nil {
		return SentSignal{}, err
	}
	type row struct {
		Outcome string
		Run     *uuid.UUID
		Task    protocol.TaskID
		At      *time.Time
		Started bool
	}
	rows, err := query(ctx, s, c, pgx.RowToStructByPos[row])
	if err != nil {
		return SentSignal{}, err
	}
	got := rows[0]
	if got.Run != nil { // even a call that is refused delivers the run's pending signals
		s.notifySignal(protocol.RunID(*got.Run))
	}
	switch got.Outcome {
	case "ok", "duplicate":
		sent := SentSignal{RunID: protocol.RunID(*got.Run), TaskID: got.Task, AcceptedAt: deref(got.At), Started: got.Started}
		// Without a key or a time, the earlier signal can only be this call's own, whose reply was lost.
		sent.Duplicate = got.Outcome == "duplicate" && (g.Key != "" || !g.AcceptedAt.IsZero())
		if sent.Duplicate && g.RunID.IsZero() {
			sent.Purged, err = queryRow(ctx, s, retried(c.Verb, isSignalPurgedSQL, string(g.TaskID), g.Key, g.Name), pgx.RowTo[bool])
		}
		return sent, err
	case "missing":
		err = protocol.ErrNotFound
	case "terminal":
		err = protocol.ErrTerminal
	case "task_conflict":
		err = protocol.ErrTaskConflict
	case "key_conflict":
		err = fmt.Errorf("%w: key %q was used with other data", protocol.ErrConflict, g.Key)
	case "not_asked":
		err = fmt.Errorf("%w: question %q is not open", protocol.ErrConflict, g.Question)
	case "needs_time":
		return SentSignal{}, &protocol.FieldError{Field: "accepted_at", Err: errors.New("is needed, because the run's wait for this signal timed out " +
			"in the lost period. Give the time at which the signal was first accepted, with --accepted-at. Send a new signal after the confirmation")}
	case "bad_time":
		return SentSignal{}, &protocol.FieldError{Field: "accepted_at", Err: errors.New("must be in the lost period, " +
			"and applies only when an operator repeats a signal for a task in recovery")}
	default:
		err = fmt.Errorf("%w: the run has 10,000 unreceived signals named %q", protocol.ErrNotAllowed, g.Name)
	}
	return SentSignal{}, fmt.Errorf("%s: %w", c.Verb, err)
}

// operatorCall returns the call that sends a checked signal.
func (g *Signal) operatorCall(data []byte, by Actor) (call, error) {
	verb := fmt.Sprintf("signal task %q", g.TaskID)
	if !g.RunID.IsZero() {
		verb = "signal run " + g.RunID.String()
	}
	// Every signal has a key, so that the call can be repeated after a lost reply.
	key := cmp.Or(g.Key, uuid.NewString())
	if g.Start == nil {
		return retried(verb, sendSignalSQL,
			nullRun(g.RunID), string(g.TaskID), g.Name, string(data), key, nullText(string(g.Question)), by.Name, by.Reason, g.FromSubmitter,
			nullTime(g.AcceptedAt)), nil
	}
	t := *g.Start
	input, digest, err := t.normalise()
	if err != nil {
		return call{}, startError(err)
	}
	return retried(verb, signalWithStartSQL,
		string(t.TaskID), t.Tenant, t.Workflow, t.Queue, jsonText(input), digest, t.Priority, t.MaxAttempts, nullTime(t.Deadline),
		nullTime(t.AvailableAt), nullText(t.TraceParent), labelsJSON(t.Labels), nullText(t.ConcurrencyKey), t.ConcurrencyLimit,
		g.Name, string(data), key, by.Name, by.Reason, g.FromSubmitter), nil
}

// OpenQuestion is a question that a parked run waits on.
type OpenQuestion struct {
	protocol.Question

	RunID    protocol.RunID  `json:"run_id"`
	TaskID   protocol.TaskID `json:"task_id"`
	Workflow string          `json:"workflow"`
	Since    time.Time       `json:"since"`
	// UnreadMessages is set if the question's task or an ancestor has some.
	UnreadMessages *UnreadMessages `json:"unread_messages,omitempty"`
}

// Cursor is the question's position in ListQuestions.
func (q OpenQuestion) Cursor() Cursor {
	return Cursor{At: q.Since, ID: q.RunID.String() + string(q.Step)}
}

const listQuestionsSQL = `SELECT q.question, w.run_id, r.task_id, r.workflow, w.created_at
  FROM leasehold.run_waits w CROSS JOIN jsonb_array_elements(w.questions) AS q(question)
  CROSS JOIN LATERAL (SELECT x.task_id, x.workflow FROM leasehold.agent_runs x WHERE x.run_id = w.run_id OFFSET 0) r
  WHERE w.questions IS NOT NULL AND w.created_at <= $1 AND (w.created_at, w.run_id || (q.question ->> 'step_id')) < ($1, $2)
  ORDER BY w.created_at DESC, w.run_id || (q.question ->> 'step_id') DESC LIMIT $3`

// ListQuestions lists open questions, newest first.
func (s *Store) ListQuestions(ctx context.Context, page Page) ([]OpenQuestion, error) {
	end, limit := page.bounds()
	return query(ctx, s, retried("list questions", listQuestionsSQL, end.At, end.ID, limit),
		func(row pgx.CollectableRow) (q OpenQuestion, err error) {
			err = row.Scan(&q.Question, (*uuid.UUID)(&q.RunID), (*string)(&q.TaskID), &q.Workflow, &q.Since)
			return q, err
		})
}

const readEventsSQL = `SELECT event_id, name, data, sender, status, created_at, effects, from_submitter
  FROM leasehold.read_events($1, $2, $3, $4)`

// ReadEvents returns the oldest unreceived event of each name. It returns none if the lease is no longer held.
//
// The event "compensated/<child task id>" is computed, not stored. It exists once the child has ended and the
// compensations of its family have succeeded. It has ID 0 and is never marked as received, so every later read returns it
// again.
func (s *Store) ReadEvents(ctx context.Context, lease protocol.Lease, names []string) ([]protocol.Event, error) {
	if err := s.deliverSignalsTo(ctx, lease.RunID, names); err != nil {
		return nil, err
	}
	return query(ctx, s, retried("read events", readEventsSQL, uuid.UUID(lease.RunID), lease.Owner.String(), int64(lease.Epoch), names),
		func(row pgx.CollectableRow) (e protocol.Event, err error) {
			err = row.Scan(&e.ID, &e.Name, (*[]byte)(&e.Data), &e.Sender, (*string)(&e.Status), &e.At, &e.Effects, &e.FromSubmitter)
			return e, err
		})
}
