package schemas

import (
	"encoding/json"
	"slices"
	"strings"
)

// Repair returns a document that fits the schema, and from which encoding/json reads the same values as from value. It never
// invents a number or a choice. It returns value itself if that fits, or cannot be repaired.
//
// It removes a null that the schema does not allow. If lenient is set, it also removes a forbidden member that cannot be meant
// as a property, and makes a missing text or list empty in an object without a forbidden member.
func Repair(schema *Schema, value json.RawMessage, lenient bool) json.RawMessage {
	if schema == nil || Check(schema, value) == nil {
		return value
	}
	own := schema
	if schema.Ref != nil {
		own = schema.Ref
	}
	candidates := []json.RawMessage{repairObject(own, value, lenient), repairArray(own, value, lenient)}
	for _, alternative := range slices.Concat(own.AnyOf, own.OneOf) {
		// What is extra or missing for one alternative may be right for the intended one, so only nulls are removed.
		candidates = append(candidates, Repair(alternative, value, false))
	}
	if i := slices.IndexFunc(candidates, func(c json.RawMessage) bool { return c != nil && Check(schema, c) == nil }); i >= 0 {
		return candidates[i]
	}
	return value
}

// repairArray returns nil unless value is an array.
func repairArray(schema *Schema, value json.RawMessage, lenient bool) json.RawMessage {
	var items []json.RawMessage
	if json.Unmarshal(value, &items) != nil || items == nil {
		return nil
	}
	each, isOlderDraft := schema.Items.(*Schema)
	if !isOlderDraft {
		each = schema.Items2020
	}
	for i, item := range items {
		items[i] = Repair(each, item, lenient)
	}
	repaired, _ := json.Marshal(items) // it was decoded from JSON
	return repaired
}

// repairObject returns nil unless value is an object.
func repairObject(schema *Schema, value json.RawMessage, lenient bool) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) != nil || members == nil {
		return nil
	}
	var extras []string
	for name, member := range members {
		switch property := schema.Properties[name]; {
		case property == nil && schema.AdditionalProperties == false && len(schema.PatternProperties) == 0:
			if string(member) == "null" {
				delete(members, name)
			} else {
				extras = append(extras, name)
			}
		case property != nil && string(member) == "null" && Check(property, member) != nil:
			delete(members, name)
		default:
			members[name] = Repair(property, member, lenient)
		}
	}
	for _, name := range extras {
		if lenient && !mayMeanProperty(schema, name, members[name]) {
			delete(members, name)
		}
	}
	for _, name := range schema.Required {
		if members[name] == nil && extras == nil && lenient {
			fillBlank(members, name, schema.Properties[name])
		}
	}
	repaired, _ := json.Marshal(members) // it was decoded from JSON
	return repaired
}

// mayMeanProperty reports whether an extra member is a property of the schema in another spelling, such as "dry-run" for
// "dry_run", or is an object around one. Without that member, a call could do more than was meant.
func mayMeanProperty(schema *Schema, name string, value json.RawMessage) bool {
	letters := strings.NewReplacer("_", "", "-", "", " ", "").Replace
	for declared := range schema.Properties {
		if strings.EqualFold(letters(declared), letters(name)) {
			return true
		}
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal(value, &members) // other values have no members
	for inner, value := range members {
		if mayMeanProperty(schema, inner, value) {
			return true
		}
	}
	return false
}

func fillBlank(members map[string]json.RawMessage, name string, property *Schema) {
	for _, blank := range []json.RawMessage{[]byte(`""`), []byte(`[]`)} {
		if property != nil && property.Types != nil && property.Enum == nil && Check(property, blank) == nil {
			members[name] = blank
			return
		}
	}
}
