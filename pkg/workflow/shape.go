package workflow

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/internal/jsontype"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// encoding/json reads a renamed field as zero, without an error. To notice that, the journal keeps
// the shape of each Go type that stored data is read into: the paths of its JSON fields, such as
// "Items.*.Price". A shape is written once per run, and steps refer to it by a hash. The shape of a call's
// result or of a Python app's type can also contain the path "", which means that the value as a whole must not be null.

const (
	// These shapes have a name instead of a hash.
	inputShape      = "input"
	checkpointShape = "checkpoint"
	// Other runs read these two shapes. nextShape is the input type at a continue-as-new, and is written only if that type has
	// changed since the run began. resultShape is the result type of a child.
	nextShape   = "next"
	resultShape = "result"

	maxShapeFields = 500
)

type shape struct {
	hash   string
	fields []string
}

func newShape(fields []string) shape {
	if len(fields) == 0 {
		return shape{}
	}
	sum := sha256.Sum256([]byte(strings.Join(fields, "\n")))
	return shape{hex.EncodeToString(sum[:4]), fields}
}

// valueType is a Go type, or a type of a hostedWorkflow.
type valueType struct {
	name string
	shape
	// hasDefaults is set if a missing field can be read as another value than zero.
	hasDefaults   bool
	decodesItself bool
}

func typeOf[T any](r *Run) valueType {
	t := reflect.TypeFor[T]()
	return valueType{name: jsontype.Name(t), shape: r.shapes.of(t), decodesItself: jsontype.DecodesItself(t)}
}

// shapeOfStep returns the shape of a step's result. t is nil for a record that does not define it.
func (r *Run) shapeOfStep(id protocol.StepID, t reflect.Type) shape {
	if step, ok := r.hosted[id]; ok && t != nil {
		return newShape(step.Result.Fields)
	}
	return r.shapes.of(t)
}

// readsNullAsValue reports whether t is a type without fields whose zero value looks like a real result, such as false or "".
func readsNullAsValue(t reflect.Type) bool {
	return t != nil && t != reflect.TypeFor[json.RawMessage]() &&
		(t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String || t.Kind() == reflect.Slice || t.Kind() == reflect.Map ||
			t.Kind() == reflect.Array || t.Kind() == reflect.Struct && jsontype.DecodesItself(t))
}

// shapes holds the shapes of a run.
type shapes struct {
	journaled map[string][]string
	// steps has the hash with which each step began.
	steps map[protocol.StepID]string
	// unwritten has the named shapes that go with the next record.
	unwritten map[string][]string
	types     map[reflect.Type]shape
}

func (s *shapes) read(id protocol.StepID, rec record) {
	for name, fields := range rec.Shapes {
		put(&s.journaled, name, fields)
	}
	if rec.Shape != "" && s.steps[id] == "" {
		put(&s.steps, id, rec.Shape)
	}
}

func (s *shapes) of(t reflect.Type) shape {
	if t == nil || t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String {
		return shape{}
	}
	known, ok := s.types[t]
	if !ok {
		known = newShape(appendFields(nil, "", t, nil))
		put(&s.types, t, known)
	}
	return known
}

// name queues a named shape for the journal, and reports whether it is new.
func (s *shapes) name(name string, named shape) bool {
	if slices.Equal(named.fields, s.journaled[name]) {
		return false
	}
	put(&s.unwritten, name, named.fields)
	return true
}

// attach sets own, the shape of a step's result, in the step's record. It also adds the definitions of any shapes that
// the journal lacks. Call written once the record is stored.
func (s *shapes) attach(rec *record, own shape) (written func()) {
	rec.Shape, rec.Shapes = own.hash, maps.Clone(s.unwritten)
	if own.hash != "" && s.journaled[own.hash] == nil {
		put(&rec.Shapes, own.hash, own.fields)
	}
	if rec.Shapes == nil {
		return func() {}
	}
	added := record{Shapes: rec.Shapes}
	return func() {
		s.read("", added)
		s.unwritten = nil
	}
}

