package workflow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// journal is a run's history, indexed for replay. Positions count entries from 1, across the runs
// that this one resumes. 0 means no entry, and a position above length belongs to this execution.
//
// It is built once for an execution. Later writes are not read back, so a field changes after that
// only where its comment says so. retry/history.sql reads the same entries for a dry run.
type journal struct {
	run    protocol.RunID
	length int
	// inherited is the number of entries that earlier runs wrote.
	// Invariant: they come first, so inherited <= length.
	inherited int

	// steps has the newest result of each local step, sleep, select, sent signal and discharge.
	// Invariant: a retry changes no result that the code can read. A retry removes only the entries of Run.Compensate
	// waits.
	steps map[protocol.StepID]step
	// published has, for each name, the step that published its newest value.
	// Invariant: that step is in steps.
	published map[string]protocol.StepID
	// calls has the operations of each step, oldest first. The execution adds and updates them.
	// Invariant: only operations of earlier runs that have not succeeded are ever removed.
	calls map[protocol.StepID][]operation
	// compensations and sealed have a key for each operation with a callRecord. The values are its compensation and its
	// encryption, or nil if it has none. The execution adds to them.
	// Invariant: they have the same keys, and the first registration of an operation is never replaced.
	compensations map[protocol.OperationID]*Undo
	sealed        map[protocol.OperationID]*protocol.Sealing
	// requested has callRecord.Requested, where that is set. The execution adds to it.
	requested map[protocol.OperationID]protocol.EffectVersion

	// positions has the position of each step's last entry. end is the position of the last entry of any step, which
	// shows how far the code got. ends has that position for each run. All three ignore these entries: one in which a
	// retry takes over an earlier run's child, a Do with record.Early, an ignored signal, and most notes. The notes
	// that count are an error, a wait for a signal, and a receive that found no signal.
	//
	// Invariant: ends[run] <= end <= length.
	positions map[protocol.StepID]int
	end       int
	ends      map[protocol.RunID]int
	// unvisited has the operations, children and signals that this execution has yet to reach.
	// Invariant: it only shrinks during an execution.
	unvisited map[protocol.StepID]milestone

	// children has the newest record of each child. The execution adds to it.
	// Invariant: when a retry takes over an earlier run's child, the position stays that of the entry which started the child.
	children map[protocol.StepID]journaledChild
	receipts map[protocol.StepID]*receipt
	waits    map[protocol.StepID]journaledWait
	// invalid has the reason why a step ignored its last signal.
	invalid map[protocol.StepID]string
	// misfits has, for each name, this run's signals that wait for code that can read them, oldest first. The execution updates it.
	misfits map[string][]misfit
	// cancels has the last cancellation of each step. The execution updates it.
	// Invariant: no restart of the step follows it.
	cancels map[protocol.StepID]cancellation
	// unwanted has the position at which Future.Cancel has last marked each step's call as unwanted. The execution updates it.
	unwanted map[protocol.StepID]int
	// undos has the steps that have started the compensation of a child. The execution adds to it.
	// Invariant: no retry removes one.
	undos map[protocol.StepID]bool
	// compensated has the steps whose compensation the code has awaited. The execution adds to it.
	compensated map[protocol.StepID]bool

	// The rest comes from notes. Integers are positions.

	// errors has the errors that a replay returns.
	// Invariant: errors[id].position > retried[id], because a retry removes the error.
	errors map[protocol.StepID]journaledError
	// rejections, reused and retried have the position of each step's last note with Rejected, Reused and Retry, respectively.
	// A retry deletes nothing from these maps. Instead, a rejection stops counting as handled once retried[id] > rejections[id].
	rejections, reused, retried map[protocol.StepID]int
	// again has the position of this run's last note that lists a step under Again. A child is removed once it is resumed.
	again map[protocol.StepID]int
	// overtaken has the steps that a bug kept from starting while later steps started; see overtakenStarts. The key is the
	// step's [SafeID], because corrected code may use that in place of an invalid id.
	overtaken map[protocol.StepID]protocol.StepID
	// firstRetried is the oldest error that was retried, or math.MaxInt.
	firstRetried int
	// resumed has, for each step that a task retry repeats, where the code first saw it fail and first cancelled it.
	// firstResumed is the oldest of these positions that still counts (see newJournal), or math.MaxInt.
	// Invariant: each key is in retried, and each position is at most inherited, or else math.MaxInt.
	resumed      map[protocol.StepID]resumedStep
	firstResumed int
	// final holds a note with Final while that note is the last entry read, and finalRun is the run that wrote it. applyFinal
	// applies and clears the note when the next run's entries begin. Once the journal is built, final can only be from this run.
	final    note
	finalRun protocol.RunID
	// chosen is the position of an operator's last choice of steps.
	// Invariant: chosen <= inherited.
	chosen int
	// overdue reports that an earlier run ended with a deadline. All timeouts then start again.
	overdue bool
	// timeouts has the deadlines of each step, outermost first, by the database clock.
	// Invariant: none comes from an earlier run.
	timeouts map[protocol.StepID][]time.Time
	// expired has the depth of the scope whose deadline ended a wait with a handled error.
	expired map[protocol.StepID]int
	// The execution adds to shapes, patches and excused.
	shapes shapes
	// Invariant: the result of Run.Patched for an id never changes.
	patches map[string]patch
	// allowed has the mismatches that an operator let pass, and excused the steps that were skipped then.
	allowed []protocol.Mismatch
	excused []protocol.StepID
	// excusedAt maps each step that an operator has allowed the code to skip to the journal position of the first note
	// that allowed it. The execution adds to it.
	excusedAt map[protocol.StepID]int
}

