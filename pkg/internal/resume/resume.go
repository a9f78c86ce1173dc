// Package resume connects the function of a resumable tool to the sender that renews its claim.
package resume

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
)

// ErrUnwanted is the cause of a context from [Attempt.WhileWanted] once the call's run no longer wants it.
var ErrUnwanted = errors.New("the run no longer wants the call")

// ErrStopped is the cause of an attempt's own context once an operator has stopped the call.
var ErrStopped = errors.New("an operator has stopped the call")

// Attempt is the state of one running attempt. It is safe for concurrent use.
type Attempt struct {
	// Protected is set if the tool has a data policy, which cannot be applied to progress.
	Protected bool
	// OnSave, if set, is called by Save with each progress. Package workflowtest uses it to interrupt the function.
	OnSave func(json.RawMessage)

	check func()
	saved chan struct{}

	mu       sync.Mutex // guards the fields below
	progress json.RawMessage
	unwanted bool
	// whileWanted has the live contexts that Unwant must end.
	whileWanted map[context.Context]context.CancelCauseFunc
}

// New returns a wanted attempt without progress. check must cancel the attempt's context if its claim can no longer be trusted.
func New(check func()) *Attempt {
	return &Attempt{check: check, saved: make(chan struct{}), whileWanted: map[context.Context]context.CancelCauseFunc{}}
}

// Progress returns the newest progress, or nil.
func (a *Attempt) Progress() json.RawMessage {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.progress
}

// Restore sets the progress from which the attempt starts.
func (a *Attempt) Restore(progress json.RawMessage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.progress = progress
}

// Save sets the progress for the function.
func (a *Attempt) Save(progress json.RawMessage) {
	if a.OnSave != nil {
		a.OnSave(progress)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.progress = progress
	select {
	case <-a.saved:
	default:
		close(a.saved)
	}
}

// FirstSave is closed by the first call of Save.
func (a *Attempt) FirstSave() <-chan struct{} { return a.saved }

// Unwant tells the function that its run no longer wants the call. The contexts from WhileWanted have ended when it returns.
func (a *Attempt) Unwant() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, cancel := range a.whileWanted {
		cancel(ErrUnwanted)
	}
	a.unwanted = true
}

// WhileWanted returns a copy of ctx that also ends, with [ErrUnwanted], after Unwant. A function may ask for that once for each of
// millions of rows, so the copy of its own context is reused, and other copies are forgotten when they end.
func (a *Attempt) WhileWanted(ctx context.Context) context.Context {
	if own, ok := ctx.(*checked); ok {
		return own.whileWanted()
	}
	return a.follow(ctx)
}

func (a *Attempt) follow(parent context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unwanted {
		cancel(ErrUnwanted)
	}
	a.whileWanted[ctx] = cancel
	context.AfterFunc(ctx, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.whileWanted, ctx)
	})
	return a.Context(ctx)
}

type key struct{}

// From returns the attempt of ctx, or nil if no sender renews a claim for it, as in a unit test.
func From(ctx context.Context) *Attempt {
	a, _ := ctx.Value(key{}).(*Attempt)
	return a
}

// Context returns a copy of ctx that has a, and checks the claim whenever it is asked whether it has ended.
//
// When a frozen process wakes, the function runs at the same time as the timer that would cancel it. A timer alone would often
// lose that race, and the function would go on working long after another attempt has taken over.
func (a *Attempt) Context(ctx context.Context) context.Context {
	c := &checked{Context: context.WithValue(ctx, key{}, a), check: a.check}
	c.whileWanted = sync.OnceValue(func() context.Context { return a.follow(c) })
	return c
}

type checked struct {
	context.Context

	check       func()
	whileWanted func() context.Context
}

func (c *checked) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *checked) Err() error {
	c.check()
	return c.Context.Err()
}
