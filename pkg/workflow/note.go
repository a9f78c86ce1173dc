package workflow

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// note is a journal entry for something, other than a result, that code can branch on. Notes are
// kept in memory until the next write or wait, so an error that the workflow returns at once is
// never journaled, and its step runs again. Each group of fields is one kind of note.
type note struct {
	// Error is an error of the step that the code handled. Expired is set if a deadline caused it.
	Error   *errorRecord `json:"error,omitempty"`
	Expired *expiry      `json:"expired,omitempty"`

	// Rejected says that the code handled a rejection of the step's operation.
	Rejected bool `json:"rejected,omitempty"`

	// Reused says that the step's call was not sent, because the step reused the outcome of an earlier effect version
	// or a rejection from an earlier run.
	Reused bool `json:"reused,omitempty"`

	// Signal is the name of the signal that the step has started to wait for.
	Signal string `json:"signal,omitempty"`

	// Empty says that [Signal.TryReceive] found no signal.
	Empty bool `json:"empty,omitempty"`

	// TimeoutMillis is what was left of the context's deadline when the step first used it, and
	// OuterMillis the same for the enclosing contexts, outermost first.
	TimeoutMillis *int64  `json:"timeout_ms,omitempty"`
	OuterMillis   []int64 `json:"outer_ms,omitempty"`

	// Patched is the answer of [Run.Patched].
	Patched *bool `json:"patched,omitempty"`

	// Retry names the steps whose error the workflow returned, and those of Restart.
	Retry []protocol.StepID `json:"retry,omitempty"`
	// Again names the steps of Retry that this run tries again although they have a final outcome. A call gets a new
	// operation, and a child a new run.
	Again []protocol.StepID `json:"again,omitempty"`
	// Overtaken says that a bug kept the steps in Retry from starting, while later steps started.
	Overtaken bool `json:"overtaken,omitempty"`
	// Restart names the futures that the workflow cancelled after a step in Retry failed. A retry starts them again.
	Restart []protocol.StepID `json:"restart,omitempty"`
	// Unclear names the steps that an operator should choose from before a task retry.
	Unclear []protocol.StepID `json:"unclear,omitempty"`
	// Chosen marks the note that the database adds for such a choice. It replaces the run's final note.
	Chosen bool `json:"chosen,omitempty"`
	// Final says that the returned error ends the run, so that only a task retry repeats the steps in Retry. Final is ignored
	// unless the note is the run's last entry: if the worker dies before it stores the run's failure, the run continues.
	Final bool `json:"final,omitempty"`
	// Overdue says that a deadline caused the error.
	Overdue bool `json:"overdue,omitempty"`
	// SameDeadlines keeps the timeouts of the next attempt from starting again. Older notes lack it.
	SameDeadlines bool `json:"same_deadlines,omitempty"`

	// Allowed is a mismatch that an operator let the run continue past. Excused lists the recorded steps that the code
	// had skipped at that time.
	Allowed *protocol.Mismatch `json:"allowed,omitempty"`
	Excused []protocol.StepID  `json:"excused,omitempty"`

	// Skipped lists possible effects that the run's last execution did not reach.
	Skipped []protocol.OperationID `json:"skipped,omitempty"`

	step protocol.StepID
	// result is the type of the step's result, or nil.
	result reflect.Type
}

// expiry identifies the context whose deadline passed. Step is a step that was called with that context, or with one
// derived from it. Depth is the deadline's place among the step's nested deadlines, counted from 1 for the outermost.
type expiry struct {
	Step  protocol.StepID `json:"step_id"`
	Depth int             `json:"depth"`
	// Renewed is set only in older journals. It marks a call that timed out and was not cancelled. The run's next attempt
	// waits for that call again, with new timeouts.
	Renewed bool `json:"renewed,omitempty"`
}

// flush journals the pending notes. It precedes every write and wait.
func (r *Run) flush(ctx context.Context) error {
	for r.fixDeadlines(); len(r.pending) > 0; r.pending = r.pending[1:] {
		if err := r.writeNote(ctx, &r.pending[0]); err != nil {
			return err
		}
	}
	r.flushed = len(r.failures)
	return nil
}

func (r *Run) writeNote(ctx context.Context, n *note) error {
	rec := record{Note: n}
	written := r.shapes.attach(&rec, r.shapeOfStep(n.step, n.result))
	payload, err := toStorable(rec)
	if err == nil {
		err = r.recordStop(r.backend.Commit(ctx, Record{Kind: RecordStep, Step: n.step, Payload: payload, Note: true}))
	}
	if err != nil {
		return r.abort(fmt.Errorf("save outcome of step %q: %w", n.step, err))
	}
	written()
	r.wrote = true
	return nil
}

func decodeNote(payload json.RawMessage) (*note, error) {
	raw, err := fromStorable(payload)
	if err != nil {
		return nil, err
	}
	var rec record
	err = json.Unmarshal(raw, &rec)
	return rec.Note, err
}

// Patched reports whether the run should take the new code path marked by id. It
// is false only for runs that had already passed this point. The result is
// journaled and is the same for every call with this id. Remove the old path once
// no run can replay it.
func (r *Run) Patched(ctx context.Context, id string) (bool, error) {
	if err := r.enter(ctx); err != nil {
		return false, err
	}
	defer r.leave()
	p, ok := r.journal.patches[id]
	if !ok {
		p.applied = r.reached >= r.journal.end && len(r.journal.unvisited) == 0
		r.pending = append(r.pending, note{step: protocol.StepID(id), Patched: &p.applied})
	}
	p.reached = true
	r.journal.patches[id] = p
	return p.applied, nil
}
