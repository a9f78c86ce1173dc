package lostfield

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/internal/jsontype"
)

// DataError says that decoding would read a lost value as zero.
type DataError struct {
	// Field is the path of the type's field, with "*" for an item or a map key. It is empty for the whole value.
	Field string
	// Problem may quote the name of a member, and quotes no value.
	Problem string
}

func (e *DataError) Error() string { return strings.TrimPrefix(e.Field+": "+e.Problem, ": ") }

// CheckNull returns a [*DataError] if data is null or empty, unless t is nullable, or is a struct whose fields may all be missing.
func CheckNull(t reflect.Type, data json.RawMessage) error {
	if !isNull(data) || t.Kind() == reflect.Slice || t.Kind() == reflect.Map || mayBeMissing(t) {
		return nil // Go writes a nil slice or map as null
	}
	return &DataError{Problem: "a value is required. If it is optional, make its type a pointer"}
}

// CheckMembers returns a [*DataError] if an object in data has an unknown member that was probably meant for a field of t. That is
// so if the member is a field in another spelling, or if a field that may not be missing is. Other unknown members pass, because
// webhooks and newer releases add them. So do missing fields, which Go programs expect to be zero.
//
// data must decode into t.
func CheckMembers(t reflect.Type, data json.RawMessage) error { return checkMembers(t, data, "") }

func checkMembers(t reflect.Type, data json.RawMessage, path string) error {
	var (
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	t = indirect(t)
	switch {
	case jsontype.DecodesItself(t):
	case t.Kind() == reflect.Struct && json.Unmarshal(data, &members) == nil:
		return checkObject(t, members, path)
	case t.Kind() == reflect.Map && json.Unmarshal(data, &members) == nil:
		for _, key := range slices.Sorted(maps.Keys(members)) {
			items = append(items, members[key])
		}
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		_ = json.Unmarshal(data, &items) // bytes are a string
	}
	for _, item := range items {
		if err := checkMembers(t.Elem(), item, path+"*."); err != nil {
			return err
		}
	}
	return nil
}

func checkObject(t reflect.Type, members map[string]json.RawMessage, path string) error {
	o := objectOf(t)
	given := map[string]json.RawMessage{}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		f, known := o.find(name)
		if !known {
			unknown = append(unknown, name)
			continue
		}
		given[f.name] = members[name]
		if err := checkMembers(f.t, members[name], path+f.name+"."); err != nil {
			return err
		}
	}
	for _, name := range unknown {
		// A sender may write both spellings while a field is being renamed.
		if i := slices.IndexFunc(o.fields, func(f field) bool { return fold(f.name) == fold(name) }); i >= 0 {
			if f := o.fields[i]; !bytes.Equal(given[f.name], members[name]) {
				return &DataError{path + f.name, fmt.Sprintf("it is misspelled as %q", name)}
			}
		} else if i := slices.IndexFunc(o.unexported, func(hidden string) bool { return fold(hidden) == fold(name) }); i >= 0 {
			return &DataError{path + o.unexported[i], "JSON cannot set an unexported field. " + unexportedCure}
		}
	}
	if len(unknown) == 0 || o.keepsUnknown {
		return nil
	}
	for _, f := range o.fields {
		if given[f.name] == nil && !f.mayBeMissing() {
			return &DataError{path + f.name, "it is missing, beside " + describeUnknown(unknown[0]) + ". If it is optional, tag it omitzero or make it a pointer"}
		}
	}
	return nil
}

// object is what encoding/json reads into a struct.
type object struct {
	// fields has the struct's own fields before those of its embedded structs, which they hide.
	fields     []field
	unexported []string
	// keepsUnknown is set if an embedded map takes the unknown members.
	keepsUnknown bool
}

type field struct {
	name string
	t    reflect.Type
	// omitted is set if the field is left out when it is empty, or when the pointer to its embedded struct is nil.
	omitted  bool
	sameCase bool
}

func objectOf(t reflect.Type) (o object) {
	structs := []field{{t: t}}
	for i := 0; i < len(structs); i++ {
		owner := structs[i]
		for f := range owner.t.Fields() {
			tag := strings.Split(f.Tag.Get("json"), ",")
			name, inner := cmp.Or(tag[0], f.Name), indirect(f.Type)
			switch {
			case !isEncoded(f):
				if isLost(owner.t, f) {
					o.unexported = append(o.unexported, name)
				}
			case jsontype.IsEmbedded(f) && inner.Kind() == reflect.Struct:
				if !slices.ContainsFunc(structs, func(s field) bool { return s.t == inner }) {
					structs = append(structs, field{t: inner, omitted: owner.omitted || f.Type != inner})
				}
			case slices.Contains(tag[1:], "embed"):
				o.keepsUnknown = true
			case !slices.ContainsFunc(o.fields, func(outer field) bool { return outer.name == name }):
				omitted := owner.omitted || slices.Contains(tag[1:], "omitempty") || slices.Contains(tag[1:], "omitzero")
				o.fields = append(o.fields, field{name, f.Type, omitted, slices.Contains(tag[1:], "case:strict")})
			}
		}
	}
	return o
}

// find returns the field that a member is read into. Like encoding/json, it prefers the same case.
func (o object) find(member string) (field, bool) {
	i := slices.IndexFunc(o.fields, func(f field) bool { return f.name == member })
	if i < 0 {
		i = slices.IndexFunc(o.fields, func(f field) bool { return !f.sameCase && strings.EqualFold(f.name, member) })
	}
	if i < 0 {
		return field{}, false
	}
	return o.fields[i], true
}

func (f field) mayBeMissing() bool { return f.omitted || mayBeMissing(f.t) }

// mayBeMissing reports whether the zero value of t says that there was no value.
func mayBeMissing(t reflect.Type) bool {
	switch {
	case t.Kind() == reflect.Pointer, t.Kind() == reflect.Interface:
		return true
	case jsontype.DecodesItself(t):
		zero, err := json.Marshal(reflect.New(t).Interface())
		return err == nil && isNull(zero)
	}
	return t.Kind() == reflect.Struct && !slices.ContainsFunc(objectOf(t).fields, func(f field) bool { return !f.mayBeMissing() })
}

func isNull(data json.RawMessage) bool {
	data = bytes.TrimSpace(data)
	return len(data) == 0 || string(data) == "null"
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

// fold returns a name without its case and the separators between its words. It keeps a leading one, because "_id" and "id" are
// often two members.
func fold(name string) string {
	first := min(len(name), 1)
	return strings.ToLower(name[:first] + separators.Replace(name[first:]))
}

// memberName matches a key that looks like the name of a field. Another key may be user data, such as an address.
var memberName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_-]{0,63}$`)

func describeUnknown(member string) string {
	if memberName.MatchString(member) {
		return fmt.Sprintf("the unknown member %q", member)
	}
	return "an unknown member"
}
