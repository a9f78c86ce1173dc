package mcptool

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// callState records whether one Call was sent. The SDK cannot report that, so the state travels in the context to the
// transport. Immediately before writing, the transport checks that the call has not ended, and records that the message
// may have been sent.
type callState struct {
	// ctx is the adapter's original context. Unlike derived contexts, it accounts for system
	// suspend.
	ctx context.Context //nolint:containedctx // the transport checks it before writing

	reply reply
	full  atomic.Bool // the HTTP response reached max_answer

	mu       sync.Mutex
	admitted bool         // guarded by mu; the transport has accepted a tools/call
	written  bool         // guarded by mu; a byte of it may have been sent
	finished bool         // guarded by mu; the call has returned, so nothing more may be sent
	partial  bool         // guarded by mu; it was partly sent, which makes the session unusable
	response httpResponse // guarded by mu
}

// httpResponse holds the HTTP details of a call. It is zero for stdio.
type httpResponse struct {
	status      int           // 0 if no response came
	after       time.Duration // the delay that the server asks for
	proxied     bool          // a proxy may have written the response
	unprocessed bool          // the server refused the client certificate
}

type callStateKey struct{}

func (f *callState) into(ctx context.Context) context.Context {
	return context.WithValue(ctx, callStateKey{}, f)
}

func callStateFrom(ctx context.Context) *callState {
	f, _ := ctx.Value(callStateKey{}).(*callState)
	return f
}

var (
	errSecondSend = errors.New("refused to send the same call twice")
	errFinished   = errors.New("the call has ended")
)

// admit allows one tools/call and refuses any further one.
func (f *callState) admit() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.finished {
		return errFinished
	}
	if f.admitted {
		return errSecondSend
	}
	f.admitted = true
	return nil
}

// beginWrite must be called immediately before the first byte. It returns an error if it is too
// late to send.
func (f *callState) beginWrite() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.finished {
		return errFinished
	}
	if err := f.ctx.Err(); err != nil {
		return err
	}
	f.written = true
	return nil
}

// markUnsent reverses beginWrite when no byte was written.
func (f *callState) markUnsent() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written = false
}

// markPartial records that only a part of the message was written.
func (f *callState) markPartial() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.partial = true
}

// finish forbids further writes. This makes the recorded state final, even if an SDK goroutine is
// still working on the call.
func (f *callState) finish() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished = true
}

func (f *callState) setResponse(r httpResponse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.response = r
}

func (f *callState) snapshot() (written, partial bool, r httpResponse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.written, f.partial, f.response
}
