// Package requests serves the steps that are requested by code which does not use a workflow.Run itself, such as a Python app.
//
// Every request maps to one function of package workflow, so the journal, retries and undos are those of a Go workflow.
// Requests may arrive concurrently. This package puts them in order, and names the calls that have no step id.
package requests

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// execution serves the requests of one call of a Python workflow, one at a time.
type execution struct {
	run    *workflow.Run
	engine hosting.Engine
	worker hosting.Worker
	conn   Connection
	app    Welcome

	// The reader's goroutine shares these five fields.
	requests *inbox
	orders   openOrders
	// caughtUp is set once the replay expects no further recorded step after the current request.
	caughtUp atomic.Bool
	// over is set before the worker closes the connection, which is then no sign of a crash.
	over atomic.Bool
	// offersProtected is set once a model has been offered a function whose arguments may need protection by a data rule.
	offersProtected atomic.Bool

	sequence   sequence
	prefetches sync.WaitGroup
	futures    map[protocol.StepID]future
	timeouts   map[protocol.StepID]timeout
	timedOut   timedOutSteps
	// errors has the error that each request has returned.
	errors map[int]error
	// failedInGroup has the failed functions of each run.all.
	failedInGroup map[protocol.StepID][]protocol.StepID
	// listed has the tools of run.tools.
	listed []relay.Tool
	// conversations has the model URLs by name.
	conversations map[string]relay.Conversation
	// failedModel is the Ref of the most recently served request if that was a model request that failed. Otherwise it is 0.
	failedModel int
}

// ServeApp has an app execute its workflow once, and serves the requests. It closes conn.
func ServeApp(
	ctx context.Context, run *workflow.Run, engine hosting.Engine, worker hosting.Worker, conn Connection, app Welcome,
) (json.RawMessage, error) {
	e := &execution{
		run: run, engine: engine, worker: worker, conn: conn, app: app,
		requests: newInbox(), sequence: newSequence(engine, worker),
		futures: map[protocol.StepID]future{}, timeouts: map[protocol.StepID]timeout{}, errors: map[int]error{},
		conversations: map[string]relay.Conversation{}, timedOut: timedOutSteps{}, failedInGroup: map[protocol.StepID][]protocol.StepID{},
	}
	e.sequence.startPrefetch = func(r request) bool { return e.startPrefetch(ctx, r) }
	e.sequence.checkListedCall = e.checkListedCall
	var reader sync.WaitGroup
	reader.Go(e.read)
	defer reader.Wait()
	defer e.close()
	defer context.AfterFunc(ctx, conn.Close)() // a write to a frozen app must not outlast the lease

	engine.Begin(app.Input, app.Result)
	e.send(startOrder{TaskID: run.TaskID(), Value: run.RawInput(), TraceParent: worker.TraceParent()})
	result, err := e.serveAll(ctx)
	if _, stops := errors.AsType[hosting.UnavailableError](context.Cause(ctx)); stops {
		e.saveFinished(ctx)
	}
	return result, err
}

// serveAll serves requests until the workflow or the execution ends.
func (e *execution) serveAll(ctx context.Context) (raw, error) {
	for {
		m, err := e.sequence.next(ctx, e.requests)
		if err != nil {
			return nil, err
		}
		if (followsUnreadReply(m) || isChangedCall(m)) && e.engine.Wrote() {
			// m may block the run, and that decision must take into account the steps that this execution has just journaled.
			// So replay first. This cannot loop, because the replay writes nothing before it reaches m.
			e.worker.Interrupt(hosting.ErrReplay)
			return nil, hosting.ErrReplay
		}
		if tool := e.sequence.wronglyDeclined(m); tool != "" {
			e.block(protocol.Mismatch{Requested: "the call of " + tool, Reason: "the code lacks a model request that came before the recorded call of " +
				tool + ". Put that change under `if await run.patched(...)`"})
			return nil, context.Cause(ctx)
		}
		switch m := m.(type) {
		case request:
			e.caughtUp.Store(e.sequence.endsWith(m))
			if err := e.reply(ctx, m); err != nil {
				return nil, err
			}
		case *restartMessage:
			e.block(m.Misuse)
			return nil, context.Cause(ctx)
		case *returnMessage:
			return e.end(m.Value, nil)
		case *continueMessage:
			return e.end(m.Value, workflow.ContinueAsNew(m.Value))
		case *raiseMessage:
			return e.end(nil, e.errorOf(m.Raised))
		}
	}
}

func (e *execution) close() {
	e.over.Store(true)
	e.conn.Close()
	e.sequence.drop(isPrefetched)
	e.prefetches.Wait()
	for _, t := range e.timeouts {
		t.cancel()
	}
}

