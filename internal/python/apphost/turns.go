package apphost

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A framework can take another path on a replay, as when a check in a local function fails only once. The engine
// lets calls and local steps change places, but a reply rests on exactly the calls before it.

// notSentThen is what the model reads for a call that was not made at this point of the recorded conversation.
const notSentThen = `"Error: the call was not executed"`

// noteTurn remembers the step that would follow a model request on its URL.
func (s *sequence) noteTurn(r *modelRequest) {
	turn, _ := strconv.Atoi(strings.TrimPrefix(string(r.ID), r.Name+"."))
	next := protocol.StepID(fmt.Sprint(r.Name, ".", turn+1))
	delete(s.nextTurns, r.ID)
	delete(s.declined, r.ID)
	if s.rank[next] > 0 {
		s.nextTurns[next] = struct{}{}
	}
}

// precedes reports whether a recorded step came before the requested one. It did if that is new.
func (s *sequence) precedes(recorded, requested protocol.StepID) bool {
	return s.rank[requested] == 0 || s.rank[recorded] < s.rank[requested]
}

// overtakenReply returns a recorded reply that was written without a call which now comes before it, or "". If that reply
// asks for the call, it would be sent twice.
func (s *sequence) overtakenReply(r *callRequest) protocol.StepID {
	for id := range s.nextTurns {
		if r.derived && s.isAhead(id, r) && s.precedes(id, r.ID) {
			return id
		}
	}
	return ""
}

// decline takes back a call that has overtaken a reply, on the assumption that the framework goes on to request that reply.
func (s *sequence) decline(r *callRequest, reply protocol.StepID) {
	s.naming.takeBack(r.ID)
	if s.engine.Registered(r.ID) {
		s.declined[reply] = r.Name
	}
}

// wronglyDeclined returns the tool of a recorded call that was declined for a reply which m passes over, or "". The code
// has dropped that model request, and has been told that a call was not executed although its effect may exist.
func (s *sequence) wronglyDeclined(m message) string {
	if call, ok := m.(*callRequest); ok && s.overtakenReply(call) != "" {
		return ""
	}
	for reply, tool := range s.declined {
		if endsWorkflow(m) || slices.ContainsFunc(m.steps(), func(id protocol.StepID) bool { return s.precedes(reply, id) }) {
			return tool
		}
	}
	return ""
}

// skippedCall returns a recorded call that the model would not be told of in the request r, or "". The framework
// cannot have made a call that came before the URL's first reply.
func (s *sequence) skippedCall(r *modelRequest) protocol.StepID {
	first := s.rank[protocol.StepID(r.Name+".1")]
	for _, id := range s.engine.Skipped() {
		if first > 0 && s.rank[id] > first && s.precedes(id, r.ID) && derivedID.MatchString(string(id)) {
			return id
		}
	}
	return ""
}
