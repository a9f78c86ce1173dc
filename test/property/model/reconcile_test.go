//go:build release

package model_test

import (
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// dueUnknown lists the unknown operations of a tool that a reconciler may claim.
func (w *world) dueUnknown(t *tool) []*operation {
	return w.operations(func(o *operation) bool {
		return o.tool == t && o.status == protocol.OperationUnknown && o.due != nil && !o.due.later
	})
}

// claimUnknown does not change the revision, because it adds no knowledge of the outcome.
func (w *world) claimUnknown(o *operation, owner protocol.Owner, live bool) {
	o.reconcileOwner, o.reconciling = owner, live
	o.due = &place{since: w.now, later: live}
}

// grant models the permission to resend an unknown operation under the same id.
func (w *world) grant(c protocol.Claim, call protocol.CallID, live bool) (outcome string, revision protocol.Revision) {
	o := w.operation(c.OperationID)
	if o == nil {
		return missing, 0
	}
	if last := o.last(); o.revision == c.Revision+1 && last.call == call {
		return ok, o.revision
	}
	switch {
	case o.status != protocol.OperationUnknown || o.reconcileOwner != c.Owner || !o.reconciling || o.revision != c.Revision:
		return claimLost, 0
	case !o.resendable():
		return notAllowed, 0
	}
	o.attempts++
	o.reconciling, o.sending = live, live || o.sending
	o.due = &place{since: w.now, later: live}
	o.become(w, record{
		kind: "resend", to: protocol.OperationUnknown, owner: c.Owner, claim: o.revision + 1,
		basis: "unknown", trusted: true, call: call,
	})
	return ok, o.revision
}

// last returns the newest transition.
func (o *operation) last() record {
	for _, e := range slices.Backward(o.log) {
		if !e.evidence {
			return e
		}
	}
	return record{}
}

// resendable reports whether a resend is allowed. The run must be live and no request in flight.
// Either no attempt was executed, or the remote deduplicates.
func (o *operation) resendable() bool {
	switch {
	case !o.run.alive() && !o.tool.completes, o.inFlight():
		return false
	case o.noneExecuted():
		return true
	}
	return o.basis() != "key_conflict" && o.tool.keyed
}

// basis returns the basis of the newest trusted evidence.
func (o *operation) basis() string {
	for _, e := range slices.Backward(o.log) {
		if e.trusted && e.basis != "" {
			return e.basis
		}
	}
	return ""
}

// noneExecuted reports whether the sender of every attempt has recorded that it had no effect.
func (o *operation) noneExecuted() bool { return len(o.delivered()) == 0 }

func isAttempt(e record) bool { return !e.evidence && (e.kind == "claim" || e.kind == "resend") }

// responded reports whether the sender of attempt a recorded one of the bases.
func (o *operation) responded(a record, bases ...string) bool {
	return slices.ContainsFunc(o.log, func(e record) bool {
		return e.claim == a.revision && e.owner == a.owner && e.trusted && slices.Contains(bases, e.basis)
	})
}

// delivered lists the attempts that the remote may have processed.
func (o *operation) delivered() []record {
	return slices.DeleteFunc(slices.Clone(o.log), func(a record) bool {
		return !isAttempt(a) || o.responded(a, "not_sent", "not_executed")
	})
}

// inFlight reports whether the newest attempt may still be executing.
func (o *operation) inFlight() bool {
	for _, a := range slices.Backward(o.log) {
		if isAttempt(a) {
			return o.sending && !o.responded(a, "not_sent", "not_executed")
		}
	}
	return false
}

// rejectionCoversAll: a query covers the operation, a response only its attempt.
// The model's keyed tools are the ones that can be queried.
func (o *operation) rejectionCoversAll(r store.Resolution) bool {
	if r.ResolvedBy == "query" && (o.tool.keyed || len(o.delivered()) == 1) {
		return true
	}
	return !slices.ContainsFunc(o.delivered(), func(a record) bool {
		own := r.ResolvedBy == "retry" && a.revision == r.Claim.Revision && a.owner == r.Claim.Owner
		return !own && !o.responded(a, "rejected")
	})
}

// resolve makes an unknown operation final, or reschedules it with new evidence.
func (w *world) resolve(r store.Resolution) (outcome string, revision protocol.Revision) {
	o := w.operation(r.Claim.OperationID)
	if o == nil {
		return missing, 0
	}
	switch {
	case slices.ContainsFunc(o.log, func(e record) bool {
		return (!e.evidence || e.kind == "query") && e.revision >= r.Claim.Revision && e.call == r.Call
	}):
		return ok, o.revision
	case o.status != protocol.OperationUnknown || o.reconcileOwner != r.Claim.Owner ||
		o.revision != r.Claim.Revision || o.digest != r.Digest:
		w.evidence(o, store.OperationResult{
			Claim: r.Claim, Call: r.Call, Digest: r.Digest, Status: r.Status, Basis: r.Basis,
		})
		return claimLost, o.revision
	case !o.concludes(r):
		return notAllowed, o.revision
	}
	o.reconcileOwner, o.reconciling = protocol.Owner{}, false
	if r.Status != protocol.OperationUnknown {
		o.become(w, record{
			kind: "resolve", to: r.Status, owner: r.Claim.Owner, claim: r.Claim.Revision,
			basis: r.Basis, trusted: true, call: r.Call,
		})
		w.finish(o, r.ResolvedBy)
		return ok, o.revision
	}
	o.log = append(o.log, record{
		kind: "query", revision: o.revision, to: r.Status, owner: r.Claim.Owner, claim: r.Claim.Revision,
		basis: r.Basis, trusted: true, call: r.Call, evidence: true,
	})
	o.reschedule(w.now, r.Attention, r.NextAttempt > instant)
	// A definite response since the previous round skips the backoff.
	for _, e := range slices.Backward(o.log[:len(o.log)-1]) {
		if e.kind == "query" {
			break
		}
		if e.kind == "evidence" && e.trusted && e.to != protocol.OperationUnknown {
			o.due = &place{since: w.now}
		}
	}
	return ok, o.revision
}

// concludes reports whether the evidence supports a resolution. Failure needs proof. Absence is
// proof only if the tool declares so and no request is in flight.
func (o *operation) concludes(r store.Resolution) bool {
	if r.Status == protocol.OperationUnknown {
		return true
	}
	if r.ResolvedBy == "late_response" && !o.proof(r.Status) {
		return false
	}
	if r.Status == protocol.OperationSucceeded {
		return r.Basis == "succeeded"
	}
	if o.proof(protocol.OperationSucceeded) {
		return false // the holder of a real claim saw the effect
	}
	switch r.Basis {
	case "rejected":
		return o.rejectionCoversAll(r)
	case "absent":
		return o.tool.absence && !o.sending
	case "not_sent", "not_executed":
		return o.noneExecuted() && !o.run.alive()
	}
	return false
}

// decide models an operator's decision, which must name the current revision.
func (w *world) decide(d store.Decision) (outcome string, revision protocol.Revision) {
	o := w.operation(d.OperationID)
	switch {
	case o == nil:
		return missing, 0
	case o.status.Final():
		return terminal, o.revision
	case o.revision != d.Revision:
		return conflict, o.revision
	case o.status != protocol.OperationUnknown, d.Status == protocol.OperationFailedFinal && o.inFlight():
		return notAllowed, o.revision
	}
	o.become(w, record{kind: "decide", to: d.Status, basis: "decision", trusted: true})
	w.finish(o, "operator")
	return ok, o.revision
}
