package requests

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// An agent framework can make different tool calls on a replay than it first did. For example, a check in a local
// function may fail the first time and pass on the replay. The engine lets calls and local steps change places, but a
// recorded model reply is valid only after the same calls as before. So this file checks the order of calls and
// replies.

// notSentThen is what the model reads for a call that was not made at this point of the recorded conversation.
const notSentThen = `"Error: the call was not executed"`

// noteTurn notes that the replay has reached the model request r. If the journal has the next request of the same conversation,
// noteTurn adds that step to nextTurns.
func (s *sequence) noteTurn(r *modelRequest) {
	turn, _ := strconv.Atoi(strings.TrimPrefix(string(r.ID), r.Name+"."))
	next := protocol.StepID(fmt.Sprint(r.Name, ".", turn+1))
	delete(s.nextTurns, r.ID)
	delete(s.declined, r.ID)
	if s.rank[next] > 0 {
		s.nextTurns[next] = struct{}{}
	}
}

// precedes reports whether a recorded step came before the requested one. It is true if the requested step is not in the journal.
func (s *sequence) precedes(recorded, requested protocol.StepID) bool {
	return s.rank[requested] == 0 || s.rank[recorded] < s.rank[requested]
}

// overtakenReply returns the id of a recorded model reply that the call r has overtaken, or "". r has overtaken the
// next reply of a conversation if r arrived before it, although the journal has r later or not at all. If that reply
// asks for the same call, serving r now would send the call twice. Only calls with a generated id are checked.
func (s *sequence) overtakenReply(r *callRequest) protocol.StepID {
	for id := range s.nextTurns {
		if r.derived && s.isAhead(id, r) && s.precedes(id, r.ID) {
			return id
		}
	}
	return ""
}

// decline frees the step id of call r, which was not executed because it arrived before the recorded model reply named reply.
// The framework is expected to request that reply next. If it does not, wronglyDeclined reports the call.
func (s *sequence) decline(r *callRequest, reply protocol.StepID) {
	s.naming.takeBack(r.ID)
	if s.engine.Registered(r.ID) {
		s.declined[reply] = r.Name
	}
}

// wronglyDeclined returns the tool of a recorded call that should not have been declined, or "". decline assumes that the
// framework requests a certain recorded reply next. If m comes after that reply in the journal, or ends the workflow, the code
// has skipped the reply. The model was then told that the call was not executed, although its effect may exist.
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

// skippedCall returns a recorded call that precedes the model request r in the journal and that the replay has not made, or "".
// If r were served, the model would not learn of that call's effect. Calls from before the conversation's first reply are ignored,
// because the framework cannot have made them.
func (s *sequence) skippedCall(r *modelRequest) protocol.StepID {
	first := s.rank[protocol.StepID(r.Name+".1")]
	for _, id := range s.engine.Skipped() {
		if first > 0 && s.rank[id] > first && s.precedes(id, r.ID) && derivedID.MatchString(string(id)) {
			return id
		}
	}
	return ""
}
