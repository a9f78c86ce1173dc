package workflow

import (
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
)

// ContinueAsNew returns an error for the workflow to return. The run then succeeds, and its task gets
// a new run with this input and an empty journal. Running children, and buffered signals that were
// addressed to the task, move to the new run.
func ContinueAsNew[In any](input In) error {
	body, _, err := encodeInput(input)
	if err != nil {
		return stepctx.Limit("the input of its next run is too large", fmt.Errorf("continue as new: %w", err))
	}
	if err := checkStorable("the input of another run", input); err != nil {
		return fmt.Errorf("continue as new: %w", err)
	}
	return &continuation{body}
}

type continuation struct{ input json.RawMessage }

func (*continuation) Error() string { return "continue as new" }
