// Package usercall guards the calls of function tools and of users' adapters. Their code may use libraries that resend
// requests by themselves, or that quote credentials in errors.
package usercall

import (
	"bytes"
	"context"
	"log/slog"
	"net/http/httptrace"
	"slices"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Func is an adapter's call, query or cancellation.
type Func = func(context.Context, tools.Request) tools.Outcome

// Redacted calls do, and removes from its outcome each [tools.Secret] that it has read. It also applies [redact.Error]
// to the outcome's errors, for the credentials that it does not know.
func Redacted(ctx context.Context, req tools.Request, do Func) tools.Outcome {
	ctx, secrets := secret.Track(ctx)
	o := do(ctx, req)
	for _, text := range []*string{&o.RemoteID, &o.Detail, &o.OwnDetail, &o.ErrorText} {
		*text = secrets.Text(*text)
	}
	o.Result, o.Answer = secrets.JSON(o.Result), secrets.JSON(o.Answer)
	o.Detail, o.ErrorText = redact.Error(o.Detail), redact.Error(o.ErrorText)
	if o.Kind == tools.Succeeded || o.Kind == tools.InProgress {
		return o
	}
	o.Answer = redact.Errors(o.Answer)
	// The other members of a rejection are data for the workflow, such as a link at which the customer can pay.
	if text, err := protocol.Lookup(o.Result, "/error"); err == nil && bytes.HasPrefix(text, []byte(`"`)) {
		o.Result = bytes.Replace(o.Result, text, redact.Errors(text), 1)
	}
	return o
}

const resentDetail = "an HTTP request got no response, and may have taken effect; the tool saw only the outcome of a later request"

// Traced returns the tool's call, with a guard against hidden resends.
//
// When a reused connection breaks, net/http sends a request with an idempotency key again, and so do many SDKs.
// The tool sees only the last error. A 429 then looks like proof that nothing happened, although the first
// request may have charged the card. Such an outcome becomes unknown.
//
// A resumable function abandons requests on purpose, as an errgroup does, and its rejection states that it has removed their
// work. That counts, unless a first attempt ends with what may be the resend. A later attempt has to remove the work of
// unanswered requests anyway, as after a crash, and doubting each attempt would never end.
//
// The guard does not detect a resend of a request that got a final response. Nor does it see a write that has neither a body
// nor an idempotency key, or a request that is made without the call's context.
func Traced(tool tools.Tool, log *slog.Logger) Func {
	// The built-in adapters never resend, and need not pay for a trace.
	if tool.Capabilities.ReadOnly || slices.Contains([]string{"http", "mcp", "exec", "sql"}, tool.Kind) {
		return tool.Adapter.Call
	}
	return func(ctx context.Context, req tools.Request) tools.Outcome {
		var requests requestLog
		o := tool.Adapter.Call(httptrace.WithClientTrace(ctx, requests.trace()), req)
		o.Unanswered = o.Unanswered || requests.hasUnanswered()
		if !requests.resentUnanswered() {
			return o
		}
		class := tool.Capabilities.Class
		switch {
		case o.Kind == tools.Rejected && tool.Capabilities.HeartbeatMS > 0 && (req.Attempt > 1 || !requests.mayEndWithResend()):
		case o.Kind == tools.NotSent, o.Kind == tools.NotExecuted, o.Kind == tools.Rejected:
			return tools.Outcome{
				Kind: tools.Unknown, Detail: resentDetail + ": " + o.Detail, OwnDetail: resentDetail,
				Answer: o.Answer, RetryAfter: o.RetryAfter, PauseByTenant: o.PauseByTenant, Unanswered: true,
			}
		case o.Kind == tools.Succeeded && class != tools.ClassIdempotencyKey && class != tools.ClassDeterministicID && !tool.Capabilities.Repeatable:
			log.WarnContext(ctx, "a tool without a key went on after an unanswered HTTP request, so its effect may exist twice",
				"tool", tool.Name, "operation_id", req.OperationID, "advice", "turn off the client's retries, and use sendonce.Client.HTTPClient")
		}
		return o
	}
}
