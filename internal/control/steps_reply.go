package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// stepReply is what dbquery.StepRecords says of a model call.
type stepReply struct {
	Failure, Error string
	Hidden         bool

	// These fields are set only for a model request from a Python app's agent framework. Limit names the limit that
	// kept the request from being sent, if any.
	Conversation, Limit string
	CallsTools          bool `json:"calls_tools"`
}

// setReply marks a model call. A failed one is journaled as a result, so that a replay does not repeat it.
func (st *step) setReply(reply stepReply) {
	if reply.Limit != "" {
		st.Detail = "not sent: a limit was reached"
		st.source = dbquery.StepSource{}
		return
	}
	st.isTurn = true
	st.reply = reply
	if reply.Failure != "" {
		st.Status = store.StepFailed
		st.Error = fmt.Sprintf("model call failed (%s): %s", reply.Failure, reply.Error)
	}
}

// numberTurns gives each model call its turn number. The numbers run on across all conversations of a
// run, and a failed call does not use up a number.
func (b *stepBuilder) numberTurns() {
	next := 1
	for _, st := range b.steps {
		if !st.isTurn {
			continue
		}
		st.turn = cmp.Or(builtInTurn(b.run.Workflow, st.StepID), next)
		if st.reply.Failure == "" {
			next++
		}
	}
}

// hasHiddenReply reports whether a model's reply is marked as possibly quoting hidden fields. That
// mark can exist before the run has any operation with hidden fields.
func hasHiddenReply(steps []*step) bool {
	return slices.ContainsFunc(steps, func(st *step) bool { return st.reply.Hidden })
}
