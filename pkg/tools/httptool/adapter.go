package httptool

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// adapter calls a tool without a query.
type adapter struct {
	*spec

	client    *httpclient.Client
	maxAnswer int64
	known     *secret.Redactor
	evidence  []string // the response headers to store
}

// querier adds Query to adapter. It is a separate type because having the method declares the
// capability.
type querier struct{ *adapter }

// canceller adds Cancel to adapter.
type canceller struct{ *adapter }

// querierCanceller adds Query and Cancel to adapter.
type querierCanceller struct{ querier }

var (
	_ tools.Adapter = (*adapter)(nil)
	_ tools.Querier = querier{}

	_ tools.Canceller = canceller{}
	_ tools.Querier   = querierCanceller{}
	_ tools.Canceller = querierCanceller{}
)

// RequestTimeout returns the maximum duration of a request.
func (a *adapter) RequestTimeout() time.Duration {
	return durations.Sum(a.timeout, a.client.TokenTimeout())
}

// Close drops the tool's idle connections.
func (a *adapter) Close() error {
	a.client.Close()
	return nil
}

// Call implements tools.Adapter.
func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	o := a.forRequest().send(ctx, req)
	o.PauseByTenant = a.perTenant
	return o
}

func (a *adapter) send(ctx context.Context, req tools.Request) tools.Outcome {
	v, err := a.values(req)
	if err != nil {
		return unsendable(err, req)
	}
	hreq, err := a.buildCall(v, a.known)
	if err != nil {
		return a.redact(unsendable(err, req))
	}
	trace(hreq, req)
	a.addPythonHeaders(hreq, req)
	x, err := a.exchange(ctx, hreq)
	if err != nil {
		return a.redact(unsendable(err, req))
	}
	o := a.withPythonWait(a.judgeCall(x, v, req), x.Header)
	if o.Kind == tools.Unknown && o.Ended == "" {
		a.addEnding(&o, x)
	}
	verdict.MarkJob(&o, a.caps)
	if a.poll != nil && o.Kind == tools.InProgress {
		a.poll.remember(&o, hreq.URL, x.Header)
		a.poll.rememberResource(&o, x, v)
	}
	if verdict.Brief(ctx, req, o) {
		o.Answer = a.briefAnswer(hreq, x, o)
	} else {
		o.Answer = a.answer(hreq, x)
	}
	return a.redact(o)
}

// Query implements tools.Querier.
func (a querier) Query(ctx context.Context, req tools.Request) tools.Outcome {
	if a.spec.poll != nil {
		if o, said := a.pollJob(ctx, req); said || a.query == nil {
			return o
		}
	}
	return a.ask(ctx, a.query, req, queryByHTTP)
}

// ask sends a query or a cancellation request.
func (a *adapter) ask(
	ctx context.Context, e *endpoint, req tools.Request, http func(int) (tools.Kind, string),
) tools.Outcome {
	a = a.forRequest()
	v, err := a.values(req)
	if err != nil {
		return verdict.Failure(tools.Unknown, "not queried", err)
	}
	hreq, err := e.build(v, a.known, a.queryMarks(v))
	if err != nil {
		return a.redact(verdict.Failure(tools.Unknown, "not queried", err))
	}
	trace(hreq, req)
	a.addPythonHeaders(hreq, req)
	x, err := a.exchange(ctx, hreq)
	if err != nil {
		return a.redact(verdict.Failure(tools.Unknown, "not queried", err))
	}
	o := a.withPythonWait(e.judgeQuery(x, v, http), x.Header)
	if e == a.query {
		verdict.MarkJob(&o, a.caps)
	}
	o.Answer = a.answer(hreq, x)
	return a.redact(o)
}

// trace adds the Traceparent header, unless the configuration sets it.
func trace(hreq sendonce.Request, req tools.Request) {
	if req.TraceParent != "" && hreq.Header.Get("Traceparent") == "" {
		hreq.Header.Set("Traceparent", req.TraceParent)
	}
}

// unsendable returns the outcome of a request that could not be built.
func unsendable(err error, req tools.Request) tools.Outcome {
	o := verdict.Failure(tools.NotSent, "not sent", err)
	// Reject a request that can never be sent, because retrying would block its run for ever. Do so
	// only if no earlier attempt can have been executed.
	if errors.Is(err, errUnfit) && (req.Attempt <= 1 || req.NoneExecuted) {
		o.Kind, o.Ended = tools.Rejected, tools.EndedWithMisfit
		o.Result = quoteObject("error", o.Detail)
	}
	return o
}

func (a *adapter) redact(o tools.Outcome) tools.Outcome {
	o.Detail = a.known.Line(o.Detail)
	o.OwnDetail = a.known.Line(o.OwnDetail)
	o.RemoteID = a.known.Text(o.RemoteID)
	return o
}

// judgeCall classifies the response to a call.
func (a *adapter) judgeCall(x response, v values, req tools.Request) tools.Outcome {
	if o, over := unanswered(x); over {
		return o
	}
	replayed := a.replayHeader != "" && strings.EqualFold(x.Header.Get(a.replayHeader), "true")
	attempt := req.Attempt
	if replayed {
		attempt = 1 // it is the response to the first attempt that was executed
	}
	// Judge the response like that of a first attempt if the tool is read-only, or if the status is 422 and no earlier
	// attempt was executed. On a resend with an idempotency key, byHTTP reads 422 as a key conflict, but a Python app
	// also returns 422 for an invalid request.
	if a.caps.ReadOnly || req.NoneExecuted && x.Status == http.StatusUnprocessableEntity {
		attempt = 1 // no earlier attempt had an effect
	}
	call := a.call
	if !replayed && (attempt <= 1 || req.NoneExecuted) && lacksRoute(x) {
		call.conventions = append(slices.Clip(call.conventions), a.missingRoute)
	}
	o := call.judge(x, v, distrustProxy(x, func(status int) (tools.Kind, string) {
		return byHTTP(status, a.caps.Class, attempt)
	}))
	o.Replayed = replayed
	o.RetryAfter = rejection.RetryAfter(x.Header, x.Began.Add(x.Took))
	return o
}

func (e endpoint) judgeQuery(x response, v values, http func(int) (tools.Kind, string)) tools.Outcome {
	o, over := unanswered(x)
	if !over {
		o = e.judge(x, v, distrustProxy(x, http))
		o.RetryAfter = rejection.RetryAfter(x.Header, x.Began.Add(x.Took))
	}
	// A query that was not sent or not executed says nothing about the operation.
	if o.Kind == tools.NotSent || o.Kind == tools.NotExecuted {
		o.Kind = tools.Unknown
	}
	return o
}

// unanswered returns the outcome of an exchange without a complete response, and whether x is one.
func unanswered(x response) (tools.Outcome, bool) {
	switch {
	case x.Err == nil:
		return tools.Outcome{}, false
	case !x.Sent:
		return verdict.Failure(tools.NotSent, "not sent", x.Err), true
	case x.Unprocessed:
		return verdict.Failure(tools.NotExecuted, "refused before processing", x.Err), true
	case x.Status > 0:
		return verdict.Failure(tools.Unknown, fmt.Sprintf("HTTP %d, but the response is incomplete", x.Status), x.Err), true
	}
	return verdict.Failure(tools.Unknown, "sent, but no response", x.Err), true
}

// showsEffect reports whether a query response with this status can contain the effect.
func showsEffect(status int) bool {
	return status >= 200 && status < 300 && status != http.StatusAccepted
}

func status(x response) string {
	return fmt.Sprintf("HTTP %d %s", x.Status, http.StatusText(x.Status))
}
