package workflow

import (
	"encoding/json"
	"fmt"
	"reflect"
)

// ContinueAsNew returns an error for the workflow to return. The run then succeeds, and its task gets
// a new run with this input and an empty journal. Running children, and buffered signals that were
// addressed to the task, move to the new run.
func ContinueAsNew[In any](input In) error {
	body, _, err := encodeInput(input)
	if err != nil {
		return Fail(fmt.Errorf("continue as new: %w", err))
	}
	return &continuation{body, reflect.ValueOf(input)}
}

type continuation struct {
	input json.RawMessage
	// value is what input was encoded from.
	value reflect.Value
}

func (*continuation) Error() string { return "continue as new" }
