package requests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// ServeApp has an app execute its workflow once, and serves the requests. It closes conn.
func ServeApp(
	ctx context.Context, run *workflow.Run, engine hosting.Engine, worker hosting.Worker, conn Connection, app Welcome,
) (json.RawMessage, error) {
	e := newExecution(ctx, run, engine, worker, app)
	e.code, e.conn = appRequester{e}, conn
	var reader sync.WaitGroup
	reader.Go(func() { e.read(worker) })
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

// appRequester is the Python app behind the connection of an execution.
type appRequester struct{ execution *execution }

func (appRequester) cures() cures {
	return cures{patch: "under `if await run.patched(...)`", check: "before it in `await run.do(...)`", conversation: "run.model_url(%q)"}
}

func (a appRequester) close() {
	a.execution.over.Store(true)
	a.execution.conn.Close()
}

func (a appRequester) reply(ctx context.Context, r request, value raw, err error) error {
	e, h := a.execution, r.head()
	reply := replyOrder{Ref: h.Ref, ID: h.ID, Value: value, Warning: h.warning, Pauses: !h.Alone}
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

// read receives the app's messages until the connection ends. It queues requests, and handles urgent messages such as a shutdown at once.
func (e *execution) read(worker hosting.Worker) {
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
			worker.SetAppRoom(m.Room)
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
