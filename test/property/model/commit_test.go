//go:build release

package model_test

import (
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// commit models a protected write. It first recognises a repeated call id. Then it checks the
// lease, the revision and the rules of the write's kind.
func (w *world) commit(write store.Write, live bool) (outcome string, revision protocol.Revision) {
	r := w.run(write.Lease.RunID)
	if r == nil {
		return missing, 0
	}
	if e := r.entryAt(write.Expected + 1); e.call == write.Call && e.call != (protocol.CallID{}) {
		return ok, write.Expected + 1
	}
	switch {
	case !r.alive():
		return terminal, r.revision
	case !r.holds(write.Lease):
		return leaseLost, r.revision
	case write.Kind == store.WriteStart: // the acquisition has started the run
		return conflict, r.revision
	case write.Expected != r.revision:
		return conflict, r.revision
	}
	switch write.Kind {
	case store.WritePlan:
		if outcome := r.plannable(write.Operations); outcome != ok {
			return outcome, r.revision
		}
	case store.WriteComplete:
		if slices.ContainsFunc(r.ops, (*operation).open) {
			return openOperations, r.revision
		}
	case store.WritePark:
		if outcome := w.parkable(r, write.Wait); outcome != ok {
			return outcome, r.revision
		}
	case store.WriteStart, store.WriteStep, store.WriteCheckpoint, store.WriteRetry, store.WriteFail:
	}
	w.apply(r, write, live)
	return ok, r.revision
}

func (o *operation) open() bool { return !o.status.Final() }

// plannable checks the operations of a plan. An intent may be registered again, but its id may not
// be reused for another. An effect that succeeded in an earlier run may not be repeated. A later
// version of an effect requires that earlier versions are final or can be cancelled, and no earlier
// version may follow it.
func (r *run) plannable(ops []store.NewOperation) string {
	outcome := ok
	for i, n := range ops {
		if n.StepID == "foreign" { // its id belongs to another run
			return invalid
		}
		for _, other := range ops[:i] {
			if other.ID == n.ID && other.Digest != n.Digest || other.StepID == n.StepID && other.EffectVersion != n.EffectVersion {
				outcome = intentMismatch
			}
		}
		mine := r.operation(n.ID)
		if mine != nil && (mine.digest != n.Digest || mine.tool.name != n.Tool) {
			outcome = intentMismatch
		}
		for _, o := range r.ops {
			switch {
			case o.step != n.StepID:
			case o.version > n.EffectVersion && mine == nil:
				outcome = intentMismatch
			case o.version < n.EffectVersion && o.open() && o.status != protocol.OperationPrepared && outcome == ok:
				outcome = openOperations
			}
		}
		for from := r.from; from != nil; from = from.from {
			for _, o := range from.ops {
				if o.step == n.StepID && o.version >= n.EffectVersion && o.status == protocol.OperationSucceeded {
					outcome = intentMismatch
				}
			}
		}
	}
	return outcome
}

func (r *run) operation(id protocol.OperationID) *operation {
	for _, o := range r.ops {
		if o.id == id {
			return o
		}
	}
	return nil
}

// parkable checks a wait. It is invalid if nothing can end it, and ready if all its operations are
// final.
func (w *world) parkable(r *run, wait store.Wait) string {
	if len(wait.Operations) == 0 {
		if wait.Timeout == 0 {
			return invalid
		}
		return ok
	}
	open := false
	for _, id := range wait.Operations {
		o := r.operation(id)
		if o == nil {
			return invalid
		}
		open = open || o.open()
	}
	if !open {
		return ready
	}
	return ok
}

func (w *world) apply(r *run, write store.Write, live bool) {
	r.write(entry{kind: string(write.Kind), owner: write.Lease.Owner, epoch: write.Lease.Epoch, call: write.Call})
	r.live = live // every accepted write renews the lease
	switch write.Kind {
	case store.WriteStep, store.WriteCheckpoint:
		r.attempts = 0
	case store.WritePlan:
		r.attempts = 0
		for _, n := range write.Operations {
			for _, o := range r.ops {
				if o.step == n.StepID && o.version < n.EffectVersion && o.status == protocol.OperationPrepared {
					o.held = false
					w.move(o, protocol.OperationCancelled)
				}
			}
			if r.operation(n.ID) == nil {
				r.ops = append(r.ops, &operation{
					id: n.ID, step: n.StepID, version: n.EffectVersion, run: r, tool: w.tool(n.Tool), digest: n.Digest, since: w.now,
					status: protocol.OperationPrepared, held: n.Hold != "",
				})
			}
		}
	case store.WritePark:
		r.attempts = max(r.attempts-1, 0)
		for _, id := range write.Wait.Operations {
			if o := r.operation(id); o.open() {
				r.wait = append(r.wait, o)
			}
		}
		if write.Wait.Timeout > 0 {
			r.queue = &place{since: w.now, later: write.Wait.Timeout > instant}
		}
		r.owner, r.live = protocol.Owner{}, false
	case store.WriteRetry:
		r.queue = &place{since: w.now, later: write.Delay > instant}
		r.owner, r.live = protocol.Owner{}, false
	case store.WriteComplete:
		w.end(r, protocol.RunSucceeded)
	case store.WriteFail:
		w.end(r, protocol.RunFailed)
	case store.WriteStart:
	}
}
