package workflow

import (
	"encoding/json"
	"encoding/json/jsontext"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/text/redact"
)

// The fields of an error are copied by reflection, because workflow code may branch on unexported fields and on wrapped
// errors. encoding/json would drop the former, and could not restore the latter.

// Limits on what is recorded of one error.
const (
	maxFieldValues = 1000
	maxFieldDepth  = 8
)

type fieldEncoder struct {
	values, depth int
	// masks is set if the error's message is masked. Its fields then are too, because they have the same values, and a replay
	// can rebuild the message from them. The fields of other errors are data that the workflow may need.
	masks bool
}

func encodeFields(err error) json.RawMessage { return new(fieldEncoder).fieldsOf(err) }

func (e *fieldEncoder) fieldsOf(err error) json.RawMessage {
	if name := typeName(reflect.TypeOf(err)); strings.HasPrefix(name, "*errors.") || strings.HasPrefix(name, "*fmt.") {
		return nil // message and causes are all they have
	}
	message := err.Error()
	e.masks = e.masks || redact.Error(message) != message
	return e.encode(reflect.ValueOf(err), true)
}

// masked returns v, or a copy without the values that [redact.Error] removes from a message.
func (e *fieldEncoder) masked(v reflect.Value) reflect.Value {
	switch v.Type() {
	case reflect.TypeFor[url.URL](): // an SDK's error can hold its whole request
		u, _ := reflect.TypeAssert[url.URL](v)
		u.RawQuery = redact.Query(u.RawQuery)
		return reflect.ValueOf(u)
	case reflect.TypeFor[json.UnmarshalTypeError]():
		if wrong, _ := reflect.TypeAssert[json.UnmarshalTypeError](v); wrong.Field != "" {
			wrong.Value, _, _ = strings.Cut(wrong.Value, " ")
			wrong.Field = redact.Mark
			return reflect.ValueOf(wrong)
		}
	case reflect.TypeFor[jsontext.Pointer]():
		if e.masks {
			return reflect.ValueOf(jsontext.Pointer(redact.Mark))
		}
	}
	if e.masks && v.Kind() == reflect.String {
		return reflect.ValueOf(redact.Error(v.String())).Convert(v.Type())
	}
	return v
}

// encode returns v as JSON, or nil if v is not recorded. It follows pointers and maps only in exported fields. Unexported ones
// may lead to a library's internal state, which may be secret or in concurrent use.
func (e *fieldEncoder) encode(v reflect.Value, exported bool) json.RawMessage {
	e.values++
	e.depth++
	defer func() { e.depth-- }()
	switch typeName(v.Type()) {
	case "net/http.Header", "net/url.Userinfo", "crypto/tls.ConnectionState":
		return nil // credentials and certificates
	}
	if e.values > maxFieldValues || e.depth > maxFieldDepth {
		return nil
	}
	v = e.masked(v)
	switch kind := v.Kind(); {
	case isLeaf(v.Type()):
		return marshalOrNil(v.Convert(plainType(v.Type())).Interface())
	case kind == reflect.Struct:
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		fields := map[string]json.RawMessage{}
		for i := range v.NumField() {
			if f := v.Type().Field(i); !v.Field(i).IsZero() {
				fields[f.Name] = e.encode(openField(addressable, i), f.IsExported() || f.Anonymous)
			}
		}
		return marshalOrNil(fields)
	case kind == reflect.Slice:
		items := make([]json.RawMessage, min(v.Len(), maxFieldValues))
		for i := range items {
			items[i] = e.encode(v.Index(i), exported)
		}
		return marshalOrNil(items)
	case v.IsZero():
	case v.Type() == reflect.TypeFor[error]():
		err, _ := reflect.TypeAssert[error](v)
		return marshalOrNil(recordError(err, e.depth, e.fieldsOf))
	case !exported:
	case kind == reflect.Pointer, kind == reflect.Interface && v.NumMethod() == 0:
		return e.encode(v.Elem(), true)
	case kind == reflect.Map && v.Type().Key().Kind() == reflect.String:
		entries := map[string]json.RawMessage{}
		for key, value := range v.Seq2() {
			entries[key.String()] = e.encode(value, true)
		}
		return marshalOrNil(entries)
	}
	return nil
}

// decodeFields sets v from what encode returned. What does not fit v's type stays zero.
func decodeFields(raw json.RawMessage, v reflect.Value, known []error) {
	var (
		object map[string]json.RawMessage
		items  []json.RawMessage
		cause  errorRecord
	)
	switch kind := v.Kind(); {
	case null(raw):
	case v.Type() == reflect.TypeFor[error]() && json.Unmarshal(raw, &cause) == nil:
		v.Set(reflect.ValueOf(cause.replay(known)))
	case isLeaf(v.Type()) || kind == reflect.Interface:
		if plain := reflect.New(plainType(v.Type())); json.Unmarshal(raw, plain.Interface()) == nil {
			v.Set(plain.Elem().Convert(v.Type()))
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		decodeFields(raw, v.Elem(), known)
	case kind == reflect.Struct && json.Unmarshal(raw, &object) == nil:
		for i := range v.NumField() {
			decodeFields(object[v.Type().Field(i).Name], openField(v, i), known)
		}
	case kind == reflect.Slice && json.Unmarshal(raw, &items) == nil:
		v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
		for i, item := range items {
			decodeFields(item, v.Index(i), known)
		}
	case kind == reflect.Map && v.Type().Key().Kind() == reflect.String && json.Unmarshal(raw, &object) == nil:
		v.Set(reflect.MakeMap(v.Type()))
		for key, entry := range object {
			value := reflect.New(v.Type().Elem()).Elem()
			decodeFields(entry, value, known)
			v.SetMapIndex(reflect.ValueOf(key).Convert(v.Type().Key()), value)
		}
	}
}

// isLeaf reports whether encoding/json copies a value of type t as a whole.
func isLeaf(t reflect.Type) bool {
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String || t.Kind() == reflect.Array ||
		t == reflect.TypeFor[time.Time]() || plainType(t) == reflect.TypeFor[[]byte]()
}

// plainType is t without its methods: a MarshalJSON may have no matching UnmarshalJSON.
func plainType(t reflect.Type) reflect.Type {
	switch zero := reflect.Zero(t); {
	case zero.CanInt():
		return reflect.TypeFor[int64]()
	case zero.CanUint():
		return reflect.TypeFor[uint64]()
	case t.Kind() == reflect.String:
		return reflect.TypeFor[string]()
	case t.Kind() == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return reflect.TypeFor[[]byte]()
	}
	return t
}

// openField returns a field of an addressable struct for reading and writing, exported or not.
func openField(v reflect.Value, i int) reflect.Value {
	return reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()).Elem()
}

func marshalOrNil[T any](value T) json.RawMessage {
	raw, _ := json.Marshal(value) // nil for NaN and the like
	return raw
}
