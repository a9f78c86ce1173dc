package dbquery

import (
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// MaxCounted is where a count stops.
	MaxCounted = 10_000
	// ScanLimit is how many rows one filtered page reads at most.
	ScanLimit = 5000
)

// byKey turns off JIT and sequential scans for c. The planner overestimates queries that follow keys through recursion or lateral joins.
func byKey(c dbcall.Call) dbcall.Call {
	c.Keyed = true
	return c
}

// inOrder is byKey for a query that reads the start of one or more indexes.
func inOrder(c dbcall.Call) dbcall.Call {
	c.Ordered = true
	return byKey(c)
}

// LabelFilter returns a label filter as a jsonb parameter, which is NULL if it is empty.
func LabelFilter(filter string) (*string, error) {
	labels, err := protocol.ParseLabels(filter)
	if err != nil {
		return nil, fmt.Errorf("label filter: %w", err)
	}
	if len(labels) == 0 {
		return nil, nil
	}
	text, err := json.Marshal(labels)
	return new(string(text)), err
}

// Decode reverses the encoding of values that jsonb cannot hold, in place.
func Decode(values ...*json.RawMessage) {
	for _, v := range values {
		if len(*v) == 0 {
			continue
		}
		// A value that was edited by hand may not decode. It is shown as stored.
		if plain, err := protocol.FromStorable(*v); err == nil {
			*v = plain
		}
	}
}

// one returns the first element of list, or an error that wraps ErrNotFound if it is empty.
func one[T any](what string, list []T, err error) (T, error) {
	var zero T
	if err != nil {
		return zero, err
	}
	if len(list) == 0 {
		return zero, fmt.Errorf("%s: %w", what, protocol.ErrNotFound)
	}
	return list[0], nil
}

func mapSlice[T, U any](in []T, f func(T) U) []U {
	out := make([]U, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}