type step struct {
	record
	at       time.Time // database clock
	position int
	// outdated marks a published value that followed a failure which has since been retried.
	outdated bool
}

type journaledError struct {
	record   *errorRecord
	position int
	expiry   *expiry
	run      protocol.RunID
}

// journaledWait is the start of a wait for a signal, or a receive that found none.
type journaledWait struct {
	signal   string
	empty    bool
	position int
}

// resumedStep has the positions where the code first saw a step fail, and first cancelled it.
type resumedStep struct{ failed, cancelled int }

type patch struct {
	applied, reached bool
	position         int
}

func newJournal(state State) (*journal, error) {
	j := &journal{
		run: state.RunID, length: len(state.Journal), firstRetried: math.MaxInt, firstResumed: math.MaxInt,
		calls:         make(map[protocol.StepID][]operation, len(state.Operations)),
		compensations: make(map[protocol.OperationID]*Undo),
		sealed:        make(map[protocol.OperationID]*protocol.Sealing),
		patches:       make(map[string]patch),
	}
	// plans maps the timestamp of each entry that registered calls (a RecordPlan) to its position. An operation has the same
	// timestamp as the entry that registered it.
	plans := map[int64]int{}
	for i, e := range state.Journal {
		j.applyFinal(e.RunID, i)
		isPlan, err := j.addEntry(e, i+1)
		if err != nil {
			return nil, fmt.Errorf("read journaled step %q: %w", e.Step, err)
		}
		if isPlan {
			plans[e.CreatedAt.UnixMicro()] = i + 1
		}
	}
	j.applyFinal(j.run, j.length)
	// Find each operation's journal position. When an operator amends a request, the replacement operation has no journal
	// entry, and takes the position of the original. Sorting by version ensures that the original has been placed by then.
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
	for id, at := range j.resumed {
		if op, _ := j.latest(id); op.Status == protocol.OperationSucceeded && op.RunID != j.run {
			continue // an earlier retry has succeeded
		}
		j.firstResumed = min(j.firstResumed, at.failed)
		if _, cancelled := j.find(id, func(op operation) bool { return op.Status == protocol.OperationCancelled }); cancelled || len(j.calls[id]) == 0 {
			j.firstResumed = min(j.firstResumed, at.cancelled)
		}
	}
	for _, failed := range j.errors {
		if failed.expiry != nil && (j.isOwn(failed.run) || !j.overdue) {
			put(&j.expired, failed.expiry.Step, failed.expiry.Depth)
		}
	}
	for _, name := range state.Awaiting {
		if id := parkedWaitID(name); !strings.Contains(name, "/") && !slices.Contains(j.excused, id) {
			put(&j.unvisited, id, milestone{operation: operation{Operation{Step: id}, j.length + 1}, signal: name, waiting: true, parked: true})
		}
	}
	return j, nil
}

// isOwn reports whether the current run wrote an entry.
func (j *journal) isOwn(run protocol.RunID) bool { return run == j.run || run.IsZero() }

// parkedWaitID stands for the unknown step that waits for a signal of [State.Awaiting].
func parkedWaitID(signal string) protocol.StepID { return protocol.StepID("signal/" + signal) }

