package requests

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestReleasedRecordOfAnExceptionKeepsItsClass(t *testing.T) {
	t.Parallel()
	const released = `{"note":{"error":{"message":"KeyError: 'a'",` +
		`"type":"*github.com/leasehold/leasehold/internal/apphost.functionError","fields":{"Message":"'a'","Type":"KeyError"}}}}`
	handler := workflow.Define("handler", func(ctx context.Context, run *workflow.Run, _ int) (string, error) {
		_, err := workflow.Do(ctx, run, "load", func(context.Context) (int, error) { return 0, nil })
		return describe(err).Type, nil
	})
	state := workflow.State{Input: raw(`0`), Journal: []workflow.Entry{{Step: "load", Payload: json.RawMessage(released)}}}
	if out := workflow.Execute(t.Context(), handler, state, replay.Offline{}); string(out.Result) != `"KeyError"` {
		t.Errorf("the replay saw the class %s: %v", out.Result, out.Err)
	}
}
