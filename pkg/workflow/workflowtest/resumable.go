package workflowtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/internal/resume"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Interruption is what [Interrupt] does to an attempt.
type Interruption int

const (
	// Shutdown ends the function's context, as a deploy does. Its progress is kept, and what it returns counts.
	Shutdown Interruption = iota + 1
	// Crash ends the function's context too, but loses the progress that it is saving, any later progress, and what it returns.
	Crash
	// Cancellation cancels the task, like [Env.Cancel]. It ends only the context of functool.WhileWanted.
	Cancellation
)

// Interrupt interrupts a resumable tool once: in the first functool.SaveProgress whose value satisfies when. Call it again for
// further interruptions. One SaveProgress causes at most one of them. The test fails if an interruption has not happened by its end.
//
// The tool must be passed to [Env.UseTools], and have no [Stub]. An attempt takes no virtual time and never overlaps another. Its
// timeout counts real time.
func Interrupt[Progress any](e *Env, tool string, how Interruption, when func(Progress) bool) {
	e.t.Helper()
	if how < Shutdown || how > Cancellation {
		e.t.Fatalf("interruption %d is unknown", how)
	}
	t, happened := e.tool(tool), false
	t.interruptions = append(t.interruptions, interruption{how, func(saved json.RawMessage) bool {
		var progress Progress
		if err := json.Unmarshal(saved, &progress); err != nil {
			e.t.Errorf("progress of %s: %v", tool, err) // Fatal is not allowed, because the function may save from any goroutine
			return false
		}
		happened = when(progress)
		return happened
	}})
	e.t.Cleanup(func() {
		if !happened {
			e.t.Errorf("tool %q was not interrupted: it has saved no progress that satisfies the condition", tool)
		}
	})
}

type interruption struct {
	how   Interruption
	isDue func(progress json.RawMessage) bool
}

// takeInterruption removes and returns the first interruption that is due at progress, or returns zero.
func (t *tool) takeInterruption(progress json.RawMessage) Interruption {
	for i, next := range t.interruptions {
		if next.isDue(progress) {
			t.interruptions = slices.Delete(t.interruptions, i, i+1)
			return next.how
		}
	}
	return 0
}

// resumption is what the database keeps between the attempts of a resumable call.
type resumption struct {
	progress json.RawMessage
	attempts int
	// rounds and recentCrashes count the attempts and the crashes since the last attempt that changed progress.
	rounds, recentCrashes int
	crashes               int
}

// keepsCrashing mirrors the SQL function keeps_crashing.
func (r *resumption) keepsCrashing() bool { return r.recentCrashes >= 5 || r.crashes >= 20 }

// unfinishedError says that a call gets another attempt after a delay.
type unfinishedError struct{ delay time.Duration }

func (unfinishedError) Error() string { return "the attempt has not finished the call" }

// resumeLater schedules attempt, and returns true, if err is an unfinishedError.
func (e *Env) resumeLater(err error, attempt func()) bool {
	unfinished, ok := errors.AsType[unfinishedError](err)
	if ok {
		e.at(e.now.Add(unfinished.delay), attempt)
	}
	return ok
}

