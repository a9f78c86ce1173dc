package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Key is the context key of an [Opener].
type Key struct{}

// Opener starts the stream that passes the text of a model's reply from an executing step to its worker.
// The text is only displayed, and any of it may be dropped.
//
// write never blocks, and is nil if the text would not be shown. It ignores text after stop.
type Opener func(step protocol.StepID) (write func(piece string), stop func())

// Open calls the context's Opener. Without one, write is nil.
func Open(ctx context.Context, step protocol.StepID) (write func(piece string), stop func()) {
	if open, ok := ctx.Value(Key{}).(Opener); ok {
		return open(step)
	}
	return nil, func() {}
}