// reply serves a request. An error ends the execution.
func (e *execution) reply(ctx context.Context, r request) error {
	h := r.head()
	if _, isTimeout := r.(*timeoutRequest); isTimeout && e.engine.Reached(h.ID) || slices.ContainsFunc(r.steps(), e.engine.Reached) {
		reason := `a step id is used twice. Give each step its own, such as f"pay-{item.id}"`
		if call, ok := r.(*callRequest); ok && call.derived {
			reason = "a new call comes before a recorded call to the same tool. Put it under `if await run.patched(...)`"
		}
		e.block(protocol.Mismatch{Reason: reason, Requested: fmt.Sprintf("step %q", h.ID)})
		return context.Cause(ctx)
	}
	value, err := e.serve(ctx, r)
	replay := e.app.Replay && !slices.ContainsFunc(e.sequence.waiting, isPrefetched) // a replay would repeat a prefetched model call
	if replay && err == nil && e.engine.Wrote() && e.sequence.isNew(r) && !r.startsFuture() {
		e.worker.Interrupt(hosting.ErrReplay)
	}
	if err := cmp.Or(e.engine.Ended(), context.Cause(ctx)); err != nil {
		return err
	}
	reply := replyOrder{Ref: h.Ref, ID: h.ID, Value: value, Warning: h.warning, Pauses: !h.Alone && (err != nil || e.app.Overlaps)}
	e.failedModel = 0
	if _, isModel := r.(*modelRequest); isModel && err != nil {
		e.failedModel = h.Ref
	}
	if err != nil {
		e.errors[h.Ref] = err
		reply.Error = describe(err)
	}
	if call, ok := r.(*callRequest); ok && call.timedOut != nil {
		e.errors[h.Ref] = call.timedOut
		reply.TimedOut = describe(call.timedOut)
	}
	e.send(reply)
	if !reply.Pauses {
		return nil
	}
	// Serve nothing else until the code has reacted to this reply. The code may raise the reply's error, or cancel a concurrent
	// request. In both cases, the concurrent request must not start.
	_, err = e.ask(ctx, orderKey{}, reactOrder{})
	return err
}

// end tells the engine how the workflow has ended, and returns the same.
func (e *execution) end(result raw, err error) (raw, error) {
	e.engine.End(err)
	return result, err
}

// errorOf returns the workflow's error for the exception that has left it.
func (e *execution) errorOf(exception raised) error {
	// A framework's HTTP client raises its own exception when a model request fails. That exception names no cause, so
	// attribute it to the failed request.
	if e.failedModel != 0 && len(exception.Causes) == 0 {
		exception.Causes = []int{e.failedModel}
		exception.Unexplained = false
	}
	return exception.ofWorkflow(e.errors)
}

// read receives the app's messages until the connection ends. It queues requests, and handles urgent messages such as a shutdown at once.
func (e *execution) read() {
	for {
		m, err := readMessage(e.conn)
		if e.over.Load() {
			return
		}
		if err != nil {
			e.disconnect(err)
			return
		}
		switch m := m.(type) {
		case *resultMessage:
			e.orders.deliver(m)
		case *progressMessage:
			e.orders.report(m)
		case *roomMessage:
			e.worker.SetAppRoom(m.Room)
		case *shutdownMessage:
			e.worker.Interrupt(m.cause())
		case *misuseMessage:
			e.block(m.Misuse)
		case *raiseMessage:
			e.readRaise(m)
		default:
			e.requests.put(m)
		}
	}
}

func (e *execution) readRaise(m *raiseMessage) {
	exception := &m.Raised
	if e.offersProtected.Load() {
		// An agent framework's error may quote the tool arguments that the framework refused. The console and the API
		// mask a task's data only after the task has called a tool with data rules. The task may not have done so yet,
		// so drop the text here.
		exception.Message = "its text is not stored, because it may quote a value that has a data rule"
		exception.Traceback = ""
	}
	if exception.Abandoned && len(exception.Causes) == 0 && e.caughtUp.Load() {
		// The code has cancelled an open request and then raised an exception. End the attempt now. If the exception
		// were queued behind that request, an operator could still approve the cancelled call, which would then be
		// sent.
		e.worker.Interrupt(&hosting.DecidedError{Err: exception.ofWorkflow(nil), Permanent: exception.Permanent})
		return
	}
	e.requests.put(m)
}

// send writes an order to the app. It ignores a broken connection, and leaves it to e.read to report. e.read may find a
// shutdownMessage before the break, and the run is then parked without using an attempt.
func (e *execution) send(o order) {
	if err := writeOrder(e.conn, o); errors.Is(err, ErrOversized) {
		e.disconnect(err)
	} else if _, invalid := errors.AsType[*json.MarshalerError](err); invalid {
		e.worker.Interrupt(&hosting.DecidedError{Err: err})
	}
}

func (e *execution) disconnect(err error) {
	if errors.Is(err, ErrOversized) {
		e.block(protocol.Mismatch{Reason: err.Error() + ". Pass a reference to the data", Requested: "a larger value"})
		return
	}
	e.worker.Interrupt(fmt.Errorf("lost the connection to the app: %w", err))
}

func (e *execution) block(misuse protocol.Mismatch) {
	e.worker.Interrupt(&hosting.DecidedError{Err: &workflow.MismatchError{Mismatch: misuse}})
}

// inbox is an unbounded queue, so that the reader always sees a misuse or the end of the connection.
type inbox struct {
	filled chan struct{}

	mu       sync.Mutex // guards messages
	messages []message
}

func newInbox() *inbox { return &inbox{filled: make(chan struct{}, 1)} }

func (b *inbox) put(m message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, m)
	b.wake()
}

func (b *inbox) wake() {
	select {
	case b.filled <- struct{}{}:
	default:
	}
}

func (b *inbox) take() []message {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.messages
	b.messages = nil
	return taken
}
