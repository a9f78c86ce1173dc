package requests

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// derivedID matches the step id that the worker generates when the code gives a call none: "<tool>:<digest>:<n>". The digest
// covers the arguments without a data rule, and n numbers the run's calls with that tool and digest.
// In a Scope, the scope's id and the conversation's name come first.
var derivedID = regexp.MustCompile(`:[0-9a-f]{10}:[0-9]+$`)

// naming generates the step ids of calls to which the code gives none. See derivedID.
type naming struct {
	engine hosting.Engine
	worker hosting.Guard
	// unmatched has the recorded calls with a generated id that the code has not yet made in this execution, oldest first.
	unmatched []protocol.StepID
	// counts has, for each tool and digest, the highest occurrence number up to which all ids are in use.
	counts map[string]int
	given  map[protocol.StepID]bool
}

func newNaming(engine hosting.Engine, worker hosting.Guard, recorded []protocol.StepID) naming {
	derived := slices.DeleteFunc(slices.Clone(recorded), func(id protocol.StepID) bool { return !derivedID.MatchString(string(id)) })
	return naming{engine, worker, derived, map[string]int{}, map[protocol.StepID]bool{}}
}

// idPrefix begins the generated ids of all calls to r's tool.
func (r *callRequest) idPrefix() string { return r.scope + r.Name + ":" }

func (r *callRequest) hasToolOf(id protocol.StepID) bool {
	return strings.HasPrefix(string(id), r.idPrefix())
}

// endedUnregistered reports whether id is a recorded call that has r's request and ended without an operation. That
// happens, for example, if the call's timeout had already passed. No request is stored for such a call, so the digest
// in id is compared with r's. Without this match, r would get the outcome of the next recorded call with the same
// request.
func (n *naming) endedUnregistered(id protocol.StepID, r *callRequest) bool {
	if n.engine.Registered(id) || n.given[id] {
		return false
	}
	return strings.HasPrefix(string(id), r.idPrefix()+digestWithout(r.Value, n.worker.ProtectedFields(r.Name))+":")
}

// name returns the step id for a call that has none. A request that matches a recorded call gets the recorded id.
// This also holds if new data rules give the request another digest.
//
// asChanged may already have given the recorded id to another call. name returns it anyway, on purpose: using an id
// twice only blocks the run, whereas a new id would send the recorded request a second time.
func (n *naming) name(r *callRequest) protocol.StepID {
	for i, id := range n.unmatched {
		if r.hasToolOf(id) && (n.engine.Requested(id, r.Name, r.Value, r.History) || n.endedUnregistered(id, r)) {
			// The match is usually the first, so moving those before it is cheaper than slices.Delete.
			copy(n.unmatched[1:], n.unmatched[:i])
			n.unmatched = n.unmatched[1:]
			n.given[id] = true
			return id
		}
	}
	prefix := r.idPrefix() + digestWithout(r.Value, n.worker.ProtectedFields(r.Name)) + ":"
	for {
		n.counts[prefix]++
		// A recorded call that differs only in a protected field may have yet to arrive.
		if id := protocol.StepID(prefix + strconv.Itoa(n.counts[prefix])); !n.given[id] && !n.engine.Registered(id) {
			n.given[id] = true
			return id
		}
	}
}

// takeBack frees the id of a call that was not made.
func (n *naming) takeBack(id protocol.StepID) {
	delete(n.given, id)
	prefix := strings.TrimRight(string(id), "0123456789")
	if count, err := strconv.Atoi(string(id[len(prefix):])); err == nil && count > 0 {
		n.counts[prefix] = min(n.counts[prefix], count-1)
	}
	if n.engine.Registered(id) && !slices.Contains(n.unmatched, id) {
		n.unmatched = slices.Insert(n.unmatched, 0, id)
	}
}

// asChanged guesses whether the new call r is a recorded call whose request has changed. If the code has skipped a recorded call
// to the same tool, asChanged returns that call's id, and otherwise r.ID. The guess does not decide whether the run blocks. It matters
// when an operator continues the blocked run: a call with a recorded id gets the recorded outcome, and a call with a new id is sent.
func (n *naming) asChanged(r *callRequest, isAhead func(protocol.StepID) bool) protocol.StepID {
	if n.engine.Registered(r.ID) {
		return r.ID // r is a recorded call that an operator has let the run skip, so it is not new
	}
	// Also consider ExcusedAhead. When an operator allows one new call, the run may skip the recorded calls that follow
	// it. That is no permission to send one of those calls with a changed request.
	ahead := slices.DeleteFunc(n.engine.Skipped(), func(id protocol.StepID) bool { return !isAhead(id) })
	for _, id := range append(ahead, n.engine.ExcusedAhead()...) {
		if r.hasToolOf(id) && slices.Contains(n.unmatched, id) {
			return id
		}
	}
	return r.ID
}

// digestWithout leaves out each argument that has a protected part, because a short secret could be guessed from a digest.
func digestWithout(request json.RawMessage, protected []string) string {
	var arguments map[string]json.RawMessage
	_ = json.Unmarshal(request, &arguments) // the engine reports an invalid request
	for _, pointer := range protected {
		if pointer == "" {
			clear(arguments)
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(pointer, "/"), "/")
		delete(arguments, name)
	}
	rest, _ := json.Marshal(arguments)
	canonical, _, _ := protocol.DigestRequest(rest)
	sum := sha256.Sum256(canonical)
	return hex.EncodeToString(sum[:5])
}
