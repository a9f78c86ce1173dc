package protocol

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxLabels     = 32
	maxLabelValue = 200
)

var labelKey = regexp.MustCompile(`^[A-Za-z0-9._:/-]{1,63}$`)

// Labels are keys and values by which tasks and their runs can be found. They are set when
// a task is created, and are neither encrypted nor masked.
type Labels map[string]string

// ParseLabels reads labels in the form "key=value,key=value". It returns nil for blank text.
// The error matches [ErrInvalid].
func ParseLabels(text string) (Labels, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil //nolint:nilnil // a nil map is an empty set
	}
	labels := Labels{}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, labelError("must be key=value, not %.40q", pair)
		}
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if earlier, ok := labels[key]; ok && earlier != value {
			return nil, labelError("key %.70q has two values", key)
		}
		labels[key] = value
	}
	return labels, labels.Validate()
}

// Validate checks that there are at most 32 labels, that each key has 1 to 63 characters from
// "A-Za-z0-9._:/-", and that each value is 1 to 200 bytes of printable text without commas or
// surrounding spaces. The error matches [ErrInvalid].
func (l Labels) Validate() error {
	if len(l) > maxLabels {
		return labelError("has %d entries; the limit is %d", len(l), maxLabels)
	}
	for key, value := range l {
		switch {
		case !labelKey.MatchString(key):
			return labelError("key %.70q must have 1 to 63 characters from A-Z, a-z, 0-9 and ._:/-", key)
		case value == "" || len(value) > maxLabelValue:
			return labelError("value of %q must have 1 to %d bytes", key, maxLabelValue)
		case !utf8.ValidString(value), value != strings.TrimSpace(value),
			strings.ContainsFunc(value, func(c rune) bool { return c == ',' || !unicode.IsPrint(c) }):
			return labelError("value of %q must be printable, without commas or surrounding spaces", key)
		}
	}
	return nil
}

// String returns the form that [ParseLabels] reads, sorted by key.
func (l Labels) String() string {
	pairs := slices.Sorted(maps.Keys(l))
	for i, key := range pairs {
		pairs[i] = key + "=" + l[key]
	}
	return strings.Join(pairs, ",")
}

func labelError(format string, args ...any) error {
	return &FieldError{Err: fmt.Errorf(format, args...)}
}
