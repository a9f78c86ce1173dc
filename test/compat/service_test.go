//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// service is the remote of all tools. It does not deduplicate. It knows each effect by the business intent in the
// member "task" of its request, so that a repeat under another operation id shows too.
type service struct {
	*lab.Tool

	mu      sync.Mutex // guards all below
	effects []effect
	// faults has the fault that the next request of an intent meets: "reject" or "lose".
	faults map[string]string
	// lookups has the status of each lookup of an operation, in place of the true answer.
	lookups map[protocol.OperationID]int
}

type effect struct {
	Operation protocol.OperationID
	Intent    string
}

func (e effect) response() json.RawMessage {
	return fmt.Appendf(nil, `{"id": %q, "undo": %q}`, e.Intent, e.Intent+"-undone")
}

// effectOf returns the effect that a request asks for. If the request has a card number, that is part of the intent.
func effectOf(a *lab.Arrival) effect {
	var request struct{ Task, Card string }
	if json.Unmarshal(a.Body, &request) != nil {
		return effect{a.Op, string(a.Body)}
	}
	return effect{a.Op, request.Task + request.Card}
}

// newService starts a service that already has some effects.
func newService(t *testing.T, effects []effect) *service {
	t.Helper()
	s := &service{Tool: lab.NewTool(t), effects: effects, faults: map[string]string{}, lookups: map[protocol.OperationID]int{}}
	for _, e := range effects {
		s.AddEffect(e.Operation, e.response())
	}
	s.Change(func(f *lab.Tool) {
		f.Arrived, f.Committed, f.Lookup = s.arrived, s.committed, s.lookUp
		f.Reply = func(a *lab.Arrival) json.RawMessage { return effectOf(a).response() }
	})
	return s
}

func (s *service) arrived(a *lab.Arrival) {
	if s.meets(a, "reject") {
		a.Respond(http.StatusUnprocessableEntity, `{"error": "refused"}`)
	}
}

func (s *service) committed(a *lab.Arrival) {
	s.mu.Lock()
	s.effects = append(s.effects, effectOf(a))
	s.mu.Unlock()
	if s.meets(a, "lose") {
		a.Drop()
	}
}

// meets reports whether a request meets a fault, and then removes the fault.
func (s *service) meets(a *lab.Arrival, fault string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	intent := effectOf(a).Intent
	if s.faults[intent] != fault {
		return false
	}
	delete(s.faults, intent)
	return true
}

func (s *service) lookUp(w http.ResponseWriter, id protocol.OperationID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	status, isSet := s.lookups[id]
	if isSet {
		w.WriteHeader(status)
	}
	return isSet
}

func (s *service) setFault(intent, fault string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[intent] = fault
}

func (s *service) answerLookups(id protocol.OperationID, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups[id] = status
}

// ledger returns all effects, oldest first.
func (s *service) ledger() []effect {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.effects)
}

// intents returns the intent of each effect, oldest first.
func (s *service) intents() (intents []string) {
	for _, e := range s.ledger() {
		intents = append(intents, e.Intent)
	}
	return intents
}
