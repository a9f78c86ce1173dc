package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"time"
)

// Standalone is a [T] for a program that is not a test. It is safe for concurrent use.
type Standalone struct {
	ctx   context.Context //nolint:containedctx // T.Context returns it
	log   io.Writer
	began time.Time

	mu       sync.Mutex // guards all below
	cleanups []func()
	failures []error
}

// NewStandalone returns a T that writes messages and failures to log. The caller must call Close.
func NewStandalone(ctx context.Context, log io.Writer) *Standalone {
	return &Standalone{ctx: ctx, log: log, began: time.Now()}
}

// Do calls f in a new goroutine and waits for it. A call of Fatal ends f, but not the caller of Do.
func (s *Standalone) Do(f func()) {
	var running sync.WaitGroup
	running.Go(f)
	running.Wait()
}

// Close runs the cleanup functions in reverse order.
func (s *Standalone) Close() {
	for {
		s.mu.Lock()
		n := len(s.cleanups)
		if n == 0 {
			s.mu.Unlock()
			return
		}
		cleanup := s.cleanups[n-1]
		s.cleanups = s.cleanups[:n-1]
		s.mu.Unlock()
		s.Do(cleanup)
	}
}

// Err returns the failures so far, or nil.
func (s *Standalone) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.failures...)
}

// Helper does nothing.
func (s *Standalone) Helper() {}

// Context returns the context that was given to NewStandalone.
func (s *Standalone) Context() context.Context { return s.ctx }

// Cleanup registers a function for Close to call.
func (s *Standalone) Cleanup(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cleanups = append(s.cleanups, f)
}

// TempDir creates a folder that Close removes.
func (s *Standalone) TempDir() string {
	dir, err := os.MkdirTemp("", "leasehold-lab-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Failed always reports false, which keeps processes from printing their logs after a failure.
// A program may start hundreds of processes, so it saves their logs to files instead.
func (s *Standalone) Failed() bool { return false }

// Logf writes a line with the elapsed time.
func (s *Standalone) Logf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = fmt.Fprintf(s.log, "%7.2fs %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

// Errorf logs and records a failure.
func (s *Standalone) Errorf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	s.Logf("FAILED: %v", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, err)
}

// Fatalf calls Errorf and ends the calling goroutine.
func (s *Standalone) Fatalf(format string, args ...any) {
	s.Errorf(format, args...)
	runtime.Goexit()
}

// Fatal is like Fatalf, with the formatting of fmt.Sprint.
func (s *Standalone) Fatal(args ...any) { s.Fatalf("%s", fmt.Sprint(args...)) }
