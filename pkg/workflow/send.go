package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// SendToParent sends the signal to the run's parent, exactly once. It does not wait until the signal is received, and
// succeeds even if the parent has ended. The parent gets the signal before it learns of this run's end.
//
// The signal is never undone, and cannot answer a question. If the run has no parent, the error wraps [protocol.ErrInvalid].
func (s Signal[T]) SendToParent(ctx context.Context, run *Run, id StepID, data T) error {
	return s.send(ctx, run, id, data, func() (TaskID, error) {
		if !run.TaskID().IsChild() {
			return "", fmt.Errorf("%w: the run has no parent", protocol.ErrInvalid)
		}
		return "", nil
	})
}

// SendToChild is like [Signal.SendToParent], for the child that this run has started in the step child. A run cannot
// address the children from before its [ContinueAsNew].
func (s Signal[T]) SendToChild(ctx context.Context, run *Run, id, child StepID, data T) error {
	return s.send(ctx, run, id, data, func() (TaskID, error) {
		started, ok := run.journal.children[child]
		if _, reached := run.used[child]; !ok || !reached {
			return "", fmt.Errorf("%w: step %q has started no child in this run", protocol.ErrInvalid, child)
		}
		return started.TaskID, nil
	})
}

// sendRecord sends the value of its record's Do as a signal.
type sendRecord struct {
	Name string `json:"name"`
	// Child is empty for a signal to the parent.
	Child protocol.TaskID `json:"child,omitempty"`
}

// describe leaves out the data and its digest, from which a hidden value could be guessed.
func (s sendRecord) describe(id StepID) string {
	return fmt.Sprintf("Send %q of signal %s to %s", id, s.Name, cmp.Or(s.Child, "the parent"))
}

// send is the step that sends a signal. receiver returns [sendRecord.Child].
func (s Signal[T]) send(ctx context.Context, r *Run, id StepID, data T, receiver func() (TaskID, error)) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	if err := r.take(id, "Send"); err != nil {
		return err
	}
	if err := r.replayError(id); err != nil {
		return err
	}
	child, err := receiver()
	to := sendRecord{Name: string(s), Child: child}
	body, encodeErr := encodeSignal(data)
	if done := r.journal.steps[id]; done.Send != nil {
		err = r.checkSent(id, done.record, to, body)
	} else if err = cmp.Or(err, protocol.ValidateSignalName(to.Name), encodeErr, checkStorable("a signal's data", data)); err != nil {
		err = r.fail(id, stepctx.Undecided(bug("a signal cannot be sent", fmt.Errorf("signal of step %q: %w", id, err))))
	} else {
		err = r.sendNew(ctx, id, to, body)
	}
	if err == nil { // the receiver may act on the signal, so it counts like the start of a child
		r.actions++
		r.sequels.count++
	}
	return err
}

// encodeSignal returns a signal's data in the form that the store gives to a client's signal.
func encodeSignal[T any](data T) (json.RawMessage, error) {
	raw, err := json.Marshal(data)
	if err != nil {
		return nil, unencodable("a signal's data", err)
	}
	body, err := protocol.Canonical(raw)
	return body, cmp.Or(err, protocol.CheckSize(len(body), protocol.MaxSignalBytes))
}

// checkSent blocks the run if the code would now send another signal than the recorded one. The data may differ by added or
// renamed fields; see earlierform.go.
func (r *Run) checkSent(id StepID, done record, to sendRecord, body json.RawMessage) error {
	_, sent, _ := protocol.DigestRequest(done.Do)
	matches := func(_ json.RawMessage, digest string) bool { return digest == sent }
	if *done.Send == to && (sameJSON(done.Do, body) || matchesEarlierForm(body, done.Do, r.hosted[id].History, matches)) {
		return nil
	}
	m := protocol.Mismatch{Reason: "the sent signal changed", Recorded: done.Send.describe(id), Requested: to.describe(id)}
	if *done.Send == to {
		m.Requested += ", with other data"
	}
	return r.block(m)
}

func (r *Run) sendNew(ctx context.Context, id StepID, to sendRecord, body json.RawMessage) error {
	requested := func() string { return to.describe(id) }
	same := func(m milestone) bool {
		return m.sent != nil && *m.sent == to && sameJSON(r.journal.steps[m.Step].Do, body)
	}
	if err := r.checkRenamedAhead(span{}, requested, same); err != nil {
		return err
	}
	if err := r.checkSkipped(r.skippedBefore(span{}), requested, true, func(milestone) string { return reasonSkipped }); err != nil {
		return err
	}
	err := r.save(ctx, RecordEvent, id, record{Do: body, Send: &to}, nil)
	if errors.Is(err, protocol.ErrInvalid) {
		// The receiver may catch up, so the error is not final. Marking it as a bug keeps it from starting an undo.
		return r.fail(id, bug("the receiver of a signal has too many unreceived ones", err))
	}
	if err != nil {
		return r.abort(err)
	}
	return nil
}
