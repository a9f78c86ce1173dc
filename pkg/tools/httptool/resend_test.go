package httptool_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func TestResendThatDoesNotFitIsRejectedIfNoneWasExecuted(t *testing.T) {
	t.Parallel()
	r := serve(t, says(422, `{}`))
	for settings, otherwise := range map[string]tools.Kind{
		`{url: "%s/${request/id}"}`: tools.NotSent,
		`{url: %q, preset: python, key: {header: K}, capabilities: {class: idempotency_key}}`: tools.KeyConflict,
	} {
		made, resend := tool(t, yamlf(settings, r.URL)), request(`{}`)
		resend.Attempt = 2
		mustBe(t, call(t, made, resend), otherwise)
		resend.NoneExecuted = true
		mustBe(t, call(t, made, resend), tools.Rejected)
	}
}

func TestResentStripeDeleteOfAMissingObjectNeedsAnOperator(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	cfg := httptool.Factory().Config().(*httptool.Config)
	cfg.Preset, cfg.Method, cfg.Capabilities.MaxRequest = "stripe", "DELETE", time.Minute
	cfg.Body = "prorate=true"
	cfg.URL = serve(t, says(404, `{"error":{"type":"invalid_request_error","code":"resource_missing"}}`)).URL
	adapter, c, err := httptool.Factory().New("delete", cfg, tools.Deps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil || !strings.Contains(log.String(), "ignores idempotency keys") {
		t.Fatalf("error %v, log %q", err, &log)
	}
	resend := request(`{}`)
	resend.Attempt = 2
	o := adapter.Call(t.Context(), resend)
	if step := tools.Converge(c, tools.Facts{Basis: o.Kind, RunLive: true, RetentionLeft: time.Hour}); step.Do != tools.ActionPerson {
		t.Errorf("%s is followed by %+v", o.Kind, step)
	}
}
