package sending

import (
	"context"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestDataPolicyKeepsPanicValueOutOfTheLog(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	tool := toolOf(adapter{call: func(context.Context, tools.Request) tools.Outcome { panic("Ann is overdrawn") }})
	tool.Guard = datapolicy.NewGuard(&datapolicy.Policy{}, nil)
	v := Call(t.Context(), jsonLog(&log), tool, tools.Request{OperationID: "acme/01900000-0000-7000-8000-000000000001/charge/1", Body: []byte(`{}`)}, distantDeadline())
	if strings.Contains(log.String(), "overdrawn") || !strings.Contains(v.Detail, "the adapter panicked") {
		t.Errorf("detail %q, log %s", v.Detail, log.String())
	}
}

func TestAdapterLearnsOfADataPolicy(t *testing.T) {
	t.Parallel()
	for _, guard := range []tools.Guard{nil, datapolicy.NewGuard(&datapolicy.Policy{}, nil)} {
		var marked bool
		tool := toolOf(adapter{call: func(ctx context.Context, _ tools.Request) tools.Outcome {
			marked = redact.HasPolicy(ctx)
			return tools.Outcome{Kind: tools.Succeeded}
		}})
		tool.Guard = guard
		Call(t.Context(), jsonLog(&strings.Builder{}), tool, tools.Request{OperationID: "acme/01900000-0000-7000-8000-000000000001/charge/1", Body: []byte(`{}`)}, distantDeadline())
		if marked != (guard != nil) {
			t.Errorf("guard %v, marked %t", guard, marked)
		}
	}
}
