package workflow

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	"github.com/leasehold/leasehold/pkg/internal/jsontype"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// RawInput returns the run's input as JSON.
func (r *Run) RawInput() json.RawMessage {
	if len(r.state.Input) == 0 {
		return json.RawMessage("null")
	}
	return r.state.Input
}

// Checkpoint replaces the run's checkpoint, a small value that operators can see
// and later executions can read with [Run.LastCheckpoint].
func (r *Run) Checkpoint(ctx context.Context, v any) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	payload, err := encodeValue("a checkpoint", v)
	if err == nil {
		payload, err = normalize(payload)
	}
	if err != nil {
		return fmt.Errorf("encode checkpoint: %w", err)
	}
	if r.isBehindEarlierRun() {
		r.state.Checkpoint, r.checkpoints.unsaved = payload, true
		return nil
	}
	if r.shapes.name(checkpointShape, r.shapes.of(reflect.TypeOf(v))) {
		r.pending = append(r.pending, note{}) // a checkpoint cannot store its type's fields, so an empty note does
	}
	if err := r.commit(ctx, Record{Kind: RecordCheckpoint, Payload: payload, Repeated: r.repeatsCheckpoint(payload)}, false); err != nil {
		return r.abort(fmt.Errorf("save checkpoint: %w", err))
	}
	r.state.Checkpoint = payload
	return nil
}

// isBehindEarlierRun reports whether the replay after a task retry has yet to reach a call, child or signal of an
// earlier run. No checkpoint may be stored until the replay has reached them all. Otherwise an execution that resumed
// from the checkpoint could skip such a step, for example a refund, without being blocked.
func (r *Run) isBehindEarlierRun() bool {
	if r.journal.inherited == 0 {
		return false
	}
	for _, m := range r.journal.unvisited {
		if m.position <= r.journal.inherited {
			return true
		}
	}
	return false
}

// LastCheckpoint decodes the newest checkpoint into v, and reports whether there is one. If there is, the code may skip
// the steps that came before that checkpoint.
func (r *Run) LastCheckpoint(v any) (bool, error) {
	// A new run's checkpoint is an empty object.
	if raw := bytes.TrimSpace(r.state.Checkpoint); null(raw) || bytes.Equal(raw, []byte("{}")) {
		return false, nil
	}
	raw, err := fromStorable(r.state.Checkpoint)
	if err == nil {
		err = decode(raw, v)
	}
	if err != nil {
		return false, fmt.Errorf("decode checkpoint: %w", err)
	}
	stored := storedValue{noun: "checkpoint", source: "the checkpoint", shape: checkpointShape, data: raw}
	t := reflect.TypeOf(v)
	if err := r.checkFit(stored, valueType{name: jsontype.Name(t), shape: r.shapes.of(t)}, nil); err != nil {
		return false, err
	}
	if r.checkpoints.written == 0 && !r.checkpoints.unsaved && r.checkpoints.earlier == nil {
		r.resumeFromCheckpoint()
	}
	return true, nil
}

// checkpointHistory tells new checkpoints from those that a replay repeats.
type checkpointHistory struct {
	written int // by this execution
	// unsaved reports that this execution has kept one in memory only.
	unsaved bool
	// earlier has the journal position of each recorded value. It is nil unless this execution
	// resumed from a checkpoint.
	earlier map[string]int
	// resumedAt is the position of that checkpoint.
	resumedAt int
}

func (r *Run) resumeFromCheckpoint() {
	r.checkpoints.earlier = make(map[string]int, len(r.state.Checkpoints))
	for _, c := range r.state.Checkpoints {
		r.checkpoints.earlier[string(c.Payload)] = c.After
	}
	position, ok := r.checkpoints.earlier[string(r.state.Checkpoint)]
	if !ok {
		position = r.journal.length
	}
	r.reach(position)
	r.checkpoints.resumedAt = position
	maps.DeleteFunc(r.journal.unvisited, func(_ protocol.StepID, op milestone) bool { return op.position <= position })
	for id, p := range r.journal.patches {
		p.reached = p.reached || p.position <= position
		r.journal.patches[id] = p
	}
}

// repeatsCheckpoint counts a checkpoint, and reports whether an earlier execution has already written it. An execution that
// resumed from a checkpoint compares values. One that replays from the start compares the number of checkpoints instead,
// because a value with a timestamp would differ on every replay.
func (r *Run) repeatsCheckpoint(payload json.RawMessage) bool {
	r.checkpoints.written++
	if r.checkpoints.earlier == nil {
		return r.checkpoints.written <= len(r.state.Checkpoints)
	}
	_, repeated := r.checkpoints.earlier[string(payload)]
	return repeated
}
