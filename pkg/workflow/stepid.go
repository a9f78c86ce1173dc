package workflow

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// StepID names a step. It is unique within a run. The id of a call or child has at most 128 characters from A-Z, a-z,
// 0-9 and "._:-". Use [SafeID] to build an id from arbitrary data.
type StepID = protocol.StepID

// SafeID returns text if that is a valid step id, and otherwise its hash. The result is the same in every release.
func SafeID(text string) StepID {
	if protocol.ValidateStepID(StepID(text)) == nil {
		return StepID(text)
	}
	sum := sha256.Sum256([]byte(text))
	return StepID(hex.EncodeToString(sum[:16]))
}

// use reserves a step id for this execution. An id that is used twice or cannot be stored ends the attempt at
// once. The attempt cannot succeed, and code that ignored the error would cause more effects, only to have them undone.
func (r *Run) use(id protocol.StepID) error {
	if _, repeated := r.used[id]; repeated {
		err := fmt.Errorf("step %q: %w", id, ErrStepRepeated)
		return r.abort(bug("a step id is used twice", err))
	}
	// PostgreSQL cannot store such an id, not even with the step's error.
	if !utf8.ValidString(string(id)) || strings.ContainsRune(string(id), 0) {
		return r.abort(bug(invalidStepID, fmt.Errorf("step %q: %w", id, protocol.ValidateStepID(id))))
	}
	r.used[id] = struct{}{}
	return nil
}
