package functool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/lostfield"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/internal/resume"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// maxErrorText is the longest error text that is stored. A longer one is dropped: cutting it could
// split a value that a data policy would otherwise recognise and mask.
const maxErrorText = 4 << 10

// caller is the adapter of a tool without a query. The roles recover an adapter's panics.
type caller[In, Out any] struct {
	*input[In]

	call      Func[In, Out]
	hasQuery  bool
	timeout   time.Duration
	resources *resourceUser

	pauseByTenant bool
}

func (c caller[In, Out]) RequestTimeout() time.Duration { return c.timeout }

// closeTimeout lets a process exit although a pool waits for a connection that its tool has leaked.
const closeTimeout = 5 * time.Second

func (c caller[In, Out]) Close() error {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.resources.releaseAll()
	}()
	select {
	case <-closed:
		return nil
	case <-time.After(closeTimeout):
		return fmt.Errorf("a resource has not closed within %s", closeTimeout)
	}
}

func (c caller[In, Out]) Call(ctx context.Context, req tools.Request) tools.Outcome {
	in, err := decodeRequest[In](req)
	switch {
	case err != nil && req.Signature != "" && req.Signature != c.signature:
		return otherSignature(err)
	case err != nil && req.Attempt > 1 && !req.NoneExecuted:
		// A build with another input type may have executed an earlier attempt.
		return failure(tools.Unknown, err)
	case err != nil:
		o := failure(tools.Rejected, err)
		o.Result = rejection.Misfit(errorText(err))
		return o
	case ctx.Err() != nil:
		return failure(tools.NotSent, ctx.Err())
	}
	out := c.invoke(ctx, c.call, req, in)
	out.PauseByTenant = c.pauseByTenant
	if out.Kind == tools.Absent {
		out.Kind = tools.Unknown
	}
	return out
}

// otherSignature returns the outcome for a request that was written for another release's input type. The outcome is "not
// executed", because a process of that release may still accept a resend. It carries the status 409, as a Python app's
// response does. With that status, only this call backs off instead of the whole tool, and operators are told why the run
// is stuck.
func otherSignature(err error) tools.Outcome {
	return refusal(http.StatusConflict, "the request was written for another input type than this process has", err)
}

// refusal is "not executed" with the HTTP status that a Python app gives for the same reason.
func refusal(status int, detail string, err error) tools.Outcome {
	body, _ := json.Marshal(struct { // it always encodes
		Status int    `json:"status"`
		Error  string `json:"error"`
	}{status, errorText(err)})
	return tools.Outcome{Kind: tools.NotExecuted, Detail: detail, OwnDetail: detail, Answer: body}
}

type querier[In, Out any] struct {
	caller[In, Out]
	query Func[In, Out]
}

func (q querier[In, Out]) Query(ctx context.Context, req tools.Request) tools.Outcome {
	in, err := decodeRequest[In](req)
	if err != nil {
		return failure(tools.Unknown, fmt.Errorf("only a release whose input type fits can look this call up: %w", err))
	}
	out := q.invoke(ctx, q.query, req, in)
	if out.Kind == tools.NotExecuted { // that describes the query, not the call
		out.Kind = tools.Unknown
	}
	if out.Kind == tools.Absent {
		out.Detail, out.OwnDetail = "not found", "not found"
	}
	return out
}

func (c caller[In, Out]) invoke(ctx context.Context, fn Func[In, Out], req tools.Request, in In) tools.Outcome {
	ctx = context.WithValue(ctx, resourceUserKey{}, c.resources)
	ctx, cancel := context.WithTimeout(WithRequest(ctx, req), c.timeout)
	defer cancel()
	attempt := resume.From(ctx)
	if attempt != nil {
		ctx = attempt.Context(ctx) // WithTimeout has hidden the check of the claim
	}
	out, err := fn(ctx, in)
	if refused, ok := rejection.As[rejection.NotExecuted](err); ok {
		o := failure(tools.NotExecuted, err)
		if refused.Busy {
			o = refusal(http.StatusLocked, "the resource is busy", err)
		}
		o.RetryAfter = refused.After
		return o
	}
	if job, ok := rejection.As[rejection.InProgress](err); ok && attempt == nil {
		return verdict.Accepted(job.RemoteID, job.After, c.hasQuery)
	}
	if err != nil {
		o := returned(failure(classify(err), err), tools.EndedWithError)
		o.Unanswered = isUnanswered(err)
		return o
	}
	result, err := json.Marshal(&out)
	if err := cmp.Or(err, lostfield.CheckValue(reflect.ValueOf(&out))); err != nil {
		err = fmt.Errorf("the function succeeded, but its output cannot be encoded: %w", err)
		return returned(failure(tools.Unknown, err), tools.EndedWithBadResult)
	}
	body := verdict.Complete(result)
	if len(result) > protocol.MaxValueBytes {
		body = verdict.Oversized(protocol.MaxValueBytes)
	}
	return verdict.Decision{Kind: tools.Succeeded, Reason: "the function succeeded"}.Outcome(body, verdict.Fields{})
}

// returned records in o how the function ended. The sender ignores that if the call was cancelled or reached its timeout.
func returned(o tools.Outcome, how tools.Ending) tools.Outcome {
	o.Ended = how
	return o
}

// isUnanswered reports whether err says that the function has stopped waiting for a response, or has lost it.
func isUnanswered(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	_, network := errors.AsType[net.Error](err) // context.DeadlineExceeded is one too
	return network || errors.Is(err, context.Canceled) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

//nolint:errorlint // errors.Is would also find an absence that is joined with a timeout
func classify(err error) tools.Kind {
	if rejection.Is(err) {
		return tools.Rejected
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if err == ErrAbsent {
			return tools.Absent
		}
	}
	return tools.Unknown
}

// failure returns an outcome of the given kind for err. The error's text is kept out of Detail, which is logged. The text
// goes into the evidence, and for a rejection also into the result. A data policy can address it there as /error.
func failure(kind tools.Kind, err error) tools.Outcome {
	body, _ := json.Marshal(map[string]string{"error": errorText(err)}) // strings always encode
	out := tools.Outcome{Kind: kind, Detail: "the function gave no result; the evidence has the error", Answer: body}
	if kind == tools.Rejected {
		out.Detail, out.Result = "the request was rejected", body
	}
	out.OwnDetail = out.Detail
	return out
}

func errorText(err error) string {
	text := err.Error()
	if len(text) > maxErrorText {
		text = fmt.Sprintf("an error text of %d bytes exceeds the limit of %d", len(text), maxErrorText)
	}
	return text
}