func (j *journal) addEntry(e Entry, position int) (isPlan bool, err error) {
	var rec record
	if err := json.Unmarshal(e.Payload, &rec); err != nil {
		return false, err
	}
	j.shapes.read(e.Step, rec)
	if !j.isOwn(e.RunID) {
		j.inherited = position
	}
	if (rec.Do != nil || rec.Received != nil) && !j.isOwn(e.RunID) {
		delete(j.resumed, e.Step) // an earlier retry has succeeded
	}
	if rec.Note == nil || rec.Note.Skipped == nil && rec.Note.Allowed == nil {
		j.final = note{}
	}
	if rec.Received != nil && j.isOwn(e.RunID) { // a task retry leaves a misfit behind, like any unreceived signal
		j.addReceipt(*rec.Received)
	}
	switch {
	case rec.Note != nil:
		n, err := decodeNote(e.Payload)
		if err != nil {
			return false, err
		}
		j.addNote(e, n, position)
		if n.Error == nil && n.Signal == "" && !n.Empty {
			return false, nil
		}
	case rec.Child != nil:
		j.addChild(e, *rec.Child, position)
		if rec.Child.Adopt {
			return false, nil // a retry adopts a child during its replay, so this does not show how far the code got
		}
	case rec.Received != nil && rec.Received.Invalid != "":
		put(&j.invalid, e.Step, rec.Received.Invalid)
		return false, nil
	case rec.Received != nil:
		put(&j.receipts, e.Step, rec.Received)
		if rec.Received.Status == "" {
			put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, signal: rec.Received.Name})
		}
	case rec.Cancel != nil && rec.Cancel.Undo:
		put(&j.undos, e.Step, true)
		put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, undone: rec.Cancel.Child})
	case rec.Cancel != nil:
		j.addCancel(e.Step, *rec.Cancel, position)
	case rec.Calls == nil:
		put(&j.steps, e.Step, step{record: rec, at: e.CreatedAt, position: position})
	}
	if rec.Send != nil {
		put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, sent: rec.Send})
	}
	if rec.Publish != "" {
		put(&j.published, rec.Publish, e.Step)
	}
	if rec.Early {
		return false, nil
	}
	if id, ok := strings.CutSuffix(string(e.Step), compensateSuffix); ok {
		put(&j.compensated, protocol.StepID(id), true)
	}
	j.addCalls(rec.Calls)
	j.end = position
	put(&j.positions, e.Step, position)
	put(&j.ends, e.RunID, position)
	return rec.Calls != nil, nil
}

func (j *journal) addCalls(calls []callRecord) {
	for _, c := range calls {
		if _, ok := j.compensations[c.OperationID]; !ok {
			j.compensations[c.OperationID] = c.Compensate
			j.sealed[c.OperationID] = c.Sealed
		}
		if c.Requested > 0 {
			put(&j.requested, c.OperationID, c.Requested)
		}
	}
}

func (j *journal) addNote(e Entry, n *note, position int) {
	switch {
	case n.Error != nil:
		put(&j.errors, e.Step, journaledError{n.Error, position, n.Expired, e.RunID})
	case n.Signal != "":
		put(&j.waits, e.Step, journaledWait{signal: n.Signal, position: position})
		put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, signal: n.Signal, waiting: true})
	case n.Empty:
		put(&j.waits, e.Step, journaledWait{empty: true, position: position})
	case n.Rejected:
		put(&j.rejections, e.Step, position)
	case n.Reused:
		put(&j.reused, e.Step, position)
	case n.TimeoutMillis != nil && j.isOwn(e.RunID): // a task retry starts timeouts again
		var deadlines []time.Time
		for _, left := range append(n.OuterMillis, *n.TimeoutMillis) {
			deadlines = append(deadlines, e.CreatedAt.Add(time.Duration(left)*time.Millisecond))
		}
		put(&j.timeouts, e.Step, deadlines)
	case n.Patched != nil:
		j.patches[string(e.Step)] = patch{applied: *n.Patched, position: position}
	case n.Allowed != nil:
		j.allowed = append(j.allowed, *n.Allowed)
		j.excuse(n.Excused, position)
		j.dropMisfits(func(m misfit) bool { return m.mismatch() == *n.Allowed })
	case n.Final:
		j.final, j.finalRun = *n, e.RunID
		if n.Chosen {
			j.chosen = position
		}
	case n.Retry != nil:
		j.addRetry(n, position, !j.isOwn(e.RunID))
		for _, id := range n.Again {
			if j.isOwn(e.RunID) { // a task retry repeats the step by its own rules
				put(&j.again, id, position)
			}
		}
	}
}

// excuse records that an operator has allowed the code to skip these steps. position is that of the note which records the decision.
func (j *journal) excuse(steps []protocol.StepID, position int) {
	j.excused = append(j.excused, steps...)
	for _, id := range steps {
		delete(j.unvisited, id)
		put(&j.excusedAt, id, cmp.Or(j.excusedAt[id], position))
	}
}

