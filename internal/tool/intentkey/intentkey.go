// Package intentkey reads a tool's intent_key: one JSON Pointer, or several as in "/charge, /amount". The SQL function
// value_at_pointer splits the list in the same way.
package intentkey

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Separator stands between two pointers.
const Separator = ", "

// Fields returns the pointers of a key. An empty key gives the pointer to the whole request.
func Fields(key string) []string {
	fields := strings.Split(key, Separator+"/")
	for i := 1; i < len(fields); i++ {
		fields[i] = "/" + fields[i]
	}
	return fields
}

// Overlaps reports whether a field is a part of the intent, or contains one.
func Overlaps(key, field string) bool {
	return slices.ContainsFunc(Fields(key), func(pointer string) bool { return protocol.PointersOverlap(field, pointer) })
}

// Value returns a text that is equal for requests with the same intent. lacking is the first field that is missing,
// null or an empty string, if any.
func Value(key string, request json.RawMessage) (value, lacking string) {
	var values []string
	for _, field := range Fields(key) {
		v, err := protocol.Lookup(request, field)
		if lacking == "" && (err != nil || string(v) == "null" || string(v) == `""`) {
			lacking = field
		}
		values = append(values, strings.Trim(string(v), `"`))
	}
	return strings.Join(values, "\n"), lacking
}
