package workflow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// journal is a run's history, indexed for replay. Positions count entries from 1, across the runs
// that this one resumes.
type journal struct {
	run    protocol.RunID
	length int

	steps map[protocol.StepID]step
	// calls has the operations of each step, oldest first.
	calls map[protocol.StepID][]operation
	// compensations has those that were registered; an operation without one has
	// none.
	compensations map[protocol.OperationID]*Undo
	// sealed has how requests were sealed; one without was not.
	sealed map[protocol.OperationID]*protocol.Sealing

	// positions has the last entry of each step. end is the last of these, and ends that of each run.
	positions map[protocol.StepID]int
	end       int
	ends      map[protocol.RunID]int
	// unvisited has the operations, children and signals that this execution has yet to reach.
	unvisited map[protocol.StepID]milestone

	children map[protocol.StepID]journaledChild
	receipts map[protocol.StepID]*receipt
	// invalid has the reason why a step ignored its last signal.
	invalid map[protocol.StepID]string
	cancels map[protocol.StepID]cancellation

	// The rest comes from notes. Integers are positions.
	errors                      map[protocol.StepID]journaledError
	rejections, reused, retried map[protocol.StepID]int
	failures                    map[protocol.StepID]int       // the last error, even if it was retried
	firstRetried                int                           // the oldest error that was retried
	timeouts                    map[protocol.StepID]time.Time // database clock
	patches                     map[string]patch
	allowed                     []protocol.Mismatch
	excused                     []protocol.StepID
}

type step struct {
	record
	at       time.Time // database clock
	position int
}

type journaledError struct {
	record   *errorRecord
	position int
}

type patch struct {
	applied, reached bool
	position         int
}

func newJournal(state State) (*journal, error) {
	j := &journal{
		run: state.RunID, length: len(state.Journal), firstRetried: math.MaxInt,
		calls:         make(map[protocol.StepID][]operation, len(state.Operations)),
		compensations: make(map[protocol.OperationID]*Undo),
		sealed:        make(map[protocol.OperationID]*protocol.Sealing),
		patches:       make(map[string]patch),
	}
	// An operation has the timestamp of the plan that registered it.
	plans := map[int64]int{}
	for i, e := range state.Journal {
		isPlan, err := j.addEntry(e, i+1)
		if err != nil {
			return nil, fmt.Errorf("read journaled step %q: %w", e.Step, err)
		}
		if isPlan {
			plans[e.CreatedAt.UnixMicro()] = i + 1
		}
	}
	// By version, so that an amended operation comes before its replacement, which has no plan.
	for _, op := range slices.SortedStableFunc(slices.Values(state.Operations), func(a, b Operation) int { return cmp.Compare(a.Version, b.Version) }) {
		amended, _ := j.find(op.Step, func(o operation) bool { return o.RunID == op.RunID })
		position := cmp.Or(plans[op.CreatedAt.UnixMicro()], amended.position, j.positions[op.Step], j.length)
		j.calls[op.Step] = append(j.calls[op.Step], operation{op, position})
	}
	for id, ops := range j.calls {
		slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.position, b.position) })
		put(&j.positions, id, max(j.positions[id], ops[len(ops)-1].position))
		if op, ok := j.binding(id); ok && !slices.Contains(j.excused, id) {
			put(&j.unvisited, id, milestone{operation: op})
		}
	}
	return j, nil
}

func (j *journal) addEntry(e Entry, position int) (isPlan bool, err error) {
	var rec record
	if err := json.Unmarshal(e.Payload, &rec); err != nil {
		return false, err
	}
	switch {
	case rec.Note != nil:
		n, err := decodeNote(e.Payload)
		if err != nil {
			return false, err
		}
		if j.addNote(e, n, position); n.Error == nil {
			return false, nil
		}
	case rec.Child != nil:
		if j.addChild(e, *rec.Child, position); rec.Child.Adopt {
			return false, nil // it is written in the middle of a replay
		}
	case rec.Received != nil && rec.Received.Invalid != "":
		put(&j.invalid, e.Step, rec.Received.Invalid)
		return false, nil
	case rec.Received != nil:
		if put(&j.receipts, e.Step, rec.Received); rec.Received.Status == "" {
			put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, signal: rec.Received.Name})
		}
	case rec.Cancel != nil:
		j.addCancel(*rec.Cancel, position)
	case rec.Calls == nil:
		put(&j.steps, e.Step, step{record: rec, at: e.CreatedAt, position: position})
	}
	for _, c := range rec.Calls {
		if _, ok := j.compensations[c.OperationID]; !ok {
			j.compensations[c.OperationID] = c.Compensate
			j.sealed[c.OperationID] = c.Sealed
		}
	}
	j.end = position
	put(&j.positions, e.Step, position)
	put(&j.ends, e.RunID, position)
	return rec.Calls != nil, nil
}

func (j *journal) addNote(e Entry, n *note, position int) {
	switch {
	case n.Error != nil:
		put(&j.errors, e.Step, journaledError{n.Error, position})
		put(&j.failures, e.Step, position)
	case n.Rejected:
		put(&j.rejections, e.Step, position)
	case n.Reused:
		put(&j.reused, e.Step, position)
	case n.TimeoutMillis != nil && (e.RunID == j.run || e.RunID.IsZero()): // a task retry starts timeouts again
		put(&j.timeouts, e.Step, e.CreatedAt.Add(time.Duration(*n.TimeoutMillis)*time.Millisecond))
	case n.Patched != nil:
		j.patches[string(e.Step)] = patch{applied: *n.Patched, position: position}
	case n.Allowed != nil:
		j.allowed, j.excused = append(j.allowed, *n.Allowed), append(j.excused, n.Excused...)
		for _, id := range n.Excused {
			delete(j.unvisited, id)
		}
	}
	for _, id := range n.Retry {
		if failed, ok := j.errors[id]; ok {
			j.firstRetried = min(j.firstRetried, failed.position)
		}
		delete(j.errors, id)
		clear(j.timeouts)
		put(&j.retried, id, position)
	}
}

func (j *journal) addChild(e Entry, c childRecord, position int) {
	position = cmp.Or(j.children[e.Step].position, position)
	put(&j.children, e.Step, journaledChild{c, position, e.RunID})
	put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, child: &c})
	if c.Resume {
		delete(j.cancels, e.Step)
	}
}

func (j *journal) addCancel(c cancelRecord, position int) {
	for _, id := range c.Steps {
		put(&j.cancels, id, cancellation{position, c.TimedOut})
	}
}

// startOf returns the position of the entry that started a call, child or timer, or 0.
func (j *journal) startOf(id protocol.StepID) int {
	if ops := j.calls[id]; len(ops) > 0 {
		return ops[0].position
	}
	return max(j.children[id].position, j.steps[id].position)
}

// followsMissedPatch reports whether op was registered after a patch that this code lacks.
func (j *journal) followsMissedPatch(op milestone) bool {
	for _, p := range j.patches {
		if p.applied && !p.reached && p.position < op.position {
			return true
		}
	}
	return false
}

// put stores a value in a map that may be nil. Most runs never need most of the maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// null reports whether raw holds nothing.
func null(raw json.RawMessage) bool {
	raw = bytes.TrimSpace(raw)
	return len(raw) == 0 || bytes.Equal(raw, []byte("null"))
}
