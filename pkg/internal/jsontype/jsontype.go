// Package jsontype describes the Go types that users' JSON is decoded into.
//
// The descriptions are stored and later compared, for example when an operator has let a run continue past
// a mismatch. So they must not change with the version of Go, as those of reflect and encoding/json do.
package jsontype

import (
	"cmp"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"strings"
)

// json.RawMessage is an alias of jsontext.Value. A type argument is printed with its whole package path.
var rawMessage = strings.NewReplacer("encoding/json/jsontext.Value", "encoding/json.RawMessage", "jsontext.Value", "json.RawMessage")

// Name returns the name of a type.
func Name(t reflect.Type) string { return rawMessage.Replace(t.String()) }

// IsEmbedded reports whether the content of a field appears directly in the JSON object of its struct.
func IsEmbedded(f reflect.StructField) bool {
	tag := strings.Split(f.Tag.Get("json"), ",")
	return tag[0] == "" && (f.Anonymous || slices.Contains(tag[1:], "embed"))
}

// DecodesItself reports whether a method of t decides how its JSON is read.
func DecodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]()) ||
		p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// KeepStructFields returns err, the error of decoding into a t. If it is a *json.UnmarshalTypeError, its Field is first
// reduced to the names of struct fields. The map keys that encoding/json puts there are data, which may be sensitive.
func KeepStructFields(err error, t reflect.Type) error {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		names, _ := structFields(t, e.Field, nil)
		e.Field = strings.Join(names, ".")
		if err.Error() == e.Error() {
			return fieldError{err}
		}
	}
	return err
}

// fieldError is a decoding error that names only struct fields. Its wording differs from that of encoding/json, whose paths
// are masked in stored errors and logs.
type fieldError struct{ error }

func (e fieldError) Error() string { return strings.Replace(e.error.Error(), "unmarshal", "decode", 1) }
func (e fieldError) Unwrap() error { return e.error }

// structFields returns the struct fields on a dotted path below t, and whether t has that path.
// outer has the structs that embed t, among which t itself can be.
func structFields(t reflect.Type, path string, outer []reflect.Type) ([]string, bool) {
	if path == "" {
		return nil, true
	}
	switch t.Kind() {
	case reflect.Pointer:
		return structFields(t.Elem(), path, outer)
	case reflect.Slice, reflect.Array, reflect.Map:
		// A key may contain dots, so drop parts until the rest fits. An empty rest always does.
		for {
			_, path, _ = strings.Cut(path, ".")
			if names, ok := structFields(t.Elem(), path, nil); ok {
				return names, true
			}
		}
	case reflect.Struct:
		if !slices.Contains(outer, t) {
			return fieldsOfStruct(t, path, append(outer, t))
		}
	}
	return nil, false
}

func fieldsOfStruct(t reflect.Type, path string, outer []reflect.Type) ([]string, bool) {
	// A field hides those of the same name in embedded structs.
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		name = cmp.Or(name, f.Name)
		if rest, ok := cutName(path, name); ok && f.IsExported() && !IsEmbedded(f) {
			if names, ok := structFields(f.Type, rest, nil); ok {
				return append([]string{name}, names...), true
			}
		}
	}
	for f := range t.Fields() {
		if IsEmbedded(f) {
			if names, ok := structFields(f.Type, path, outer); ok {
				return append([]string{f.Name}, names...), true
			}
		}
	}
	return nil, false
}

// The parts of a path are escaped as in a JSON Pointer.
var escape = strings.NewReplacer("~", "~0", "/", "~1")

// cutName removes a field's name from the start of a path. Like encoding/json, it ignores case.
func cutName(path, name string) (rest string, found bool) {
	name, path = escape.Replace(name)+".", path+"."
	if len(path) < len(name) || !strings.EqualFold(path[:len(name)], name) {
		return "", false
	}
	return strings.TrimSuffix(path[len(name):], "."), true
}
