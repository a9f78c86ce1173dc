package workflow

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/internal/lostfield"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// encoding/json drops what it cannot write, and reads what is missing as zero. The checks in this file refuse such values before
// a workflow acts on them. They skip what is already recorded or has been read, so that runs in progress can finish.

// checkStorable returns a bug if JSON would lose a part of value. what names the value in the cause of a blocked run.
func checkStorable[T any](what string, value T) error {
	return unencodable(what, lostfield.CheckValue(reflect.ValueOf(value)))
}

// checkStorable is the function of that name for the requests of a call and of its undo.
func (c Call) checkStorable() error {
	err := checkStorable("a call's request", c.Request)
	if err == nil && c.Compensate != nil {
		err = checkStorable("the request of an undo", c.Compensate.Request)
	}
	if err != nil {
		return fmt.Errorf("encode request of step %q: %w", c.Step, err)
	}
	return nil
}

// checkLost returns an error if a T would read a lost value in data as zero. data must decode into a T, and whole says that T has all
// of its members.
func checkLost[T any](data json.RawMessage, whole bool) error {
	if err := lostfield.CheckNull(reflect.TypeFor[T](), data); err != nil || whole {
		return err
	}
	return lostfield.CheckMembers(reflect.TypeFor[T](), data)
}

// checkUnreadInput checks an input that no execution has read. If the input was submitted, it returns the reason to fail the run. If
// another run has written it, a deploy can mend the type, so the run is blocked. decodeErr is the error of decoding v into t. lost is
// set if t would read a lost value as zero.
func (r *Run) checkUnreadInput(v storedValue, t valueType, keepsAll func(json.RawMessage) bool, decodeErr, lost error) error {
	if decodeErr == nil && lost == nil && (t.fields == nil || keepsAll(v.data)) {
		return nil
	}
	before, err := r.backend.WriterShape("")
	switch {
	case err != nil:
		return r.abort(err)
	// A type with its own decoder, such as an agent's input, validates what a parent passes. No deploy of the child changes that.
	case before == nil && (!r.TaskID().IsChild() || decodeErr != nil && t.decodesItself):
		return cmp.Or(decodeErr, lost)
	case decodeErr != nil:
		return r.checkFit(v, t, decodeErr)
	}
	if from, _ := renamed(before, t.fields, v.data); from != "" || lost == nil {
		return r.checkRenamed(v, before, t)
	}
	_ = r.checkFit(v, t, lost) // it returns lost even if an operator has accepted the zero value
	return r.endedError()
}

// checkContinuedState keeps a run from dropping a field of the state that it has continued with, as after a rollback. The field may
// record an effect, which would then be made again. While the worker that wrote the state is alive, the run is left to such a worker.
// After that it is blocked.
func (r *Run) checkContinuedState(v storedValue, t valueType, keepsAll func(json.RawMessage) bool) error {
	if t.fields == nil || slices.Equal(t.fields, r.shapes.journaled[inputShape]) || keepsAll(v.data) {
		return nil
	}
	written, err := r.backend.WriterShape("")
	if err != nil || !slices.Contains(written, engine.ContinuedMark) {
		return r.abort(err)
	}
	dropped := slices.IndexFunc(written, func(path string) bool {
		// A Go field that comes back as zero has lost nothing if it was zero.
		isSet := func(value json.RawMessage) bool { return !null(value) && (t.hasDefaults || !isZero(value)) }
		return !hasPath(t.fields, path) && anyAt(v.data, strings.Split(path, "."), isSet)
	})
	if dropped < 0 {
		return nil
	}
	if r.worker != nil {
		live, err := r.worker.LiveWriterShape()
		if err == nil && live != nil {
			err = r.recordStop(r.worker.AwaitWorker(engine.Need{Field: written[dropped]}))
		}
		if err != nil {
			return r.abort(err)
		}
	}
	if from, _ := renamed(written, t.fields, v.data); from != "" && r.allowsMisfitOf(v) {
		return nil // an operator has been asked about the renamed field
	}
	m := v.mismatch()
	m.Recorded, m.Requested = v.source+" with field "+written[dropped], fmt.Sprintf("%s as %s, without that field", v.source, t.name)
	return r.blockWith(m, v.unreadable)
}

// allowsMisfitOf reports whether an operator has let the run continue although v does not fit its type.
func (r *Run) allowsMisfitOf(v storedValue) bool {
	reason := v.mismatch().Reason
	return r.state.Allowed.Reason == reason || slices.ContainsFunc(r.journal.allowed, func(m protocol.Mismatch) bool { return m.Reason == reason })
}

// lostField returns the field that err says would be read as zero, or "".
func lostField(err error) string {
	if e, ok := errors.AsType[*lostfield.DataError](err); ok {
		return e.Field
	}
	return ""
}
