package apphost

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/python/hosting"
	"github.com/leasehold/leasehold/internal/python/relay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// execution serves the requests of one call of a Python workflow, one at a time.
type execution struct {
	run    *workflow.Run
	engine hosting.Engine
	worker hosting.Worker
	conn   *connection

	// The reader's goroutine shares these five fields.
	requests, results *inbox
	// caughtUp is set once no recorded step is left behind the current request.
	caughtUp atomic.Bool
	// over is set before the worker closes the connection, which is then no sign of a crash.
	over atomic.Bool
	// offersProtected is set once a model has been offered a tool with a data rule.
	offersProtected atomic.Bool

	sequence sequence
	futures  map[protocol.StepID]future
	timeouts map[protocol.StepID]timeout
	// errors has the error that each request has returned.
	errors map[int]error
	// conversations has the model URLs by name.
	conversations map[string]relay.Conversation
	// failedModel is the Ref of the last request that was served, if that was for a model and has failed.
	failedModel int
}

func execute(
	ctx context.Context, run *workflow.Run, engine hosting.Engine, worker hosting.Worker, conn *connection, app welcome,
) (json.RawMessage, error) {
	e := &execution{
		run: run, engine: engine, worker: worker, conn: conn,
		requests: newInbox(), results: newInbox(), sequence: newSequence(engine, worker),
		futures: map[protocol.StepID]future{}, timeouts: map[protocol.StepID]timeout{}, errors: map[int]error{},
		conversations: map[string]relay.Conversation{},
	}
	var reader sync.WaitGroup
	reader.Go(e.read)
	defer reader.Wait()
	defer e.close()
	defer context.AfterFunc(ctx, conn.close)() // a write to a frozen app must not outlast the lease

	engine.Begin(app.Input, app.Result)
	e.send(order{Op: "start", TaskID: run.TaskID(), Value: run.RawInput()})
	for {
		r, err := e.sequence.next(ctx, e.requests)
		if err != nil {
			return nil, err
		}
		switch {
		case r.Unread && engine.Wrote():
			// The next execution gets the committed reply at once. It writes nothing before this point, so it does not return here.
			worker.Interrupt(hosting.ErrReplay)
			return nil, hosting.ErrReplay
		case r.Op == "restart":
			e.block(r.Misuse)
			return nil, context.Cause(ctx)
		case r.ends():
			err := e.end(r)
			engine.End(err)
			return r.Value, err
		}
		e.caughtUp.Store(e.sequence.endsWith(r))
		if err := e.reply(ctx, r, app.Replay); err != nil {
			return nil, err
		}
	}
}

func (e *execution) close() {
	e.over.Store(true)
	e.conn.close()
	for _, t := range e.timeouts {
		t.cancel()
	}
}

// reply serves a request. An error ends the execution.
func (e *execution) reply(ctx context.Context, r *request, replay bool) error {
	if r.Op == "timeout" && e.engine.Reached(r.ID) || slices.ContainsFunc(r.steps(), e.engine.Reached) {
		reason := `a step id is used twice. Give each step its own, such as f"pay-{item.id}"`
		if r.derived {
			reason = "a new call comes before a recorded call to the same tool. Put it under `if await run.patched(...)`"
		}
		e.block(protocol.Mismatch{Reason: reason, Requested: fmt.Sprintf("step %q", r.ID)})
		return context.Cause(ctx)
	}
	value, err := e.serve(ctx, r)
	if replay && err == nil && e.engine.Wrote() && e.sequence.isNew(r) && !r.Start {
		e.worker.Interrupt(hosting.ErrReplay)
	}
	if err := cmp.Or(e.engine.Ended(), context.Cause(ctx)); err != nil {
		return err
	}
	reply := order{Op: "reply", Ref: r.Ref, ID: r.ID, Value: value}
	e.failedModel = 0
	if err != nil && r.Op == "model" {
		e.failedModel = r.Ref
	}
	if err != nil {
		e.errors[r.Ref] = err
		reply.Error = describe(err)
	}
	e.send(reply)
	if err == nil || r.Alone {
		return nil
	}
	// An overlapping request must not start just before the workflow raises this error. No request has the Ref 0.
	_, err = e.ask(ctx, order{Op: "react"})
	return err
}

