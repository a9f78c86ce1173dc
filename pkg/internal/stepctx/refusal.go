package stepctx

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

type refusalKey struct{ step protocol.StepID }

// Fill resolves the references in a step's request template by calling fill. It returns the context for the step's tool
// call, and the resolved request. If a reference names a value that a data policy has masked, [Refusal] returns an
// error for that context, so no new call is registered. Fill does not return that error itself, because a call that is
// already recorded must still replay.
func Fill(
	ctx context.Context, step protocol.StepID, template json.RawMessage, fill func(json.RawMessage) (json.RawMessage, error),
) (context.Context, json.RawMessage, error) {
	request, err := fill(template)
	if err != nil || !bytes.Contains(request, []byte(`"$masked"`)) {
		return ctx, request, err
	}
	refs, _ := protocol.References(template) // fill has read and resolved each
	for _, ref := range refs {
		alone, _ := json.Marshal(map[string]string{"$ref": ref})
		value, _ := fill(alone)
		if _, err := protocol.Lookup(value, "/$masked"); err == nil {
			refusal := fmt.Errorf("%w: request of step %q: a data policy has masked the value of %q", protocol.ErrInvalid, step, ref)
			return context.WithValue(ctx, refusalKey{step}, refusal), request, nil
		}
	}
	return ctx, request, nil
}

// Refusal returns why a step must register no new call, or nil.
func Refusal(ctx context.Context, step protocol.StepID) error {
	err, _ := ctx.Value(refusalKey{step}).(error)
	return err
}
