package worker

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// stuckAfter is how long workflow code may keep running after its context has ended.
const stuckAfter = 2 * time.Second

// awaitStop waits for the workflow code of a session that has ended. Go cannot stop a goroutine, so
// code that keeps running is counted as stuck, and its slot is reused.
func (s *session) awaitStop(executed <-chan struct{}) {
	select {
	case <-executed:
		return
	case <-time.After(stuckAfter):
	}
	cause := context.Cause(s.ctx)
	s.log.Error("workflow code ignores its cancelled context", "workflow", s.acquired.Workflow, "error", cause)
	s.worker.addStuck(1)
	if errors.Is(cause, protocol.ErrDeadline) {
		s.release() // the next owner only fails the run
	}
	<-executed
	s.worker.addStuck(-1)
}

func (w *Worker) addStuck(delta int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stuck += delta
	w.metrics.Stuck(w.stuck)
	signal(w.freed)
}
