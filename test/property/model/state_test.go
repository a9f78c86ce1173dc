//go:build release

package model_test

import (
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// world is the model: the state that the database must have after the commands so far. It has no
// clock. Each lifetime either outlasts the test or expires before the next command, so expiry is a
// boolean.
type world struct {
	tasks []*task
	runs  []*run
	tools []*tool
	// now counts commands. It orders the entries of queues.
	now int
}

type task struct {
	id     protocol.TaskID
	input  string
	active *run
}

type run struct {
	id          protocol.RunID
	task        *task
	from        *run // the run that this one resumes
	status      protocol.RunStatus
	revision    protocol.Revision
	attempts    int
	maxAttempts int
	overdue     bool // its deadline has passed
	priority    int

	owner protocol.Owner // zero if there is none
	epoch protocol.Epoch
	live  bool // the lease has not expired
	terms []protocol.Owner
	// takeover reports that the newest lease replaced another owner's.
	takeover bool

	journal []entry
	ops     []*operation
	queue   *place
	wait    []*operation // open operations that a parked run waits for
}

// entry is a row of the run's journal. call is zero if the database generated it.
type entry struct {
	kind  string
	owner protocol.Owner
	epoch protocol.Epoch
	call  protocol.CallID
}

// tool holds a tool's capabilities.
type tool struct{ name, capabilities string }

func (w *world) tool(name string) *tool {
	for _, t := range w.tools {
		if t.name == name {
			return t
		}
	}
	return nil
}

// place is a queue entry. It is available since a command, unless later is set.
type place struct {
	since int
	later bool
}

type operation struct {
	id      protocol.OperationID
	step    protocol.StepID
	version protocol.EffectVersion
	run     *run
	tool    *tool
	digest  string
	since   int // updated_at

	status   protocol.OperationStatus
	revision protocol.Revision
	held     bool
	claim    protocol.Claim
}

func (w *world) run(id protocol.RunID) *run {
	for _, r := range w.runs {
		if r.id == id {
			return r
		}
	}
	return nil
}

func (w *world) operation(id protocol.OperationID) *operation {
	for _, r := range w.runs {
		for _, o := range r.ops {
			if o.id == id {
				return o
			}
		}
	}
	return nil
}

func (w *world) operations(keep func(*operation) bool) []*operation {
	var out []*operation
	for _, r := range w.runs {
		for _, o := range r.ops {
			if keep(o) {
				out = append(out, o)
			}
		}
	}
	return out
}

func (r *run) holds(l protocol.Lease) bool {
	return r.live && !r.owner.IsZero() && r.owner == l.Owner && r.epoch == l.Epoch
}

func (r *run) alive() bool { return !r.status.Terminal() }

// write appends to the journal and raises the revision by one.
func (r *run) write(e entry) {
	r.revision++
	r.journal = append(r.journal, e)
}

func (r *run) entryAt(revision protocol.Revision) entry {
	if revision < 1 || int(revision) > len(r.journal) {
		return entry{}
	}
	return r.journal[revision-1]
}

// end makes the run final. It removes its lease, queue entry and wait, and cancels its prepared
// operations.
func (w *world) end(r *run, status protocol.RunStatus) {
	r.status, r.owner, r.live = status, protocol.Owner{}, false
	r.queue, r.wait = nil, nil
	for _, o := range r.ops {
		if o.status == protocol.OperationPrepared {
			o.held = false
			w.move(o, protocol.OperationCancelled)
		}
	}
}

// move changes an operation's status. A final one wakes its run, if that waits for nothing else.
func (w *world) move(o *operation, to protocol.OperationStatus) {
	o.revision++
	o.status, o.since = to, w.now
	r := o.run
	if i := slices.Index(r.wait, o); i >= 0 && to.Final() {
		r.wait = slices.Delete(r.wait, i, i+1)
		if len(r.wait) == 0 {
			r.enqueue(w.now)
		}
	}
}

// enqueue makes the run available now. A run that is already available keeps its position.
func (r *run) enqueue(now int) {
	if r.queue == nil || r.queue.later {
		r.queue = &place{since: now}
	}
}
