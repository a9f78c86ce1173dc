package httptool

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/leasehold/leasehold/pkg/tools"
)

// Cancel configures the cancellation request, which must be idempotent.
type Cancel struct {
	Method      string  `yaml:"method"`
	URL         string  `yaml:"url"`
	Headers     []Param `yaml:"headers"`
	Params      []Param `yaml:"params"`
	Body        string  `yaml:"body"`
	ContentType string  `yaml:"content_type"`
	// Answers map responses to rejected (cancelled), succeeded (the effect remains),
	// in_progress, absent or unknown. A rule for rejected is required.
	Answers  []Rule `yaml:"answers"`
	RemoteID string `yaml:"remote_id"` // default: the tool's
	Result   string `yaml:"result"`    // default: the tool's
}

// Cancel implements tools.Canceller.
func (a canceller) Cancel(ctx context.Context, req tools.Request) tools.Outcome {
	return a.ask(ctx, a.spec.cancel, req, cancelByHTTP)
}

// Cancel implements tools.Canceller.
func (a querierCanceller) Cancel(ctx context.Context, req tools.Request) tools.Outcome {
	return canceller{a.adapter}.Cancel(ctx, req)
}

func (c *checker) cancel(cfg *Config, allowed []string) endpoint {
	x := cfg.Cancel
	e := c.endpoint("cancel.", endpointConfig{
		method: cmp.Or(x.Method, http.MethodPost), url: x.URL,
		headers: x.Headers, params: x.Params,
		body: x.Body, contentType: cmp.Or(x.ContentType, "application/json"),
		answers: x.Answers, remoteID: cmp.Or(x.RemoteID, cfg.RemoteID), result: cmp.Or(x.Result, cfg.Result),
	}, allowed, queryKinds())
	e.asks = true
	if !slices.ContainsFunc(e.rules, func(r rule) bool { return r.means == tools.Rejected }) {
		c.refuse("cancel.answers", "needs a rule that says which response means %q (no effect exists or will follow)", tools.Rejected)
	}
	return e
}

// cancelByHTTP classifies a cancellation response that no rule matches. It never concludes "cancelled" from the status alone.
// Some APIs return 200 when they have cancelled, others when they have only received the request.
func cancelByHTTP(status int) (tools.Kind, string) {
	switch status {
	case http.StatusAccepted:
		return tools.InProgress, "cancellation accepted and pending"
	case http.StatusNotFound:
		return tools.Absent, "not found"
	}
	return tools.Unknown, "inconclusive response"
}
