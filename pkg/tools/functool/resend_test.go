package functool_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// plainTool uses net/http, which resends a request with a key if a reused connection breaks.
func plainTool(t testing.TB, url string) functool.Func[json.RawMessage, int] {
	t.Helper()
	client := &http.Client{Transport: new(http.Transport)}
	t.Cleanup(client.CloseIdleConnections)
	return func(ctx context.Context, in json.RawMessage) (int, error) {
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(string(in)))
		req.Header.Set("Idempotency-Key", functool.IdempotencyKey(ctx))
		resp, err := client.Do(req)
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		if resp.StatusCode == http.StatusTooManyRequests {
			return 0, functool.NotExecuted("throttled", 0)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode, err
	}
}

func TestTransportsThrottledResendIsUnknown(t *testing.T) {
	t.Parallel()
	remote := toolstest.NewHTTP(t, toolstest.Stripe())
	s := newSender(t, plainTool(t, remote.URL))
	s.send(tools.Request{OperationID: "earlier", Body: []byte("1")})
	remote.Arm(toolstest.Order{Fault: toolstest.ThrottledResend, Struck: func() {}})
	if v := s.send(tools.Request{OperationID: "call", Body: []byte("1")}); v.Kind != tools.Unknown || remote.Effects("call") != 1 {
		t.Errorf("a call with %d effects is %s: %s", remote.Effects("call"), v.Kind, v.Evidence)
	}
}

func TestKitAllowsTheTransportsResendOnlyWithAKey(t *testing.T) {
	t.Parallel()
	for passes, options := range map[bool]functool.Options{true: {Class: tools.ClassIdempotencyKey, Retention: time.Hour}, false: {}} {
		matrix := toolstest.Try(t, toolstest.Suite{
			Optional: []toolstest.Fault{toolstest.ThrottledResend},
			Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
				t.Helper()
				remote := toolstest.NewHTTP(t, toolstest.Stripe())
				adapter, capabilities, _ := functool.New("tool", options, plainTool(t, remote.URL)).New("tool", nil, tools.Deps{})
				return remote, tools.Tool{Name: "tool", Adapter: adapter, Capabilities: capabilities, Slots: 1}
			},
		})
		if row := matrix[len(matrix)-1]; row.Passed() != passes {
			t.Errorf("class %q: %+v", options.Class, row)
		}
	}
}
