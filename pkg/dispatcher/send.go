package dispatcher

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// firstResend bounds the delay before a repeatable call's first resend. Reconcilers double it for each further one.
const firstResend = 250 * time.Millisecond

// send makes the single attempt for a claim, and queues the result for storage.
func (d *Dispatcher) send(ctx context.Context, tool tools.Tool, op store.ClaimedOperation, deadline sending.Deadline) {
	defer d.slots.Free(op.Tool)
	group, began := d.tools.Group(op.Tool), time.Now()
	ctx, span := d.cfg.Tracer.Call(ctx, "call", tracing.Call{
		RunID: op.RunID, OperationID: op.Claim.OperationID, StepID: op.StepID,
		Tool: op.Tool, Attempt: op.Attempt, Waited: op.Waited,
	})
	defer span.End()
	d.hooks.InFlight(group, 1)
	verdict := d.call(ctx, tool, op, deadline)
	d.hooks.InFlight(group, -1)
	span.Answered(string(verdict.Kind), verdict.Status == protocol.OperationUnknown)
	d.hooks.Outcome(group, string(verdict.Kind), verdict.Took, tracing.Kept(ctx))
	left := d.pauser.Observe(ctx, group, verdict, began)
	verdict = sending.RejectExhaustedRead(ctx, d.store, d.cfg.StoreTimeout, tool, op.Claim.OperationID, verdict)
	switch {
	case verdict.Attention != "":
		left = 0 // a delay would schedule a round
	case tool.Capabilities.Repeatable && !verdict.Status.Final():
		left = max(left, backoff.Delay(firstResend, firstResend, 1))
	}

	level := slog.LevelDebug
	if verdict.Status == protocol.OperationUnknown {
		level = slog.LevelInfo
	}
	if d.log.Enabled(ctx, level) { // the arguments allocate
		d.log.Log(ctx, level, "tool called",
			"tool", op.Tool, "kind", verdict.Kind, "detail", verdict.Detail, "took", verdict.Took.String(),
			"run_id", op.RunID, "operation_id", op.Claim.OperationID,
			"owner", op.Claim.Owner, "revision", op.Claim.Revision)
	}

	frees := d.fleet[op.Tool].Slots > 0 || bytes.Contains(op.Capabilities, []byte(`"resource_key"`))
	d.writer.Add(result{tool: op.Tool, frees: frees, OperationResult: store.OperationResult{
		Claim:       op.Claim,
		Call:        protocol.NewCallID(),
		Digest:      op.Digest,
		Status:      verdict.Status,
		RemoteID:    verdict.RemoteID,
		Result:      verdict.Result,
		Basis:       string(verdict.Kind),
		Evidence:    verdict.Evidence,
		Attention:   verdict.Attention,
		NextAttempt: left,
	}})
}

func (d *Dispatcher) call(ctx context.Context, tool tools.Tool, op store.ClaimedOperation, deadline sending.Deadline) sending.Verdict {
	request, err := toolcall.NewRequest(op)
	if err != nil {
		d.log.ErrorContext(ctx, "operation is corrupt and was not sent",
			"operation_id", op.Claim.OperationID, "run_id", op.RunID, "error", err)
		return sending.Corrupt(err)
	}
	request.TraceParent = tracing.TraceParent(ctx)
	if !toolcall.IsResumable(tool) {
		return sending.Call(ctx, d.log, tool, request, deadline)
	}
	return sending.Renewer{
		Renew: sending.RenewIn(d.store, op.Claim, d.cfg.StoreTimeout),
		Running: func() {
			tenant, _, _ := strings.Cut(string(op.Claim.OperationID), "/")
			d.pauser.Observe(ctx, d.tools.Group(op.Tool), sending.Verdict{Kind: tools.InProgress, Tenant: tenant}, time.Now())
		},
	}.Call(ctx, d.log, tool, request, deadline)
}
