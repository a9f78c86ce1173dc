//go:build release

package model_test

import (
	"fmt"

	"github.com/anishathalye/porcupine"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// callInput is the input of a call. Times are microseconds on this machine's clock, which the local
// database shares.
type callInput struct {
	verb     string // acquire, write, renew or release
	lease    protocol.Lease
	expected protocol.Revision // set for writes
	ttl      int64
}

type callOutput struct {
	// outcome is ok, held, lease lost, conflict or unanswered. An unanswered call may or may not
	// have happened.
	outcome  string
	epoch    protocol.Epoch    // set for acquisitions
	revision protocol.Revision // set for acquisitions and writes
	// from and to bound the time of the database's decision. Both are the journal's timestamp if
	// there is one, and otherwise the times of the call and its reply.
	from, to int64
}

const unanswered = "unanswered"

// leaseState is the state of one run's lease.
type leaseState struct {
	started  bool
	owner    protocol.Owner
	epoch    protocol.Epoch
	revision protocol.Revision
	// The lease expires between these times.
	soonest, latest int64
}

const never = int64(1) << 62

// leaseModel returns the model for porcupine, partitioned by run.
func leaseModel() porcupine.Model {
	return porcupine.Model{
		Partition: byRun,
		Init:      func() any { return leaseState{} },
		Step: func(state, input, output any) (bool, any) {
			next, legal := state.(leaseState).step(input.(callInput), output.(callOutput))
			return legal, next
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v: %+v", input, output) },
	}
}

func byRun(history []porcupine.Operation) [][]porcupine.Operation {
	runs := make(map[protocol.RunID][]porcupine.Operation)
	for _, op := range history {
		id := op.Input.(callInput).lease.RunID
		runs[id] = append(runs[id], op)
	}
	out := make([][]porcupine.Operation, 0, len(runs))
	for _, ops := range runs {
		out = append(out, ops)
	}
	return out
}

func (s leaseState) step(in callInput, out callOutput) (leaseState, bool) {
	mine := !s.owner.IsZero() && s.owner == in.lease.Owner && s.epoch == in.lease.Epoch
	mayLive := s.latest > out.from
	mayBeOver := s.owner.IsZero() || s.soonest <= out.to

	switch out.outcome {
	case unanswered:
		// If the call did not happen, the checker can order it after all others.
		if !mine || !mayLive {
			return s, true
		}
		out.to = never - in.ttl
		return s.apply(in, out), true
	case leaseLost:
		return s, !mine || mayBeOver
	case held:
		return s, !s.owner.IsZero() && mayLive
	case conflict:
		return s, mine && mayLive && s.revision != in.expected
	}
	switch in.verb {
	case "acquire":
		if !mayBeOver || out.epoch != s.epoch+1 {
			return s, false
		}
		s.owner, s.epoch = in.lease.Owner, out.epoch
		if !s.started {
			s.started = true
			s.revision++
		}
		s.soonest, s.latest = out.from+in.ttl, out.to+in.ttl
		return s, s.revision == out.revision
	case "write":
		if !mine || !mayLive || s.revision != in.expected || out.revision != in.expected+1 {
			return s, false
		}
	default:
		if !mine || !mayLive {
			return s, false
		}
	}
	return s.apply(in, out), true
}

// apply returns the state after an accepted call of the lease's holder.
func (s leaseState) apply(in callInput, out callOutput) leaseState {
	switch in.verb {
	case "release":
		s.owner = protocol.Owner{}
		return s
	case "write":
		s.revision++
	}
	s.soonest, s.latest = out.from+in.ttl, out.to+in.ttl
	return s
}
