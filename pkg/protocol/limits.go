package protocol

import "fmt"

// Size limits, in bytes of JSON.
const (
	// MaxInputBytes limits a task's input in canonical form.
	MaxInputBytes = 16 << 20
	// MaxValueBytes limits what a workflow stores: a request, a step's result,
	// a checkpoint or the run's result.
	MaxValueBytes = 64 << 20
)

// CheckSize returns an error that wraps ErrInvalid if size exceeds limit, which
// is a whole number of MiB. Both are in bytes.
func CheckSize(size, limit int) error {
	if size > limit {
		return fmt.Errorf("%w: %d bytes exceed the limit of %d MiB", ErrInvalid, size, limit>>20)
	}
	return nil
}
