package workflow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// sealing is a fake data policy with its keys. Like real encryption, it gives one commitment for
// each value, location and key, and a different ciphertext each time.
type sealing struct {
	fields []string
	key    uint32
	boxes  int
}

func (s *sealing) seal(
	_, document, _ string, request json.RawMessage, as *protocol.Sealing, _ bool,
) (json.RawMessage, *protocol.Sealing, error) {
	how := protocol.Sealing{Fields: s.fields, Key: s.key}
	if as != nil {
		how = *as
	}
	for _, field := range how.Fields {
		var err error
		request, err = protocol.Replace(request, field, func(value json.RawMessage) (json.RawMessage, error) {
			s.boxes++
			mac := protocol.Digest(slices.Concat([]byte(document), value, fmt.Append(nil, how.Key)))
			sealed, err := protocol.NewSealed(fmt.Sprintf("box%d", s.boxes), document+"#"+field, fmt.Sprintf("%d.%s", how.Key, mac))
			return sealed.Encode(), err
		})
		if err != nil {
			return nil, nil, err
		}
	}
	if len(how.Fields) == 0 {
		return request, nil, nil
	}
	return request, &how, nil
}

func TestRegisteredCallKeepsDigestAfterPolicyOrKeyChange(t *testing.T) {
	t.Parallel()
	wf := func(ctx context.Context, r *workflow.Run) (any, error) {
		out, err := r.CallAll(ctx, workflow.Call{
			Step: "charge", Tool: "pay", Request: map[string]any{"card": "4000", "amount": 1},
			Compensate: &workflow.Compensation{Tool: "refund", Request: map[string]any{"card": "4000", "amount": 1}},
		})
		if err != nil {
			return nil, err
		}
		return "done", out[0].Err
	}
	with := func(l *ledger, s *sealing) workflow.Outcome {
		state := l.state(`null`)
		if s != nil {
			state.Seal = s.seal
		}
		return workflow.Execute(t.Context(), untyped(wf), state, l)
	}
	for name, c := range map[string]struct {
		first, later *sealing
	}{
		"sealed again":       {&sealing{fields: []string{"/card"}, key: 7}, &sealing{fields: []string{"/card"}, key: 7, boxes: 100}},
		"another key":        {&sealing{fields: []string{"/card"}, key: 7}, &sealing{fields: []string{"/card"}, key: 8, boxes: 100}},
		"another field":      {&sealing{fields: []string{"/card"}, key: 7}, &sealing{fields: []string{"/amount"}, key: 7, boxes: 100}},
		"a policy came":      {nil, &sealing{fields: []string{"/card"}, key: 7}},
		"the policy is gone": {&sealing{fields: []string{"/card"}, key: 7}, &sealing{key: 7, boxes: 100}},
	} {
		l := newLedger()
		succeeded(t, with(l, c.first), `"done"`)
		if sealed := protocol.HoldsSealed(l.records[0].Intents[0].Body); sealed != (c.first != nil) {
			t.Errorf("%s: registered as %s", name, l.records[0].Intents[0].Body)
		}
		if c.first != nil && strings.Contains(string(l.records[0].Payload), `"4000"`) {
			t.Errorf("%s: the journal has the card: %s", name, l.records[0].Payload)
		}
		if out := with(l, c.later); out.Kind != workflow.Succeeded || len(l.records) != 1 {
			t.Errorf("%s: executed again: %v with %d records", name, out.Err, len(l.records))
		}
		if out := with(l.inherit(), c.later); out.Kind != workflow.Succeeded {
			t.Errorf("%s: resumed: %v", name, out.Err)
		}
	}
	l := newLedger()
	succeeded(t, with(l, &sealing{fields: []string{"/card"}, key: 7}), `"done"`)
	if out := with(l, nil); out.Kind != workflow.Retry || errors.Is(out.Err, protocol.ErrIntentMismatch) {
		t.Errorf("a worker without keys took it for another intent, or said more: %v", out.Err)
	}
}