// callResumable makes one attempt of op, or of its undo, and returns the outcome in the form that a stub uses.
func (e *Env) callResumable(t *tool, req tools.Request, op *operation) (json.RawMessage, error) {
	c, r := t.linked.Capabilities, e.resumptions[req.OperationID]
	delete(e.resumptions, req.OperationID)
	isUndo := req.OperationID != op.ID
	wanted := isUndo || op.runIsLive() && !op.unwanted
	switch {
	case r == nil:
		r = new(resumption)
	case c.ReadOnly && !wanted:
		return nil, rejection.Error("the tool is read-only and its run no longer wants the result")
	}
	req.Attempt, req.NoneExecuted = req.Attempt+r.attempts, req.NoneExecuted && r.attempts == 0
	end := e.attempt(t, req, r.progress, wanted, isUndo)
	switch {
	case end.cancelled && isUndo:
		e.at(e.now, e.tasks[0].cancel) // cancel would start this undo again, because Env.compensate has not recorded it yet
	case end.cancelled:
		e.tasks[0].cancel()
	}

	r.attempts++
	r.rounds++
	if end.crashed {
		r.crashes++
		r.recentCrashes++
	}
	if !bytes.Equal(end.progress, r.progress) {
		r.progress, r.rounds, r.recentCrashes = end.progress, 0, 0
	}
	switch o := end.outcome; {
	case o.Kind == tools.Succeeded:
		return o.Result, nil
	case o.Kind == tools.NotExecuted && r.attempts == 1:
		return nil, refusalOf(o)
	case o.Kind == tools.Rejected, e.isExhaustedRead(c, o, r.attempts):
		return nil, rejection.Error(errorOf(o))
	case r.rounds > tools.RoundsBeforePerson, r.keepsCrashing():
		e.at(e.now, op.line.wakeAncestors)
		e.t.Logf("step %q needs an operator after %d attempts: %s", req.StepID, r.attempts, errorOf(o))
		return nil, errors.New(errorOf(o))
	case r.attempts > maxRefusals:
		e.t.Fatalf("step %q has not finished in %d attempts: %s", req.StepID, maxRefusals, errorOf(o))
	}
	e.resumptions[req.OperationID] = r
	delay := resendDelay(c, r.rounds, c.MaxRequest(), isUndo || op.runIsLive())
	if end.crashed && !c.ReadOnly {
		delay += c.Heartbeat() // until the claim expires
	}
	return nil, unfinishedError{max(delay, end.outcome.RetryAfter)}
}

// unwant mirrors the SQL function unwant_call.
func (l *line) unwant(step protocol.StepID) {
	for _, op := range l.operations {
		op.unwanted = op.unwanted || op.Step == step && op.inFlight()
	}
}

// wakeAncestors is called when a call of l has ended, for which the news of a child's end may have waited.
func (l *line) wakeAncestors() {
	for above := l.task.parent; above != nil; above = above.task.parent {
		above.task.wake()
	}
}

// isStopping mirrors the SQL function child_is_stopping.
func (t *task) isStopping() bool {
	return t.err != nil && slices.ContainsFunc(t.family(), func(member *task) bool {
		return member.status.Terminal() && slices.ContainsFunc(member.line().operations, func(op *operation) bool {
			c := t.env.tool(op.Tool).linked.Capabilities
			return c.HeartbeatMS > 0 && !c.ReadOnly && (op.Status == protocol.OperationDispatching || op.inFlight() && t.env.resumptions[op.ID] != nil)
		})
	})
}

// attemptEnd is what remains of an attempt.
type attemptEnd struct {
	outcome            tools.Outcome
	progress           json.RawMessage
	crashed, cancelled bool
}

// attempt calls a resumable tool's function, and applies the interruptions that become due.
func (e *Env) attempt(t *tool, req tools.Request, progress json.RawMessage, wanted, isUndo bool) attemptEnd {
	ctx, stop := context.WithCancel(context.WithoutCancel(e.Context))
	defer stop()
	end, a := attemptEnd{progress: progress}, resume.New(func() {})
	a.Restore(progress)
	if !wanted {
		a.Unwant()
	}
	var saving sync.Mutex // the function may save from several goroutines
	a.OnSave = func(saved json.RawMessage) {
		saving.Lock()
		defer saving.Unlock()
		if end.crashed {
			return
		}
		switch t.takeInterruption(saved) {
		case Crash:
			end.crashed = true
			stop()
			return
		case Shutdown:
			stop()
		case Cancellation:
			end.cancelled = true
			if !isUndo {
				a.Unwant()
			}
		}
		end.progress = saved
	}
	end.outcome = e.callGuarded(a.Context(ctx), t.linked, req)
	if end.crashed {
		end.outcome = tools.Outcome{Kind: tools.Unknown, Detail: "the process crashed"}
	}
	return end
}

// callGuarded calls a tool as a sender does, for which a panic is an unknown outcome.
func (e *Env) callGuarded(ctx context.Context, tool tools.Tool, req tools.Request) (o tools.Outcome) {
	defer func() {
		if p := recover(); p != nil {
			e.t.Logf("tool %q: panic: %v", tool.Name, p)
			o = tools.Outcome{Kind: tools.Unknown, Detail: "the function panicked"}
		}
	}()
	return usercall.Redacted(ctx, req, usercall.Traced(tool, e.logger()))
}
