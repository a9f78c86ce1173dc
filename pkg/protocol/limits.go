package protocol

import "fmt"

// Size limits, in bytes of JSON.
const (
	// MaxInputBytes limits a task's input in canonical form.
	MaxInputBytes = 16 << 20
	// MaxValueBytes limits what a workflow stores: a request, a step's result,
	// a checkpoint or the run's result.
	MaxValueBytes = 64 << 20
	// MaxSignalBytes limits the data of a signal.
	MaxSignalBytes = 1 << 20
)

// CheckSize returns an error that wraps ErrInvalid if size exceeds limit, which
// is a whole number of MiB. Both are in bytes.
func CheckSize(size, limit int) error {
	if size > limit {
		return fmt.Errorf("%w: %d bytes exceed the limit of %d MiB", ErrInvalid, size, limit>>20)
	}
	return nil
}

// MaxInputValues limits the number of keys and values in a task's input. A size limit
// is not enough: a value can take only two bytes as text, but far more memory once parsed.
const MaxInputValues = 2_000_000

// CheckValueCount returns an error that wraps ErrInvalid if raw has more than
// MaxInputValues keys and values. It leaves syntax errors to the caller.
func CheckValueCount(raw []byte) error {
	if len(raw) < 2*MaxInputValues {
		return nil
	}
	dec, count := newLenientDecoder(raw), 0
	for token, err := dec.ReadToken(); err == nil; token, err = dec.ReadToken() {
		if kind := token.Kind(); kind != '}' && kind != ']' {
			count++
		}
		if count > MaxInputValues {
			return &FieldError{Err: fmt.Errorf("exceeds the limit of %d keys and values", MaxInputValues)}
		}
	}
	return nil
}
