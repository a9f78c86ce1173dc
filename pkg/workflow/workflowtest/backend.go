package workflowtest

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// backend is a task's workflow.Backend. Every wait parks the run. The backend's methods run in the workflow's
// goroutine, where t.Fatal must not be called. So they add any work that can fail the test to Env.agenda, which the
// test's goroutine executes.
type backend struct {
	*task

	// began is the real time at which the execution started.
	began time.Time
}

var errStopped = &workflow.Stopped{Cause: errors.New("parked by workflowtest")}

func (b backend) Ready(context.Context) error { return nil }

func (b backend) Compensated(context.Context) ([]workflow.Operation, error) { return nil, nil }

// isProgress reports whether a write resets the run's attempts.
func (b backend) isProgress(rec workflow.Record) bool {
	type step struct {
		NoProgress bool `json:"no_progress"`
	}
	return !rec.Note && !rec.Repeated && (rec.Kind != workflow.RecordStep || !decode[step](b.env.t, "step", rec.Payload).NoProgress)
}

func (b backend) Commit(_ context.Context, rec workflow.Record) error {
	for _, in := range rec.Intents {
		if _, err := b.env.intentOf(in); err != nil {
			return err
		}
	}
	s, now := &b.line().state, b.env.tick()
	if b.isProgress(rec) {
		s.Attempt = 1
	}
	if rec.Kind == workflow.RecordCheckpoint {
		s.Checkpoint = rec.Payload
		if !rec.Repeated {
			s.Checkpoints = append(s.Checkpoints, workflow.CheckpointEntry{Payload: rec.Payload, After: len(s.Journal)})
		}
		return nil
	}
	s.Journal = append(s.Journal, workflow.Entry{Step: rec.Step, Payload: rec.Payload, CreatedAt: now, RunID: s.RunID})
	step := decode[struct{ Sleep *struct{ MS int64 } }](b.env.t, "journal", rec.Payload)
	b.outage.note(rec.Payload)
	if step.Sleep != nil {
		b.line().timers = append(b.line().timers, now.Add(time.Duration(step.Sleep.MS)*time.Millisecond))
	}
	if rec.Kind == workflow.RecordPlan || rec.Kind == workflow.RecordEvent {
		if err := b.apply(rec); err != nil {
			return err
		}
	}
	if b.outage.failures <= replayedFailures {
		b.checkReplay(nil)
	}
	return nil
}

// callRecord has the details of one operation in a workflow.RecordPlan, the journal entry that registers calls.
type callRecord struct {
	ID      protocol.OperationID `json:"operation_id"`
	Undoes  protocol.StepID
	Follows protocol.OperationID
}

// apply mirrors what the SQL functions commit_runs and apply_events do with a record.
func (b backend) apply(written workflow.Record) error {
	var rec struct {
		Calls    []callRecord
		Received protocol.Event
		Child    struct {
			TaskID          protocol.TaskID `json:"task_id"`
			Workflow        string
			Input           json.RawMessage
			InputShape      string `json:"input_shape"`
			Adopt, Resume   bool
			IndependentUndo bool `json:"independent_undo"`
		}
		Cancel struct {
			Steps []protocol.StepID
			Child protocol.TaskID
			Undo  bool

			Unwanted protocol.StepID
		}
		Do   json.RawMessage
		Send struct {
			Name  string
			Child protocol.TaskID
		}
		Discharge       protocol.StepID
		DischargedChild protocol.TaskID `json:"discharged_child"`
	}
	if err := json.Unmarshal(written.Payload, &rec); err != nil {
		return err
	}
	l := b.line()
	for _, in := range written.Intents {
		var call callRecord
		if i := slices.IndexFunc(rec.Calls, func(c callRecord) bool { return c.ID == in.ID }); i >= 0 {
			call = rec.Calls[i]
		}
		l.register(in, call)
	}
	if rec.Cancel.Unwanted != "" {
		l.unwant(rec.Cancel.Unwanted)
	}
	switch {
	case rec.Received.ID != 0:
		b.mailbox = slices.DeleteFunc(b.mailbox, func(e protocol.Event) bool { return e.ID == rec.Received.ID })
	case rec.Send.Name != "":
		return b.send(rec.Send.Child, rec.Send.Name, rec.Do)
	case rec.Child.Adopt:
		b.child(rec.Child.TaskID).adopt(rec.Child.Resume)
	case rec.Child.TaskID != "":
		child := b.env.addTask(rec.Child.TaskID, rec.Child.Workflow, rec.Child.Input, l)
		child.independentUndo = rec.Child.IndependentUndo
		if rec.Child.InputShape != "" {
			child.inputShape = l.shape(rec.Child.InputShape)
		}
		l.children = append(l.children, child)
	case rec.Cancel.Undo:
		b.child(rec.Cancel.Child).line().planCompensation(nil)
		b.env.at(b.env.now, b.env.compensate)
	case rec.DischargedChild != "":
		b.child(rec.DischargedChild).discharged = true
	case rec.Cancel.Child != "":
		child := b.child(rec.Cancel.Child)
		child.cancelling = true
		b.env.at(b.env.now, child.cancel)
	case rec.Cancel.Steps != nil:
		l.cancelUnsent("the workflow cancelled it", func(op *operation) bool { return slices.Contains(rec.Cancel.Steps, op.Step) })
	case rec.Discharge != "":
		l.discharged = append(l.discharged, rec.Discharge)
	}
	return nil
}

func (b backend) Await(ctx context.Context, w workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	if _, ok := stepctx.InterruptPointOf(ctx); ok {
		w.Events = append(slices.Clip(w.Events), stepctx.InterruptEvent)
		w.Any = true
	}
	if ops, events, over := b.arrivals(w); over || ctx.Err() != nil {
		return ops, events, nil
	}
	return nil, nil, b.park(ctx, &w)
}

func (b backend) Pause(ctx context.Context, d time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	_, b.outage.hasTimeout = ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return b.park(ctx, &workflow.Awaited{})
}

// park ends the execution until w is over, or the time that ctx has left has passed virtually.
func (b backend) park(ctx context.Context, w *workflow.Awaited) error {
	b.wait = w
	if deadline, ok := ctx.Deadline(); ok {
		b.env.schedule(action{b.virtual(deadline), func() { b.wait = nil }, b.task, w})
	}
	return errStopped
}

// virtual converts a real deadline to the virtual clock. Real time has passed during this execution, so the result can
// be too early by that much. If one of the run's timers is due within that margin, virtual returns the timer's time
// instead. Otherwise the run would wake just before the timer, which could then fire early in virtual time.
func (b backend) virtual(deadline time.Time) time.Time {
	at := b.env.now.Add(durations.Sum(time.Until(deadline), time.Millisecond))
	latest := at.Add(time.Since(b.began))
	near := slices.DeleteFunc(slices.Clone(b.line().timers), func(due time.Time) bool { return !due.After(at) || due.After(latest) })
	if len(near) == 0 {
		return at
	}
	return slices.MinFunc(near, time.Time.Compare)
}
