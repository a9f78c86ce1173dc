package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Fit is a worker's verdict on a request, beside the error of one that fits no input schema.
type Fit struct {
	// Signature is the digest that the caller knew, or else that of the entry which the request fits.
	Signature string
	// Waits is set if the request does not fit, but its call must not fail for that.
	Waits bool
	// OtherSignature is set if it does not fit, and the entries were printed from another signature than the caller's.
	OtherSignature bool
}

type undoSignatureKey struct{ step protocol.StepID }

// WithUndoSignature returns the context for the call of an undo, whose request was written for that signature.
func WithUndoSignature(ctx context.Context, step protocol.StepID, signature string) context.Context {
	return context.WithValue(ctx, undoSignatureKey{step}, signature)
}

// UndoSignature returns the signature that was recorded with a step's undo, or "".
func UndoSignature(ctx context.Context, step protocol.StepID) string {
	signature, _ := ctx.Value(undoSignatureKey{step}).(string)
	return signature
}