func (r *request) ends() bool { return r.Op == "return" || r.Op == "continue" || r.Op == "raise" }

// end returns the workflow's error for its last request.
func (e *execution) end(r *request) error {
	switch {
	case r.Op == "continue":
		return workflow.ContinueAsNew(r.Value)
	case r.Raised != nil:
		if e.failedModel != 0 && len(r.Raised.Causes) == 0 { // the client raises its own exception for the response
			r.Raised.Causes = []int{e.failedModel}
			r.Raised.Unexplained = false
		}
		return r.Raised.ofWorkflow(e.errors)
	}
	return nil
}

// read receives until the connection ends. What cannot wait for the current request interrupts it.
func (e *execution) read() {
	for {
		r, err := receive[request](e.conn)
		if r.Op == "raise" && r.Raised != nil && e.offersProtected.Load() {
			// A framework quotes the arguments that it refuses, and no mask applies before the tool's first call.
			r.Raised.Message = "its text is not stored, because a tool of the model has a data rule"
			r.Raised.Traceback = ""
		}
		switch {
		case e.over.Load():
			return
		case err != nil:
			e.disconnect(err)
			return
		case r.Op == "result":
			e.results.put(&r)
		case r.Op == "shutdown":
			e.worker.Interrupt(hosting.UnavailableError("the app is shutting down"))
		case r.Op == "misuse":
			e.block(r.Misuse)
		case r.Raised != nil && r.Raised.Abandoned && len(r.Raised.Causes) == 0 && e.caughtUp.Load():
			// The code has given up a wait. Otherwise its error would be seen only after an approval had sent the call.
			e.worker.Interrupt(&hosting.DecidedError{Err: r.Raised.ofWorkflow(nil), Permanent: r.Raised.Permanent})
		default:
			e.requests.put(&r)
		}
	}
}

// send leaves a broken connection to the reader, which may yet find the announcement of a shutdown.
func (e *execution) send(o order) {
	if err := send(e.conn, o); errors.Is(err, errOversized) {
		e.disconnect(err)
	} else if _, invalid := errors.AsType[*json.MarshalerError](err); invalid {
		e.worker.Interrupt(&hosting.DecidedError{Err: err})
	}
}

func (e *execution) disconnect(err error) {
	if errors.Is(err, errOversized) {
		e.block(protocol.Mismatch{Reason: err.Error() + ". Pass a reference to the data", Requested: "a larger value"})
		return
	}
	e.worker.Interrupt(fmt.Errorf("lost the connection to the app: %w", err))
}

func (e *execution) block(misuse protocol.Mismatch) {
	e.worker.Interrupt(&hosting.DecidedError{Err: &workflow.MismatchError{Mismatch: misuse}})
}

// ask sends an order and waits for its result. A result that has arrived wins over the end of ctx.
func (e *execution) ask(ctx context.Context, o order) (*request, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	e.send(o)
	for {
		select {
		case <-e.results.filled:
		case <-ctx.Done():
		}
		cause := context.Cause(ctx)
		results := e.results.take() // the others are those of functions that have timed out
		if i := slices.IndexFunc(results, func(r *request) bool { return r.Ref == o.Ref }); i >= 0 {
			return results[i], nil
		}
		if cause != nil {
			e.send(order{Op: "stop", Ref: o.Ref})
			return nil, cause
		}
	}
}

// inbox is an unbounded queue, so that the reader always sees a misuse or the end of the connection.
type inbox struct {
	filled chan struct{}

	mu       sync.Mutex // guards messages
	messages []*request
}

func newInbox() *inbox { return &inbox{filled: make(chan struct{}, 1)} }

func (b *inbox) put(r *request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, r)
	select {
	case b.filled <- struct{}{}:
	default:
	}
}

func (b *inbox) take() []*request {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.messages
	b.messages = nil
	return taken
}