// appendFields adds the paths below a value of type t. outer has the structs that enclose it.
func appendFields(fields []string, prefix string, t reflect.Type, outer []reflect.Type) []string {
	if len(fields) >= maxShapeFields || slices.Contains(outer, t) || jsontype.DecodesItself(t) {
		return fields
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer:
		return appendFields(fields, prefix, t.Elem(), outer)
	case reflect.Slice, reflect.Array, reflect.Map:
		return appendFields(fields, prefix+"*.", t.Elem(), outer)
	case reflect.Struct:
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			switch {
			case jsontype.IsEmbedded(f):
				fields = appendFields(fields, prefix, f.Type, outer)
			case f.IsExported() && f.Tag.Get("json") != "-":
				path := prefix + cmp.Or(name, f.Name)
				fields = appendFields(append(fields, path), path+".", f.Type, outer)
			}
		}
	}
	return fields
}

// renamed compares the old and new fields of a type. from is a removed field that has a value in data, and to is an
// added field that has none. Both are empty unless both exist, because only adding or only removing a field is not a
// rename.
func renamed(before, now []string, data json.RawMessage) (from, to string) {
	if removed := onlyIn(before, now, data, true); removed >= 0 {
		if added := onlyIn(now, before, data, false); added >= 0 {
			return before[removed], now[added]
		}
	}
	return "", ""
}

// onlyIn returns the index of the first path that is in fields but not in others, or -1. If stored is true, only paths that
// have a value in data count. If it is false, only paths without a value count.
func onlyIn(fields, others []string, data json.RawMessage, stored bool) int {
	return slices.IndexFunc(fields, func(path string) bool {
		return path != "" && !hasPath(others, path) && anyAt(data, strings.Split(path, "."), func(v json.RawMessage) bool { return !null(v) }) == stored
	})
}

func hasPath(fields []string, path string) bool {
	return slices.ContainsFunc(fields, func(field string) bool { return strings.EqualFold(field, path) })
}

