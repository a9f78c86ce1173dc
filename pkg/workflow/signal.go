package workflow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/jsontype"
	"github.com/leasehold/leasehold/pkg/internal/lostfield"
	"github.com/leasehold/leasehold/pkg/internal/reply"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Signal is the name of a signal whose data is a T.
//
// Signals of one name are buffered, and received in order of arrival. A signal whose data does not fit T, or would leave a
// value zero by mistake, blocks the run, so that the wait does not time out. The run goes on when the next signal of the name fits,
// when a deploy makes the first one fit, or when an operator continues the run without it.
type Signal[T any] string

// Request is the data of a signal whose sender, such as client.Request, waits for a reply. Receive it with a
// Signal[Request[T]], and reply with [Publish] under the name ReplyTo. To reply after [ContinueAsNew], put ReplyTo in
// the new run's input.
//
// A signal without a valid ReplyTo does not fit.
type Request[T any] struct {
	Data    T      `json:"data"`
	ReplyTo string `json:"reply_to"`
}

// requestType is implemented by every Request, so that a signal of such a type can be recognized and validated. An
// UnmarshalJSON method on Request could validate it too, but would hide the fields of T from the check for renamed
// fields.
type requestType interface {
	checkRequest(signal json.RawMessage) error
}

func (Request[T]) checkRequest(signal json.RawMessage) error {
	var request reply.Request
	_ = json.Unmarshal(signal, &request) // Validate reports that
	return cmp.Or(reply.Validate(signal), lostfield.CheckNull(reflect.TypeFor[T](), request.Data))
}

// Receive waits for the next signal. A deadline on ctx is durable; a signal that arrives after it
// stays buffered.
func (s Signal[T]) Receive(ctx context.Context, run *Run, id StepID) (T, error) {
	return s.Next(ctx, run, id).Get(ctx)
}

// Next returns the next signal as a future, for [Select].
func (s Signal[T]) Next(ctx context.Context, run *Run, id StepID) Future[T] {
	return s.Ask(ctx, run, id, "")
}

// Ask is Next with a question, which the operator's inbox shows while the run waits for the future.
// An answer is invalid if it has a field that T lacks, or if its sender has only the role submitter.
func (s Signal[T]) Ask(ctx context.Context, run *Run, id StepID, question string) Future[T] {
	return Future[T]{run.start(ctx, id, "Signal", func(context.Context) (source, error) {
		src, err := s.source(run, id, question)
		if err != nil {
			return nil, err
		}
		src.noteStart()
		return src, nil
	})}
}

// TryReceive returns the next signal if one has arrived. It does not wait, unless that signal does not fit T.
func (s Signal[T]) TryReceive(ctx context.Context, run *Run, id StepID) (data T, ok bool, err error) {
	f := run.start(ctx, id, "Signal", func(context.Context) (source, error) {
		src, err := s.source(run, id, "")
		if err != nil {
			return nil, err
		}
		ok, err = src.hasArrived()
		return src, err
	})
	if f.source != nil && !ok {
		return data, false, nil
	}
	data, err = Future[T]{f}.Get(run.ctx)
	return data, err == nil, err
}

