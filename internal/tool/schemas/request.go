package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// CheckRequest validates a tool's request. An encrypted value is valid for any field. If draft is set, a masked value is too. The
// error wraps protocol.ErrInvalid. It quotes no value from the request, because a data rule may protect that value.
func CheckRequest(schema *Schema, request json.RawMessage, draft bool) error {
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(request))
	if err != nil {
		return fmt.Errorf("%w: is not JSON", protocol.ErrInvalid)
	}
	err = schema.Validate(doc)
	invalid, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	var unknown []string
	_, _ = protocol.ReplaceEach(request, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		_, sealed := protocol.ParseSealed(value)
		if _, err := protocol.Lookup(value, "/$masked"); sealed || draft && err == nil {
			unknown = append(unknown, pointer)
		}
		return nil, nil
	})
	list := violations(invalid, unknown)
	if len(list) == 0 {
		return nil
	}
	slices.Sort(list)
	return fmt.Errorf("%w: does not fit input_schema: %s", protocol.ErrInvalid, joinCauses(slices.Compact(list)))
}

// violations describes the causes of e that do not depend on the values at the unknown pointers.
func violations(e *jsonschema.ValidationError, unknown []string) []string {
	escape := strings.NewReplacer("~", "~0", "/", "~1")
	var path strings.Builder
	for _, name := range e.InstanceLocation {
		path.WriteString("/" + escape.Replace(name))
	}
	at := path.String()
	if slices.ContainsFunc(unknown, func(p string) bool { return strings.HasPrefix(at+"/", p+"/") }) {
		return nil
	}
	alternatives := false
	switch e.ErrorKind.(type) {
	case *kind.Required, *kind.DependentRequired, *kind.AdditionalProperties, *kind.Type, *kind.Enum, *kind.FalseSchema,
		*kind.MinItems, *kind.MaxItems, *kind.MinProperties, *kind.MaxProperties:
		return []string{e.Error()} // it names only members, counts and what the schema wants
	case *kind.AnyOf, *kind.OneOf, *kind.Contains:
		alternatives = true
	}
	var list []string
	for _, cause := range e.Causes {
		found := violations(cause, unknown)
		if alternatives && len(found) == 0 {
			return nil
		}
		list = append(list, found...)
	}
	if len(e.Causes) > 0 || slices.ContainsFunc(unknown, func(p string) bool { return protocol.PointersOverlap(at, p) }) {
		return list
	}
	return []string{strings.TrimSpace(fmt.Sprintf("at '%s': fails the rule %s", at, strings.Join(e.ErrorKind.KeywordPath(), "/")))}
}