// anyAt reports whether data has a value at path that matches.
func anyAt(data json.RawMessage, path []string, match func(json.RawMessage) bool) bool {
	if len(path) == 0 {
		return match(data)
	}
	var (
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	if json.Unmarshal(data, &members) != nil {
		_ = json.Unmarshal(data, &items) // a scalar has neither
	}
	for name, member := range members {
		if path[0] == "*" || strings.EqualFold(name, path[0]) {
			items = append(items, member)
		}
	}
	return slices.ContainsFunc(items, func(item json.RawMessage) bool { return anyAt(item, path[1:], match) })
}

// storedValue is JSON from the database that the code reads into a Go value.
type storedValue struct {
	// noun and source describe it in a mismatch, such as "result" and `Do "quote"`.
	noun, source string
	// shape is the hash or name of its journaled shape.
	shape string
	data  json.RawMessage
	// tool is set for the result of a call.
	tool string
}

func (v storedValue) mismatch() protocol.Mismatch {
	return protocol.Mismatch{Reason: "the recorded " + v.noun + " does not fit its type", Recorded: v.source}
}

// checkFit blocks the run if v cannot be decoded into type t, or if t has renamed a field of v. err is the error of
// decoding v. checkFit returns err if an operator has allowed the mismatch.
func (r *Run) checkFit(v storedValue, t valueType, err error) error {
	if err != nil {
		m := v.mismatch()
		m.Requested = fmt.Sprintf("%s as %s", v.source, t.name)
		// The error's text may quote the value.
		if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && e.Field != "" && e.Type != nil {
			m.Requested += fmt.Sprintf(", with field %s as %s", e.Field, jsontype.Name(e.Type))
		}
		if e, ok := errors.AsType[*hosting.MisfitError](err); ok && e.Field != "" {
			m.Requested += ", with field " + e.Field
		}
		if field := lostField(err); field != "" {
			m.Requested += ", with field " + field
		}
		return cmp.Or(r.blockWith(m, v.unreadable), err)
	}
	return r.checkRenamed(v, r.shapes.journaled[v.shape], t)
}

// checkRenamed blocks the run if t has another name for a field that v had in the shape before.
func (r *Run) checkRenamed(v storedValue, before []string, t valueType) error {
	m, now := v.mismatch(), t.fields
	if slices.Equal(before, now) {
		return nil
	}
	from, to := renamed(before, now, v.data)
	if from == "" {
		return nil
	}
	m.Recorded, m.Requested = fmt.Sprintf("%s with field %s", v.source, from), fmt.Sprintf("%s as %s, with field %s", v.source, t.name, to)
	return r.blockWith(m, v.unreadable)
}

// unreadable returns the mismatch detail for a value that does not fit the code's type. For a tool's response, the
// detail names the JSON kind but not the value, because operators see the detail without masking.
func (v storedValue) unreadable() protocol.MismatchDetail {
	d := protocol.MismatchDetail{Unreadable: true}
	if v.tool != "" {
		d.Returned = "tool " + v.tool + " returned " + kindOf(v.data)
	}
	return d
}

func kindOf(data json.RawMessage) string {
	if null(data) {
		return "null"
	}
	kinds := map[byte]string{'{': "an object", '[': "an array", '"': "a string", 't': "a boolean", 'f': "a boolean"}
	return cmp.Or(kinds[bytes.TrimSpace(data)[0]], "a number")
}

// decodeResult decodes a step's result. If it does not fit T, the run is blocked until the code is corrected.
func decodeResult[T any](r *Run, kind string, id protocol.StepID, raw json.RawMessage) (T, error) {
	var out, zero T
	err := decode(raw, &out)
	if err == nil && r.shapes.steps[id] == "" && kind != "Child" {
		return out, nil
	}
	if err != nil {
		err = fmt.Errorf("decode result of step %q: %w", id, err)
	}
	if _, oversized := errors.AsType[*json.SyntaxError](err); oversized {
		return zero, fmt.Errorf("%w: %w", err, ErrOversized)
	}
	if err := r.checkResultType(kind, id, raw, typeOf[T](r), decodesWhole[T], err); err != nil {
		return zero, err
	}
	return out, nil
}

// checkResultType blocks the run if a step's result does not fit type t, or if t has renamed one of its fields. err is the
// error of decoding raw into t. keepsAll reports whether t has all fields of a value.
func (r *Run) checkResultType(kind string, id protocol.StepID, raw json.RawMessage, t valueType, keepsAll func(json.RawMessage) bool, err error) error {
	call, _ := r.journal.latest(id)
	v := storedValue{noun: "result", source: fmt.Sprintf("%s %q", kind, id), shape: r.shapes.steps[id], data: raw, tool: call.Tool}
	err = r.checkFit(v, t, err)
	if child, ok := r.journal.children[id]; ok && err == nil {
		return r.checkWriter(v, child.TaskID, t, keepsAll)
	}
	return err
}

func decodeInput[T any](r *Run) (input T, err error) {
	t := typeOf[T](r)
	whole := sync.OnceValue(func() bool { return decodesWhole[T](r.RawInput()) })
	var lost error
	if err = decode(r.RawInput(), &input); err == nil && !r.hasReadInput() {
		lost = checkLost[T](r.RawInput(), t.decodesItself || whole())
	}
	if err := r.checkInputType(t, func(json.RawMessage) bool { return whole() }, err, lost); err != nil {
		return input, err
	}
	r.declareInput(t.shape)
	return input, nil
}

// hasReadInput reports whether an earlier execution has gone on with the run's input.
func (r *Run) hasReadInput() bool {
	return r.journal.length+len(r.state.Checkpoints)+len(r.state.Awaiting) > 0
}

// checkInputType is checkResultType for the run's input. If the input does not fit t, the run normally fails. The run is blocked
// instead if an earlier execution has read the input, or if another run has written it. lost is described at checkUnreadInput.
func (r *Run) checkInputType(t valueType, keepsAll func(json.RawMessage) bool, err, lost error) error {
	v := storedValue{noun: "input", source: "the input", shape: inputShape, data: r.RawInput()}
	if r.hasReadInput() {
		err = r.checkFit(v, t, err)
	} else {
		err = r.checkUnreadInput(v, t, keepsAll, err, lost)
	}
	if err == nil {
		err = r.checkContinuedState(v, t, keepsAll)
	}
	if err != nil {
		return cmp.Or(r.endedError(), stepctx.Limit("its input does not fit its type", &protocol.FieldError{Field: "input", Err: errors.New(describeInvalid(err))}))
	}
	return nil
}

func (r *Run) declareInput(input shape) {
	if r.shapes.journaled[inputShape] == nil {
		r.shapes.name(inputShape, input)
	}
}
