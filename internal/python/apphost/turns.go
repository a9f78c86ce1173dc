package apphost

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A framework can take another path on a replay, as when a check in a local function fails only once. The engine
// lets calls and local steps change places, but a reply rests on exactly the calls before it.

// notSentThen is what the model reads for a call that was not made at this point of the recorded conversation.
const notSentThen = `"Error: the call was not executed"`

// noteTurn remembers the step that would follow a model request on its URL.
func (s *sequence) noteTurn(r *request) {
	turn, _ := strconv.Atoi(strings.TrimPrefix(string(r.ID), r.Name+"."))
	next := protocol.StepID(fmt.Sprint(r.Name, ".", turn+1))
	delete(s.nextTurns, r.ID)
	if s.rank[next] > 0 {
		s.nextTurns[next] = struct{}{}
	}
}

// precedes reports whether a recorded step came before r. It did if r is new.
func (s *sequence) precedes(id protocol.StepID, r *request) bool {
	return s.rank[r.ID] == 0 || s.rank[id] < s.rank[r.ID]
}

// overtakesReply reports whether a call comes before a recorded reply that was written without it. If that reply
// asks for the call, it would be sent twice.
func (s *sequence) overtakesReply(r *request) bool {
	for id := range s.nextTurns {
		if r.derived && s.precedes(id, r) {
			return true
		}
	}
	return false
}

// skippedCall returns a recorded call that the model would not be told of in the request r, or "".
func (s *sequence) skippedCall(r *request) protocol.StepID {
	for _, id := range s.engine.Skipped() {
		if s.precedes(id, r) && derivedID.MatchString(string(id)) {
			return id
		}
	}
	return ""
}
