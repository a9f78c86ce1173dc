package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// TextStreamKey is the context key of a [TextStreamOpener].
type TextStreamKey struct{}

// TextStreamOpener starts the stream that passes the text of a model's reply from an executing step to its worker.
// The text is only displayed, and any of it may be dropped.
//
// write never blocks, and is nil if the text would not be shown. It ignores text after stop.
type TextStreamOpener func(step protocol.StepID) (write func(piece string), stop func())

// OpenTextStream calls the context's TextStreamOpener. Without one, write is nil.
func OpenTextStream(ctx context.Context, step protocol.StepID) (write func(piece string), stop func()) {
	if open, ok := ctx.Value(TextStreamKey{}).(TextStreamOpener); ok {
		return open(step)
	}
	return nil, func() {}
}
