package functool_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

type order struct {
	Cents int64 `json:"cents"`
}

func adapter[In, Out any](t *testing.T, fn functool.Func[In, Out]) tools.Adapter {
	t.Helper()
	a, _, err := functool.NewWithQuery("t", functool.Options{Timeout: time.Millisecond}, fn, fn).New("t", nil, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestOutcomesOfCallsAndQueries(t *testing.T) {
	t.Parallel()
	const unknown, rejected = tools.Unknown, tools.Rejected
	declined, reset := functool.Reject("declined"), errors.New("reset")
	down := functool.NotExecuted("down", time.Minute)
	for name, c := range map[string]struct {
		body        string
		resends     int
		out         float64
		err         error
		call, query tools.Kind
		text        string
	}{
		"success":           {out: 7, call: tools.Succeeded, query: tools.Succeeded, text: "7"},
		"ordinary error":    {err: reset, call: unknown, query: unknown, text: "reset"},
		"long error":        {err: errors.New(strings.Repeat("x", 5000)), call: unknown, query: unknown, text: "5000 bytes"},
		"wrapped rejection": {err: fmt.Errorf("card: %w", declined), call: rejected, query: rejected, text: "card: declined"},
		"joined rejection":  {err: errors.Join(reset, declined), call: unknown, query: unknown},
		"not executed":      {err: fmt.Errorf("dial: %w", down), call: tools.NotExecuted, query: unknown, text: "dial: down"},
		"joined refusal":    {err: errors.Join(reset, down), call: unknown, query: unknown},
		"busy":              {err: functool.Busy("locked", time.Minute), call: tools.NotExecuted, query: unknown, text: `"status":423`},
		"in progress":       {err: fmt.Errorf("boot: %w", functool.InProgress("7", 0)), call: tools.InProgress, query: tools.InProgress},
		"joined progress":   {err: errors.Join(reset, functool.InProgress("7", 0)), call: unknown, query: unknown},
		"absent":            {err: functool.ErrAbsent, call: unknown, query: tools.Absent},
		"joined absence":    {err: errors.Join(reset, functool.ErrAbsent), call: unknown, query: unknown},
		"invalid output":    {out: math.NaN(), call: unknown, query: unknown, text: "cannot be encoded"},
		"misspelled field":  {body: `{"cent":1}`, call: rejected, query: unknown, text: "unknown field"},
		"wrong type":        {body: `{"cents":1.5}`, call: rejected, query: unknown, text: "cents: wrong type"},
		"invalid resend":    {body: `{"cent":1}`, resends: 1, call: unknown, query: unknown},
	} {
		a := adapter(t, func(context.Context, order) (float64, error) { return c.out, c.err })
		req := tools.Request{Body: []byte(cmp.Or(c.body, "{}")), Attempt: 1 + c.resends}
		call, query := a.Call(t.Context(), req), a.(tools.Querier).Query(t.Context(), req)
		if (call.RetryAfter == time.Minute) != (c.call == tools.NotExecuted) {
			t.Errorf("%s: the delay is %s", name, call.RetryAfter)
		}
		if call.Kind != c.call || query.Kind != c.query || !strings.Contains(string(call.Result)+string(call.Answer), c.text) {
			t.Errorf("%s: call %s (%s %s), query %s", name, call.Kind, call.Result, call.Answer, query.Kind)
		}
	}
}

func TestFunctionGetsExactInputKeyAndDeadline(t *testing.T) {
	t.Parallel()
	a := adapter(t, func(ctx context.Context, in any) ([]any, error) {
		_, bounded := ctx.Deadline()
		return []any{in, functool.IdempotencyKey(ctx), bounded}, nil
	})
	ctx, cancel := context.WithCancel(t.Context())
	req := tools.Request{OperationID: "op", Body: []byte("9007199254740993")}
	if got := a.Call(ctx, req); string(got.Result) != `[9007199254740993,"op",true]` {
		t.Errorf("result = %s", got.Result)
	}
	cancel()
	if got := a.Call(ctx, req); got.Kind != tools.NotSent {
		t.Errorf("after cancellation: %s", got.Kind)
	}
}

func TestOnlyTheOptionLimitsAPauseToTheTenant(t *testing.T) {
	t.Parallel()
	tenant := func(ctx context.Context, _ int) (string, error) { return functool.Tenant(ctx), nil }
	req := tools.Request{OperationID: "acme/run/step/1", Body: []byte("1")}
	for _, declared := range []bool{false, true} {
		a, _, err := functool.NewWithQuery("t", functool.Options{PauseByTenant: declared}, tenant, tenant).New("t", nil, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		if got := a.Call(t.Context(), req); string(got.Result) != `"acme"` || got.PauseByTenant != declared {
			t.Errorf("with PauseByTenant %t: %+v", declared, got)
		}
		if got := a.(tools.Querier).Query(t.Context(), req); string(got.Result) != `"acme"` {
			t.Errorf("query: %+v", got)
		}
	}
}

func TestJobWithoutAQueryIsUnknown(t *testing.T) {
	t.Parallel()
	a, _, err := functool.New("t", functool.Options{}, func(context.Context, order) (int, error) {
		return 0, functool.InProgress("7", 0)
	}).New("t", nil, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	if got := a.Call(t.Context(), tools.Request{Body: []byte("{}")}); got.Kind != tools.Unknown || got.RemoteID != "7" {
		t.Errorf("outcome: %+v", got)
	}
}
