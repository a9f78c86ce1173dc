package functool

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/internal/jsontype"
	"github.com/leasehold/leasehold/pkg/internal/lostfield"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// input describes a tool's input type. It also serves as the tool's config value, although it has no settings. A worker builds
// only the config and never the adapter, so the worker learns the input type from the config.
type input[In any] struct{ signature string }

var _ engine.InputType = (*input[int])(nil)

func newInput[In any]() *input[In] {
	digest := sha256.New()
	writeShape(digest, reflect.TypeFor[In](), map[reflect.Type]int{})
	return &input[In]{hex.EncodeToString(digest.Sum(nil)[:8])}
}

// checkResultType refuses a tool whose result could lose a field. Checking each result would be too late, because its effect
// exists. A request that loses one is refused before the call.
func checkResultType[Out any]() error {
	if err := lostfield.CheckType(reflect.TypeFor[Out]()); err != nil {
		return fmt.Errorf("the function's result: %w", err)
	}
	return nil
}

// Signature implements engine.InputType.
func (i *input[In]) Signature(request json.RawMessage) (string, error) {
	request = withoutSealed(request)
	_, err := decode[In](request)
	if err == nil {
		return i.signature, nil
	}
	// Without the check for unknown fields, an error is about a value's type, or comes from a method.
	if _, wrongType := errors.AsType[*protocol.FieldError](err); !wrongType && json.Unmarshal(request, new(In)) != nil {
		err = fmt.Errorf("%w: %w", engine.ErrOwnDecoder, err)
	}
	return "", err
}

// writeShape writes what decides which JSON fits t. seen numbers the types that were written, which may contain themselves.
func writeShape(w io.Writer, t reflect.Type, seen map[reflect.Type]int) {
	if n, ok := seen[t]; ok {
		fmt.Fprint(w, n, ";")
		return
	}
	seen[t] = len(seen)
	if p := reflect.PointerTo(t); p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		fmt.Fprint(w, jsontype.Name(t), " decodes ")
	}
	fmt.Fprint(w, t.Kind(), "{")
	switch t.Kind() {
	case reflect.Map:
		writeShape(w, t.Key(), seen)
		writeShape(w, t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		writeShape(w, t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if tag := f.Tag.Get("json"); tag != "-" && (f.IsExported() || f.Anonymous) {
				name, options, _ := strings.Cut(tag, ",")
				fmt.Fprintf(w, "%q %q %t ", cmp.Or(name, f.Name), options, f.Anonymous)
				writeShape(w, f.Type, seen)
			}
		}
	}
	fmt.Fprint(w, "}")
}

// withoutSealed replaces each encrypted value with null, which fits any type. The request of a plan or an agent is
// already encrypted when a worker sees it.
func withoutSealed(value json.RawMessage) json.RawMessage {
	if !protocol.HoldsSealed(value) {
		return value
	}
	var (
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	switch _, sealed := protocol.ParseSealed(value); {
	case sealed:
		return json.RawMessage("null")
	case json.Unmarshal(value, &members) == nil:
		for name, member := range members {
			members[name] = withoutSealed(member)
		}
		value, _ = json.Marshal(members) // they were decoded from JSON
	case json.Unmarshal(value, &items) == nil:
		for i, item := range items {
			items[i] = withoutSealed(item)
		}
		value, _ = json.Marshal(items)
	}
	return value
}

// decodeRequest decodes a request, and normally refuses unknown fields. The exception is an undo whose request is the
// original call's result. Another release may have added fields to that result, and refusing them would stall the undo
// after a rollback. If the result has unknown fields and also lacks a field of In, that field may have been renamed, so
// the request is refused.
func decodeRequest[In any](req tools.Request) (In, error) {
	in, err := decode[In](req.Body)
	if lost := lostfield.CheckNull(reflect.TypeFor[In](), req.Body); lost != nil {
		return in, fmt.Errorf("invalid request: %w", lost)
	}
	if err == nil || req.Signature != engine.ResultSignature {
		return in, err
	}
	var known In
	d := json.NewDecoder(bytes.NewReader(req.Body))
	d.UseNumber()
	if d.Decode(&known) != nil {
		return in, err
	}
	if kept, failed := json.Marshal(&known); failed != nil || !hasMembersOf(req.Body, kept) {
		return in, err
	}
	return known, nil
}

// hasMembersOf reports whether whole has every object member of part, at any depth.
func hasMembersOf(whole, part json.RawMessage) bool {
	var (
		members, wholeMembers map[string]json.RawMessage
		items, wholeItems     []json.RawMessage
	)
	if json.Unmarshal(part, &items) == nil && json.Unmarshal(whole, &wholeItems) == nil {
		return slices.EqualFunc(wholeItems, items, hasMembersOf)
	}
	_, _ = json.Unmarshal(part, &members), json.Unmarshal(whole, &wholeMembers) // a scalar has none
	for name, member := range members {
		if wholeMembers[name] == nil || !hasMembersOf(wholeMembers[name], member) {
			return false
		}
	}
	return true
}

// decode refuses unknown fields, so that a misspelled amount does not arrive as zero.
func decode[In any](body []byte) (in In, err error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	d.UseNumber()
	if err = jsontype.KeepStructFields(d.Decode(&in), reflect.TypeFor[In]()); err == nil {
		return in, nil
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = &protocol.FieldError{Field: wrong.Field, Err: errors.New("wrong type or out of range")}
	}
	return in, fmt.Errorf("invalid request: %w", err)
}
