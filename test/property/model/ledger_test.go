//go:build release

package model_test

import (
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// claimable lists the operations of a tool that a dispatcher may claim.
func (w *world) claimable(t *tool) []*operation {
	return w.operations(func(o *operation) bool {
		return o.tool == t && o.status == protocol.OperationPrepared && !o.held && o.run.alive()
	})
}

// claim makes an operation dispatching. From then on, its request may have been sent.
func (w *world) claim(o *operation, owner protocol.Owner, live bool) {
	o.attempts++
	o.claimer, o.expired, o.sending = owner, !live, live
	o.become(w, record{
		kind: "claim", to: protocol.OperationDispatching, owner: owner, claim: o.revision + 1,
		basis: "unknown", trusted: true,
	})
}

// complete models a dispatcher's result. It is accepted if owner, revision and digest match the
// claim. Otherwise it is kept as evidence.
func (w *world) complete(r store.OperationResult) (outcome string, revision protocol.Revision) {
	o := w.operation(r.Claim.OperationID)
	if o == nil {
		return missing, 0
	}
	switch {
	case slices.ContainsFunc(o.log, func(e record) bool {
		return !e.evidence && e.revision == r.Claim.Revision+1 && e.call == r.Call
	}):
		return ok, o.revision
	case o.status != protocol.OperationDispatching || o.claimer != r.Claim.Owner ||
		o.revision != r.Claim.Revision || o.digest != r.Digest:
		w.evidence(o, r)
		return claimLost, o.revision
	}
	basis := r.Basis
	if o.expired && nothingDone(basis) {
		basis = "unknown" // another process may be sending by now
	}
	o.become(w, record{
		kind: "result", to: r.Status, owner: r.Claim.Owner, claim: r.Claim.Revision,
		basis: basis, trusted: true, call: r.Call,
	})
	if r.Status == protocol.OperationUnknown {
		o.reschedule(w.now, r.Attention, r.NextAttempt > instant)
	} else {
		w.finish(o, "response")
	}
	return ok, o.revision
}

func nothingDone(basis string) bool { return basis == "not_sent" || basis == "not_executed" }

// reschedule leaves an unknown operation to the reconciler, now or later, or to an operator.
func (o *operation) reschedule(now int, attention string, later bool) {
	o.attention = attention
	o.due = &place{since: now, later: later}
	if attention != "" && !later {
		o.due = nil
	}
	if o.status == protocol.OperationUnknown && o.claimer != (protocol.Owner{}) {
		o.claimer = protocol.Owner{}
	}
}

// evidence stores a response whose claim has ended. It never changes the status, but may make an
// unknown operation due.
func (w *world) evidence(o *operation, r store.OperationResult) {
	made := slices.ContainsFunc(o.log, func(e record) bool {
		return !e.evidence && (e.kind == "claim" || e.kind == "resend") &&
			e.revision == r.Claim.Revision && e.owner == r.Claim.Owner
	})
	trusted := made && r.Digest == o.digest
	definite := r.Status != protocol.OperationUnknown
	if !slices.ContainsFunc(o.log, func(e record) bool { return e.evidence && e.call == r.Call }) {
		e := record{
			kind: "evidence", revision: o.revision, to: r.Status, owner: r.Claim.Owner, claim: r.Claim.Revision,
			basis: r.Basis, trusted: trusted, call: r.Call, evidence: true,
		}
		if trusted && definite && o.resolved() && o.status != r.Status {
			e.kind = "contradiction"
		}
		if nothingDone(e.basis) {
			e.basis = "unknown"
		}
		o.log = append(o.log, e)
	}
	if definite && o.status == protocol.OperationUnknown && o.proof(r.Status) && (o.due == nil || o.due.later) {
		o.due = &place{since: w.now}
	}
}

func (o *operation) resolved() bool {
	return o.status == protocol.OperationSucceeded || o.status == protocol.OperationFailedFinal
}

// proof reports whether there is trusted late evidence of the given status.
func (o *operation) proof(status protocol.OperationStatus) bool {
	return slices.ContainsFunc(o.log, func(e record) bool { return e.evidence && e.trusted && e.to == status })
}

// expire makes operations with expired claims unknown. They never return to prepared.
func (w *world) expire() []*operation {
	out := w.operations(func(o *operation) bool {
		return o.status == protocol.OperationDispatching && o.expired
	})
	for _, o := range out {
		o.become(w, record{
			kind: "expire", to: protocol.OperationUnknown, owner: o.claimer, claim: o.revision,
			basis: "unknown", trusted: true,
		})
		o.reschedule(w.now, "", false)
	}
	return out
}

// contradicted reports whether trusted evidence contradicts the final status.
func (o *operation) contradicted() bool {
	return o.resolved() && slices.ContainsFunc(o.log, func(e record) bool {
		return e.evidence && e.trusted && e.to != protocol.OperationUnknown && e.to != o.status
	})
}
