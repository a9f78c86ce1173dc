package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxPublished limits a published value, in bytes of JSON. A model's answer of 256 KiB must fit whatever its characters, and
// JSON takes six bytes for a character such as '<'.
const maxPublished = 2 << 20

// Publish makes value the task's latest value of that name, such as its progress or a quote. Whoever
// may read the task's result can wait for the value, and gets it in the task's event stream.
//
// It is a step like [Do]: each call needs its own id, and a replay publishes nothing. The name follows
// the rules of a signal's name, and the value has at most 2 MiB of JSON, which is enough for any text of 256 KiB.
// Otherwise the error wraps [protocol.ErrInvalid]. Returning it fails the run. It blocks the run
// instead, if a failure could start an undo.
//
// If a step fails before this Publish and is later retried, the replay publishes the value again.
func Publish[T any](ctx context.Context, run *Run, id StepID, name string, value T) error {
	_, err := run.do(ctx, id, doOptions{publishAs: name}, func(context.Context) (any, error) {
		data, err := encodePublished(name, value)
		if err != nil {
			return nil, stepctx.Limit("a value cannot be published", fmt.Errorf("step %q: publish %q: %w", id, name, err))
		}
		return data, nil
	})
	return err
}

// outdateValues marks the values that were published after the failure at a position.
func (j *journal) outdateValues(failure int) {
	for id, s := range j.steps {
		if s.Publish != "" && s.position > failure {
			s.outdated = true
			j.steps[id] = s
		}
	}
}

// publishesAgain reports whether a recorded step must run again, because its value is outdated.
func (r *Run) publishesAgain(id protocol.StepID) bool {
	j := r.journal
	done := j.steps[id]
	if _, failed := j.errors[id]; !done.outdated || r.state.DryRun && !failed {
		return false
	}
	// Do not publish again if that would overwrite a newer value of the same name. An older journal can have one, because
	// its writer replayed this step without publishing and then continued.
	newest := j.published[done.Publish]
	_, reached := r.used[newest]
	return reached || j.steps[newest].outdated || j.steps[newest].position <= r.checkpoints.resumedAt
}

func encodePublished[T any](name string, value T) (json.RawMessage, error) {
	if err := protocol.ValidateSignalName(name); err != nil {
		return nil, fmt.Errorf("the name must be valid as a signal name: %w", bug("a published name is invalid", err))
	}
	data, err := json.Marshal(value)
	if err := cmp.Or(err, checkStorable("a published value", value)); err != nil {
		return nil, fmt.Errorf("%w: value: %w", protocol.ErrInvalid, unencodable("a published value", err))
	}
	if err := protocol.CheckSize(len(data), maxPublished); err != nil {
		return nil, bug("a published value is too large", err)
	}
	return data, nil
}
