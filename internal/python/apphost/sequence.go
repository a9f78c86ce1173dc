package apphost

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/python/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// patience is how long requests wait for an earlier recorded step. After that the engine judges them as they are.
const patience = 10 * time.Second

// sequence orders the requests of an execution. Those that overlap can arrive in any order, so a replay serves the
// recorded steps in the order in which they started, and only then new ones.
type sequence struct {
	engine hosting.Engine
	naming naming
	// waiting has the requests that have yet to be served, in order of arrival.
	waiting []*request
	// rank has the place of each recorded step, from 1. expected has those that are still awaited, in that order.
	rank     map[protocol.StepID]int
	expected []protocol.StepID
	// nextTurns has the recorded step that each open model URL has yet to request.
	nextTurns map[protocol.StepID]struct{}
}

func newSequence(engine hosting.Engine, worker hosting.Worker) sequence {
	recorded := engine.Recorded()
	s := sequence{engine: engine, naming: newNaming(engine, worker, recorded), expected: recorded, rank: map[protocol.StepID]int{}}
	s.nextTurns = map[protocol.StepID]struct{}{}
	for i, id := range recorded {
		s.rank[id] = i + 1
	}
	return s
}

// steps lists the ids under which a request may be recorded. One without any, such as a wait for a future, has no turn.
func (r *request) steps() []protocol.StepID {
	switch r.Op {
	case "do", "model", "now", "publish", "call", "child", "signal", "sleep", "first":
		return []protocol.StepID{r.ID}
	case "compensate":
		return []protocol.StepID{r.ID + "/compensate", r.ID + ".undo"}
	}
	return nil
}

func (s *sequence) isNew(r *request) bool {
	return r.steps() != nil && !slices.ContainsFunc(r.steps(), func(id protocol.StepID) bool { return s.rank[id] > 0 })
}

// endsWith reports whether no recorded step is expected after r.
func (s *sequence) endsWith(r *request) bool {
	return len(s.expected) == 0 || len(s.expected) == 1 && slices.Contains(r.steps(), s.expected[0])
}

// next waits for the request whose turn it is.
func (s *sequence) next(ctx context.Context, arrivals *inbox) (*request, error) {
	var expiry <-chan time.Time
	for expired := false; ctx.Err() == nil; {
		for _, r := range arrivals.take() {
			if r.Op == "call" && r.ID == "" {
				r.ID = s.naming.name(r)
				r.derived = true
			}
			if r.Op == "restart" {
				// Only a model request may still be served. Any other could be a reaction to its client's timeout.
				s.waiting = slices.DeleteFunc(s.waiting, func(w *request) bool { return w.Op != "model" || w.Ref != r.Ref })
			}
			if r.Op == "raise" {
				// Nothing new starts or is awaited for an attempt that has failed.
				s.waiting = slices.DeleteFunc(s.waiting, func(w *request) bool { return s.isNew(w) || w.Op == "get" || w.Op == "join" })
			}
			s.waiting = append(s.waiting, r)
		}
		if r := s.take(expired); r != nil {
			if r.derived && s.isNew(r) {
				r.ID = s.naming.asChanged(r)
			}
			return r, nil
		}
		if expiry == nil && len(s.waiting) > 0 {
			expiry = time.After(patience)
		}
		select {
		case <-arrivals.filled:
		case <-expiry:
			expired = true
		case <-ctx.Done():
		}
	}
	return nil, context.Cause(ctx)
}

// take removes the request whose turn it is, or returns nil. It stops expecting steps that can no longer arrive in time.
func (s *sequence) take(expired bool) *request {
	if len(s.waiting) == 0 {
		return nil
	}
	last := s.waiting[len(s.waiting)-1]
	turn := 0
	for ; len(s.expected) > 0; s.expected = s.expected[1:] {
		if s.engine.Reached(s.expected[0]) {
			continue
		}
		if i := slices.IndexFunc(s.waiting, s.mayGo); i >= 0 {
			turn = i
			break
		}
		if last.Alone {
			break // the expected step may still follow, as after a failed step that a task retry repeats
		}
		if !expired && !last.ends() {
			return nil
		}
	}
	r := s.waiting[turn]
	s.waiting = slices.Delete(s.waiting, turn, turn+1)
	return r
}

func (s *sequence) mayGo(r *request) bool {
	if r.steps() == nil {
		return !r.ends()
	}
	return slices.ContainsFunc(r.steps(), func(id protocol.StepID) bool { return 0 < s.rank[id] && s.rank[id] <= s.rank[s.expected[0]] })
}