func (s Signal[T]) source(run *Run, id protocol.StepID, question string) (*signalSource, error) {
	src := &signalSource{Run: run, id: id, name: string(s), recorded: run.journal.receipts[id], data: reflect.TypeFor[T]()}
	example, err := json.Marshal(new(T))
	err = bug("a signal's name or type is invalid", cmp.Or(err, protocol.ValidateSignalName(src.name)))
	if err := cmp.Or(err, bug("a question is too long", protocol.CheckSize(len(question), protocol.MaxSignalBytes))); err != nil {
		return nil, stepctx.Undecided(fmt.Errorf("signal of step %q: %w", id, err))
	}
	run.compareResultType(id, src.data)
	step, hosted := run.hosted[id]
	if hosted {
		example = step.Example
	}
	src.question = protocol.Question{
		Step: id, Signal: src.name, Text: strings.ReplaceAll(question, "\x00", "\ufffd"), Example: example, Problem: run.journal.invalid[id],
	}
	src.check = func(e protocol.Event) error {
		if src.refusesSender(e) {
			return fmt.Errorf("it was sent by %s, and only an operator can answer a question", e.Sender)
		}
		if hosted {
			return run.validateHosted(step, e.Data)
		}
		if request, ok := reflect.TypeAssert[requestType](reflect.New(indirect(src.data))); ok {
			if err := request.checkRequest(e.Data); err != nil {
				return err
			}
		}
		dec := json.NewDecoder(bytes.NewReader(e.Data))
		dec.UseNumber()
		if question != "" {
			dec.DisallowUnknownFields()
		}
		if err := dec.Decode(new(T)); err != nil {
			return jsontype.KeepStructFields(err, src.data)
		}
		return checkLost[T](e.Data, decodesWhole[T](e.Data))
	}
	name := run.journal.waits[id].signal
	if src.recorded != nil {
		name = src.recorded.Name
	}
	if name != "" && name != src.name {
		err = run.block(protocol.Mismatch{Reason: "the signal changed", Recorded: describeSignal(id, name), Requested: describeSignal(id, src.name)})
	}
	return src, err
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

func describeSignal(id protocol.StepID, name string) string {
	return fmt.Sprintf("Signal %q named %s", id, name)
}

type signalSource struct {
	*Run
	id       protocol.StepID
	name     string
	question protocol.Question
	check    func(protocol.Event) error
	recorded *receipt
	data     reflect.Type
	// problems has the result of check for each event, as text.
	problems map[int64]string
}

// refusesSender reports whether e is a submitter's answer to a question. The API and signal_task refuse one while the question
// is open, but a signal that was sent before that passes their check.
func (s *signalSource) refusesSender(e protocol.Event) bool {
	return s.question.Text != "" && e.FromSubmitter
}

// noteStart queues a note that this step has begun to wait for a signal, unless the step already has a journal entry.
// It also queues none during a replay. Only older journals have no entry for a wait that is replayed.
func (s *signalSource) noteStart() {
	if s.journal.positions[s.id] == 0 && s.live.Load() {
		s.pending = append(s.pending, note{step: s.id, Signal: s.name, result: s.data})
	}
}

// isReady reads the mailbox once.
func (s *signalSource) isReady() (bool, error) {
	ended, cancel := context.WithCancel(s.ctx)
	cancel()
	first, err := s.waitFor(ended, false, &future{source: s})
	return err == nil && first == 0, err
}

// hasArrived is like isReady, but journals that there was no signal.
func (s *signalSource) hasArrived() (bool, error) {
	if s.recorded == nil && s.journal.waits[s.id].empty {
		return false, nil
	}
	ready, err := s.isReady()
	if err == nil && !ready {
		s.pending = append(s.pending, note{step: s.id, Empty: true})
	}
	return ready, err
}

// poll reports whether a valid signal has arrived. It returns no error, because any error here ends the execution, and the
// caller checks Run.endedError.
func (s *signalSource) poll(ctx context.Context, w *waitSet) (time.Time, bool) {
	if s.recorded != nil {
		return s.local(s.recorded.At), true
	}
	delete(s.journal.unvisited, parkedWaitID(s.name))
	if s.endedError() != nil || s.checkNewSignal(s.id, s.name) != nil {
		return time.Time{}, false
	}
	if e, ok := s.mailbox.events[s.name]; ok && s.refusesSender(e) {
		_ = s.setAside(ctx, false)
	}
	got, blocked := s.next()
	if got != nil {
		return s.local(got.At), true
	}
	if blocked != nil && (w.obstacle == nil || blocked.at.Before(w.obstacle.at)) {
		w.obstacle = blocked
	}
	// Each signal is checked when it arrives, so that an invalid answer is asked for again.
	w.Events, w.Any = append(w.Events, s.name), true
	// The next signal of a name goes to the first future, so only that one's question is open.
	if s.question.Text != "" && slices.Index(w.Events, s.name) == len(w.Events)-1 {
		w.Questions = append(w.Questions, s.question)
	}
	return time.Time{}, false
}

func (s *signalSource) outcome(ctx context.Context) (json.RawMessage, error) {
	if s.recorded != nil {
		return normalize(s.recorded.Data)
	}
	got, _ := s.next()
	if deadline, bounded := ctx.Deadline(); got == nil || bounded && s.local(got.At).After(deadline) {
		return nil, s.fail(s.id, decision(s.interrupted(ctx, s.id, false)))
	}
	err := s.receive(ctx, s.id, *got, s.data)
	if errors.Is(err, errCorrected) {
		s.passOver(got.ID)
		if _, err = s.waitFor(ctx, false, &future{source: s}); err == nil {
			return s.outcome(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	return normalize(got.Data)
}

// describeInvalid words a decoding error for an operator, without Go's type names.
func describeInvalid(err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return strings.TrimPrefix(fmt.Sprintf("%s: a JSON %s is not accepted here", e.Field, e.Value), ": ")
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
