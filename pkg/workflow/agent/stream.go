package agent

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// streamText returns the [Request.OnText] of a step's model call, and a function to call when the model has returned.
// private means that the text may hold a value that a data policy protects. Nothing is streamed then, and onText is
// nil.
func streamText(ctx context.Context, step protocol.StepID, private bool) (onText func(string), stop func()) {
	if private {
		return nil, func() {}
	}
	return stepctx.OpenTextStream(ctx, step)
}