// applyFinal applies j.final, the note that ended an earlier run, if next is a different run. next is the run of the
// following entry, or the current run after the last entry. The note lists the failed steps that the task retry
// repeats.
func (j *journal) applyFinal(next protocol.RunID, position int) {
	if j.final.Final && next != j.finalRun && !j.isOwn(j.finalRun) {
		j.addRetry(&j.final, position, true)
		j.final = note{}
	}
}

// addRetry applies a retry note: it forgets the journaled errors of the steps in n.Retry, so that they run again. resumed is
// true if a task retry followed the note, and false if only another attempt of the same run did.
func (j *journal) addRetry(n *note, position int, resumed bool) {
	j.overdue = j.overdue || resumed && n.Overdue
	if !n.SameDeadlines {
		clear(j.timeouts)
	}
	firstSeen := math.MaxInt
	for _, id := range n.Retry {
		// recent ignores a position before the step's previous retry, which has already handled that failure.
		recent := func(at int) int {
			if at > j.retried[id] {
				return at
			}
			return math.MaxInt
		}
		seen := min(recent(j.errors[id].position), recent(j.rejections[id]))
		firstSeen = min(firstSeen, seen)
		if resumed {
			first := cmp.Or(j.resumed[id], resumedStep{math.MaxInt, math.MaxInt})
			put(&j.resumed, id, resumedStep{min(first.failed, seen), min(first.cancelled, recent(j.cancels[id].position))})
			// A child that restarts can have new effects.
			delete(j.compensated, id)
			delete(j.steps, id+compensateSuffix)
		}
		j.firstRetried = min(j.firstRetried, cmp.Or(j.errors[id].position, math.MaxInt))
		// The code may have begun to wait for a signal while it handled the error. If it received none, the retry need
		// not reach that wait.
		maps.DeleteFunc(j.unvisited, func(_ protocol.StepID, m milestone) bool { return m.waiting && m.position > seen })
		delete(j.errors, id)
		put(&j.retried, id, position)
		if n.Overtaken {
			put(&j.overtaken, SafeID(string(id)), id)
		}
	}
	j.outdateValues(firstSeen)
	for _, id := range n.Restart {
		delete(j.cancels, id)
	}
}

func (j *journal) addChild(e Entry, c childRecord, position int) {
	position = cmp.Or(j.children[e.Step].position, position)
	put(&j.children, e.Step, journaledChild{c, position, e.RunID})
	put(&j.unvisited, e.Step, milestone{operation: operation{Operation{Step: e.Step}, position}, child: &c})
	delete(j.again, e.Step)
	if c.Resume {
		delete(j.cancels, e.Step)
	}
}

func (j *journal) addCancel(by protocol.StepID, c cancelRecord, position int) {
	for _, id := range c.Steps {
		put(&j.cancels, id, cancellation{position, c.TimedOut, by == id && !c.TimedOut})
	}
	if c.Unwanted != "" {
		put(&j.unwanted, c.Unwanted, position)
	}
}

// startOf returns the position of the entry that started a call, child, timer or wait for a signal, or 0.
func (j *journal) startOf(id protocol.StepID) int {
	if ops := j.calls[id]; len(ops) > 0 {
		return ops[0].position
	}
	return max(j.children[id].position, j.steps[id].position, j.waits[id].position)
}

// span is the range of journal positions during which a recorded step was in progress. Other steps in that range
// overlapped with this step, so a retry may repeat this step before the code reaches the others. For a new step, first
// is 0 and the span contains nothing.
type span struct {
	first, last int
	// again is the position of the note after which this run tries the step again, or 0. The code has reacted to none of the
	// step's failures before that note.
	again int
}

func (s span) contains(position int) bool {
	return s.first > 0 && s.first < position && position <= s.last
}

// spanOf returns the span of a step. A call's span ends with the last run that registered the call or returned its rejection.
// Later runs are excluded: one that went on without the call may have made a substitute call. A retry that repeated the
// original call before it reached the substitute could cause both effects.
func (j *journal) spanOf(id protocol.StepID) span {
	s := span{first: j.startOf(id), last: math.MaxInt, again: j.again[id]}
	if op, ok := j.latest(id); ok {
		s.last = j.ends[op.RunID]
		if op.Status == protocol.OperationFailedFinal {
			s.last = max(s.last, j.retried[id])
		}
	}
	return s
}

// put stores a value in a map that may be nil. Most runs never need most of the maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// null reports whether raw is empty or JSON null.
func null(raw json.RawMessage) bool {
	raw = bytes.TrimSpace(raw)
	return len(raw) == 0 || bytes.Equal(raw, []byte("null"))
}
