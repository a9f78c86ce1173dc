package requests

import (
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// newRun is a run without a journal or data rules.
type newRun struct {
	hosting.Engine
	hosting.Guard
}

func (newRun) Registered(protocol.StepID) bool { return false }
func (newRun) ProtectedFields(string) []string { return nil }

func equalCalls() (*naming, *callRequest) {
	n := newNaming(newRun{}, newRun{}, nil)
	return &n, &callRequest{Name: "pay", Value: raw(`{"a":1}`)}
}

// Each id that is tried costs an allocation. AllocsPerRun cannot be used in a parallel test.
func TestNamingACallCostsTheSameAfterManyEqualOnes(t *testing.T) {
	n, call := equalCalls()
	first := testing.AllocsPerRun(100, func() { n.name(call) })
	for range 2000 {
		n.name(call)
	}
	if later := testing.AllocsPerRun(100, func() { n.name(call) }); later > 2*first {
		t.Errorf("a name takes %v allocations after 2,000 equal calls, and %v at first", later, first)
	}
}

func TestIDOfAWithdrawnCallIsGivenAgain(t *testing.T) {
	t.Parallel()
	n, call := equalCalls()
	for range 12 {
		n.name(call)
	}
	n.takeBack("pay:015abd7f5c:2")
	n.takeBack("pay:015abd7f5c:11")
	for _, want := range []protocol.StepID{"pay:015abd7f5c:2", "pay:015abd7f5c:11", "pay:015abd7f5c:13"} {
		if got := n.name(call); got != want {
			t.Errorf("the id is %s, want %s", got, want)
		}
	}
}
