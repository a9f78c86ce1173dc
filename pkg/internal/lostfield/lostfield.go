// Package lostfield finds the values that encoding/json would lose without an error: those that it does not write, and those
// that it reads as zero.
//
// It does not look inside a type that encodes or decodes itself, nor at a field that is tagged `json:"-"`.
package lostfield

import (
	"encoding"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// maxDepth ends the walk of a struct that embeds a pointer to itself.
const maxDepth = 32

// CheckValue returns an error if v has a field that is set, and that JSON cannot carry. The error names the field and its cure,
// and quotes no value.
func CheckValue(v reflect.Value) error { return checkValue(v, 0) }

func checkValue(v reflect.Value, depth int) error {
	if !v.IsValid() || depth > maxDepth || !mayLose(v.Type()) || v.CanAddr() && encodesItself(reflect.PointerTo(v.Type())) {
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return checkValue(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, item := range v.Seq2() {
			if err := checkValue(item, depth+1); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if isLost(v.Type(), f) && !value.IsZero() {
				return lostError(v.Type(), f)
			}
			if isEncoded(f) {
				if err := checkValue(value, depth+1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// CheckType returns an error if t has a field that JSON could not carry if it were set. It does not know what an interface will hold.
func CheckType(t reflect.Type) error { return checkType(t, map[reflect.Type]bool{}) }

func checkType(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] || encodesItself(reflect.PointerTo(t)) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkType(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if isLost(t, f) {
				return lostError(t, f)
			}
			if isEncoded(f) {
				if err := checkType(f.Type, seen); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// risky remembers the results of mayLose, because every step asks.
var risky sync.Map

// mayLose reports whether any value of t can have a lost field. Most types cannot, and their values are not walked.
func mayLose(t reflect.Type) bool {
	may, known := risky.Load(t)
	if !known {
		may = reachesLoss(t, map[reflect.Type]bool{})
		risky.Store(t, may)
	}
	return may == true
}

func reachesLoss(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || encodesItself(t) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return reachesLoss(t.Elem(), seen)
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return isLost(t, f) || isEncoded(f) && reachesLoss(f.Type, seen)
		})
	}
	return t.Kind() == reflect.Interface
}

func encodesItself(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[json.MarshalerTo]()) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextAppender]())
}

// isEncoded is also true for an embedded struct of an unexported type, whose fields JSON promotes.
func isEncoded(f reflect.StructField) bool {
	return f.Tag.Get("json") != "-" && (f.IsExported() || f.Anonymous && indirect(f.Type).Kind() == reflect.Struct)
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// isLost reports whether JSON cannot carry the data in field f of owner.
func isLost(owner reflect.Type, f reflect.StructField) bool {
	if isEncoded(f) {
		return isOneof(f)
	}
	return f.Tag.Get("json") != "-" && holdsData(owner, f)
}

// isOneof reports whether f is a protobuf oneof. encoding/json writes one, but cannot read it.
func isOneof(f reflect.StructField) bool { return f.Tag.Get("protobuf_oneof") != "" }

// holdsData reports whether an unexported field is more than a marker, a lock or bookkeeping. Reading a lock would also race with its users.
func holdsData(owner reflect.Type, f reflect.StructField) bool {
	const leasehold = "github.com/leasehold/leasehold"
	switch {
	case f.Name == "_", f.Type.Size() == 0, isBelow(indirect(f.Type).PkgPath(), "sync"), isBelow(f.PkgPath, "sync"):
		return false
	case isMessage(owner):
		return !slices.Contains([]string{"state", "sizeCache", "unknownFields", "extensionFields", "weakFields"}, f.Name)
	}
	// Leasehold's own types leave out of their JSON only what is not meant to be stored.
	return strings.HasSuffix(f.PkgPath, "_test") || !isBelow(f.PkgPath, leasehold+"/pkg") && !isBelow(f.PkgPath, leasehold+"/internal")
}

func isMessage(t reflect.Type) bool {
	_, ok := reflect.PointerTo(t).MethodByName("ProtoReflect")
	return ok
}

func isBelow(path, root string) bool { return path == root || strings.HasPrefix(path, root+"/") }

const unexportedCure = "Export it, tag it `json:\"-\"`, or copy the data to a type of your own"

func lostError(owner reflect.Type, f reflect.StructField) error {
	if isMessage(owner) {
		return fmt.Errorf("JSON cannot carry the field %s of the protobuf message %s. Wrap the message in a type whose MarshalJSON and UnmarshalJSON use protojson",
			f.Name, owner)
	}
	return fmt.Errorf("JSON drops the unexported field %s of %s. %s", f.Name, owner, unexportedCure)
}
