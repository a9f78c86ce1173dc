package workflow

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"reflect"
	"slices"

	"github.com/leasehold/leasehold/internal/text/redact"
)

// errorRecord is an error in the journal, with what errors.Is and errors.As need on replay.
type errorRecord struct {
	Message string          `json:"message"`
	Type    string          `json:"type"`
	Fields  json.RawMessage `json:"fields,omitempty"`
	// Is has the messages of the standard errors that the error's own Is method accepts.
	Is        []string       `json:"is,omitempty"`
	Timeout   *bool          `json:"timeout,omitempty"`
	Temporary *bool          `json:"temporary,omitempty"`
	Causes    []*errorRecord `json:"causes,omitempty"`
}

// standardErrors replay as themselves, so that == works too.
func standardErrors() []error {
	return []error{
		context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, errors.ErrUnsupported,
		fs.ErrExist, fs.ErrNotExist, fs.ErrPermission,
	}
}

type matcher interface{ Is(error) bool }

// maxErrorDepth bounds the recorded chain of wrapped errors.
const maxErrorDepth = 20

// journalNamer is implemented by internal error types that a replay must recognize. The method returns a fixed name for the type,
// so that existing journals still match if the type moves to another package.
type journalNamer interface{ LeaseholdJournalName() string }

// typeName returns the name under which journals store an error's type.
func typeName(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return "*" + typeName(t.Elem())
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[journalNamer]()) {
		named, _ := reflect.TypeAssert[journalNamer](reflect.New(t))
		return named.LeaseholdJournalName()
	}
	return t.PkgPath() + "." + t.Name()
}

// recordError describes err and its causes. fields encodes the fields of each.
//
//nolint:errorlint // each link of the chain is inspected on its own
func recordError(err error, depth int, fields func(error) json.RawMessage) *errorRecord {
	if replayed, ok := err.(*replayedError); ok {
		return replayed.record
	}
	rec := &errorRecord{Message: "<nil>", Type: typeName(reflect.TypeOf(err))}
	if isNilPointer(err) {
		return rec
	}
	rec.Message, rec.Fields = redact.Error(err.Error()), fields(err)
	if e, ok := err.(matcher); ok {
		for _, standard := range standardErrors() {
			if e.Is(standard) {
				rec.Is = append(rec.Is, standard.Error())
			}
		}
	}
	if e, ok := err.(interface{ Timeout() bool }); ok {
		rec.Timeout = new(e.Timeout())
	}
	if e, ok := err.(interface{ Temporary() bool }); ok {
		rec.Temporary = new(e.Temporary())
	}
	for _, cause := range causesOf(err) {
		if depth < maxErrorDepth {
			rec.Causes = append(rec.Causes, recordError(cause, depth+1, fields))
		}
	}
	return rec
}

func isNilPointer(err error) bool {
	v := reflect.ValueOf(err)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// causesOf returns the errors that err wraps directly.
func causesOf(err error) []error {
	if isNilPointer(err) {
		return nil
	}
	causes := []error{errors.Unwrap(err)}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		causes = slices.Clone(joined.Unwrap())
	}
	return slices.DeleteFunc(causes, func(cause error) bool { return cause == nil })
}

// describes reports whether rec is the record of an error equal to err.
func (rec *errorRecord) describes(err error) bool {
	if typeName(reflect.TypeOf(err)) != rec.Type {
		return false
	}
	other := recordError(err, maxErrorDepth, encodeFields)
	// Both are empty for an error without fields.
	a, _ := normalize(rec.Fields)
	b, _ := normalize(other.Fields)
	// An older journal has the message without masks.
	return redact.Error(rec.Message) == other.Message && bytes.Equal(a, b)
}

// replay turns the record into an error. known is [Options.Errors].
func (rec *errorRecord) replay(known []error) error {
	for _, err := range append(standardErrors(), known...) {
		if rec.describes(err) {
			return err
		}
	}
	e := &replayedError{record: rec, known: known}
	for _, sample := range known {
		if v, ok := e.rebuild(reflect.TypeOf(sample)); ok {
			err, _ := reflect.TypeAssert[error](v)
			return err
		}
	}
	return e
}

// replayedError stands in for an error whose type is not known until errors.Is or errors.As
// supplies it.
type replayedError struct {
	record *errorRecord
	known  []error
}

func (e *replayedError) Error() string { return e.record.Message }

func (e *replayedError) Unwrap() []error {
	causes := make([]error, len(e.record.Causes))
	for i, cause := range e.record.Causes {
		causes[i] = cause.replay(e.known)
	}
	return causes
}

func (e *replayedError) Is(target error) bool {
	if e.record.describes(target) {
		return true
	}
	if slices.Contains(standardErrors(), target) {
		return slices.Contains(e.record.Is, target.Error())
	}
	if v, ok := e.rebuild(reflect.TypeOf(target)); ok {
		own, ok := reflect.TypeAssert[matcher](v)
		return ok && own.Is(target)
	}
	return false
}

func (e *replayedError) As(target any) bool {
	to := reflect.ValueOf(target).Elem()
	v, ok := e.rebuild(to.Type())
	if !ok {
		v = reflect.ValueOf(replayedNetError{e})
		_, timeout := to.Type().MethodByName("Timeout")
		_, temporary := to.Type().MethodByName("Temporary")
		ok = v.Type().AssignableTo(to.Type()) && (!timeout || e.record.Timeout != nil) && (!temporary || e.record.Temporary != nil)
	}
	if ok {
		to.Set(v)
	}
	return ok
}

// rebuild returns the error as a value of type t, if that was its type.
func (e *replayedError) rebuild(t reflect.Type) (reflect.Value, bool) {
	if e.record.Fields == nil || typeName(t) != e.record.Type {
		return reflect.Value{}, false
	}
	v := reflect.New(t).Elem()
	decodeFields(e.record.Fields, v, e.known)
	return v, true
}

// replayedNetError answers errors.As for net.Error and its subsets.
type replayedNetError struct{ *replayedError }

func (e replayedNetError) Timeout() bool   { return e.record.Timeout != nil && *e.record.Timeout }
func (e replayedNetError) Temporary() bool { return e.record.Temporary != nil && *e.record.Temporary }
