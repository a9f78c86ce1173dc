package sending

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/tools"
)

// ErrDrain is the cause of a call's context when the call is cancelled for shutdown.
var ErrDrain = errors.New("the process is stopping")

// Call sends req to the tool once. If the deadline has passed or ctx has ended, it does not call
// the adapter, and the verdict is NotSent and Local.
func Call(ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, d Deadline) Verdict {
	tool.Guard = toolcall.GuardFor(tool, req)
	// Brief evidence does not repeat the result. Do not allow it under a data policy (Guard): the policy may mask part of the
	// result, and only the full evidence would then still have that part.
	req.BriefEvidence = req.Attempt == 1 && tool.Guard == nil
	return invoke(ctx, log, tool, req, d, forCall, usercall.Traced(tool, log))
}

// Query looks up the outcome of req, until the deadline at most. The tool's adapter
// must be a tools.Querier.
func Query(ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, d Deadline) Verdict {
	querier, ok := tool.Adapter.(tools.Querier)
	if !ok {
		return forQuery.skip("not queried: the adapter cannot query")
	}
	return invoke(ctx, log, tool, req, d, forQuery, querier.Query)
}

// Cancel requests the cancellation of req, with the same deadline check as [Call]. The tool's
// adapter must be a tools.Canceller.
func Cancel(ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, d Deadline) Verdict {
	canceller, ok := tool.Adapter.(tools.Canceller)
	if !ok {
		return forCancel.skip("not queried: the adapter cannot cancel")
	}
	return invoke(ctx, log, tool, req, d, forCancel, canceller.Cancel)
}

func invoke(
	ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, d Deadline,
	kind requestKind, do func(context.Context, tools.Request) tools.Outcome,
) Verdict {
	ctx, stop := d.context(ctx)
	defer stop()

	// Check the deadline before calling the adapter, because the process may have been frozen since its claim. The
	// claim may then have expired long ago, and the remote service may be about to forget the idempotency key.
	if err := ctx.Err(); err != nil {
		return kind.skip(fmt.Sprintf("not sent: %v", cause(ctx, err)))
	}
	// Do not start a call that the deadline could interrupt. An unsent request is simply sent later. An interrupted one
	// has an unknown outcome, and may need manual review. Queries are exempt: interrupting one is safe, and it must
	// start even if the tool's timeout is longer than the time that the reconciler has left. So are calls whose claim is renewed.
	if kind != forQuery && !d.renewed && d.Left() < toolcall.Timeout(tool) {
		return kind.skip("not sent: too little time was left for a whole call")
	}

	tool.Guard = toolcall.GuardFor(tool, req)
	req, protect, err := toolcall.Open(tool, req)
	if err != nil {
		log.ErrorContext(ctx, "request could not be decrypted and was not sent",
			"tool", tool.Name, "operation_id", req.OperationID, "run_id", req.RunID, "error", err)
		return kind.skip("not sent: " + err.Error())
	}

	if tool.Guard != nil {
		ctx = redact.WithPolicy(ctx)
	}
	began := time.Now()
	var panicked bool
	outcome := usercall.Redacted(ctx, req, func(ctx context.Context, req tools.Request) (o tools.Outcome) {
		o, panicked = callAdapter(ctx, log, tool, req, protect, do)
		return o
	})
	took := time.Since(began)
	facts := attemptFacts{Accepted: outcome.Accepted, Busy: isBusy(outcome)}
	if kind == forCall {
		checkEnding(ctx, &outcome, tool, took)
		facts.Ended, facts.Window = outcome.Ended, windowOf(outcome, tool, d, took)
		facts.Answered = tool.Capabilities.Repeatable && isAnswered(outcome)
	}
	if tool.Guard != nil {
		outcome.ErrorText = "" // a policy cannot find its fields in free text
	}
	protected := protect(outcome)
	verdict := kind.verdict(protected, facts)
	verdict.PauseReason = pauseReason(verdict, protected)
	verdict.RequestScoped = requestScoped(outcome, req.Attempt)
	verdict.Tenant, _, _ = strings.Cut(string(req.OperationID), "/")
	verdict.PauseByTenant = tool.PauseByTenant || outcome.PauseByTenant
	if verdict.Kind == tools.Unknown {
		verdict.ClientError = statusOf(outcome)/100 == 4
		verdict.Stranded = !verdict.ClientError && !req.AnnotatedReadOnly && (verdict.Attention != "" || strands(tool.Capabilities, req.Attempt))
		verdict.Repeatable = verdict.Stranded && tool.Capabilities.Repeatable && req.Attempt == 1 && verdict.Attention == ""
		verdict.lastError = lastError(tool, req, facts.Ended, protected)
		verdict.bug, verdict.panicked = isBug(facts.Ended), panicked
	}
	verdict.Took = took
	// Two outcomes say nothing about the tool's health. One is an inconclusive outcome after this process cancelled the
	// call. The other is a rejection by the adapter itself, without a response from the tool, for example because the
	// request does not fit the tool's URL template.
	verdict.Local = ctx.Err() != nil && !verdict.Status.Final() || verdict.Kind == tools.Rejected && outcome.Answer == nil
	return verdict
}

// callAdapter calls do. It turns a panic into an unknown outcome, because the request may already
// have been sent.
func callAdapter(
	ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, protect func(tools.Outcome) tools.Outcome,
	do func(context.Context, tools.Request) tools.Outcome,
) (outcome tools.Outcome, panicked bool) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		// Log the stack and the panic value, but keep both out of the ledger. The stack is only for the adapter's author, and the
		// value may hold a secret. If the tool has a data policy, protect keeps the value out of the log too.
		log.ErrorContext(ctx, "adapter panicked",
			"tool", tool.Name, "operation_id", req.OperationID, "run_id", req.RunID,
			"panic", protect(tools.Outcome{Detail: redact.Error(secret.Tracked(ctx).Text(fmt.Sprint(p)))}).Detail, "stack", string(debug.Stack()))
		const detail = "the adapter panicked; its process log has the stack"
		outcome, panicked = tools.Outcome{Kind: tools.Unknown, Detail: detail, OwnDetail: detail}, true
		if _, isBug := p.(runtime.Error); isBug {
			outcome.Ended = tools.EndedWithBug
		}
	}()
	return do(ctx, req), false
}

// cause returns the cause of ctx, or err if there is none. A deadlineContext can report an error
// before any timer has set a cause.
func cause(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil {
		return c
	}
	return err
}
