package reconciler

import (
	"cmp"
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// round is one attempt to resolve an unknown operation, under one claim.
type round struct {
	op store.Doubt
	// before and after are the local times just before and after the database call that made the claim and computed the
	// delays in op. Deadlines count from before, and minimum waits count from after, so that both err on the safe side.
	before, after protocol.Instant
	tool          tools.Tool
	// calls is the group in which the round runs.
	calls *sending.CallGroup
	// group is the name under which the tool is paused and counted.
	group string
	// capabilities is the snapshot from the operation's registration. If that cannot be parsed,
	// capabilities is zero, which leads to manual review.
	capabilities tools.Capabilities
	// delivered counts the attempts that are not proven unexecuted.
	delivered int
	// uncounted is the number of first rounds that do not count towards manual review.
	uncounted int
	// steady is how long the database's clock is known to have run without a jump larger than
	// maxJump.
	steady, maxJump time.Duration
}

func (r *Reconciler) newRound(d store.Doubt, before, after protocol.Instant, calls *sending.CallGroup) round {
	tool, _ := r.tools.Get(d.Tool) // it exists, because only the registry's tools are claimed
	capabilities, err := tools.ParseCapabilities(d.Capabilities)
	if err != nil {
		r.log.Error("stored capabilities cannot be used",
			"operation_id", d.Claim.OperationID, "run_id", d.RunID, "error", err)
		capabilities = tools.Capabilities{}
	}
	rd := round{op: d, before: before, after: after, tool: tool, calls: calls, group: r.tools.Group(d.Tool), capabilities: capabilities}
	if capabilities.Repeatable {
		rd.uncounted = r.quickRounds()
	}
	rd.steady, rd.maxJump = r.clock.read(d.TakenAt, before, after)
	return rd
}

// facts returns the current input for tools.Converge.
func (rd round) facts() tools.Facts {
	d := rd.op
	return tools.Facts{
		Basis:         tools.Kind(d.LastBasis),
		CoversAll:     resolution.CoversAll(tools.Kind(d.LastBasis), rd.delivered, d.NoneExecuted),
		Delivered:     rd.delivered,
		RunLive:       d.RunLive,
		ResendAfter:   d.ResendAfter - rd.after.Elapsed(),
		RetentionLeft: durations.Sum(d.RetentionLeft, -rd.before.Elapsed()),
		MayForgetID:   resolution.MayForgetID(rd.capabilities, d.RetentionLeft),
		SettleLeft:    durations.Sum(d.SettleLeft, rd.maxJump) - rd.after.Elapsed(),
		ClockLeft:     rd.clockWait() - rd.after.Elapsed(),
		SucceedAfter:  d.SucceedAfter - rd.after.Elapsed(),
		Ended:         d.Ended,
		Overlapped:    d.Overlapped,
		Cancelling:    d.Cancelling,
		Authorized:    d.Authorized,
		Rounds:        max(d.Rounds-1-rd.uncounted, 0),
	}
}

// clockWait returns how long the database's clock must still run without a jump before a query's "not found" counts as proof.
// The clock must have been steady since the send, or for one settle period if that is shorter. The settle period is the time
// from a send until every sender has stopped and a query would see any effect.
func (rd round) clockWait() time.Duration {
	d := rd.op
	period := min(d.SinceSend, d.SinceSend+d.SettleLeft)
	if c := rd.tool.Capabilities; toolcall.IsResumable(rd.tool) {
		// The period counts from the last renewal. Otherwise a new reconciler would wait for as long as the attempt has worked.
		period = min(period, c.Heartbeat()+c.MaxRequest())
	}
	return period - rd.steady
}

// runRound decides the next step for an operation with tools.Converge, and performs it. It returns
// false if the claim was lost, in which case there is nothing to store.
func (r *Reconciler) runRound(ctx context.Context, rd round) (conclusion, bool) {
	var err error
	if rd.delivered, err = r.countDelivered(ctx, rd); err != nil {
		return rd.unresolved().asUnknown("the earlier attempts could not be read", err, "", r.backoff(rd)), true
	}
	if rd.capabilities, err = r.capabilitiesInForce(ctx, rd); err != nil {
		return rd.unresolved().asUnknown("its run's cancellation could not be read", err, "", r.backoff(rd)), true
	}
	late := cmp.Or(rd.op.Late, &store.LateAnswer{})
	facts, decision, decides := resolution.WeighLate(rd.capabilities, rd.facts(), late.Status)
	if decides {
		return rd.fromLateResponse(decision, *late), true
	}
	request, err := toolcall.NewRequest(rd.op.ClaimedOperation)
	if err != nil {
		r.log.ErrorContext(ctx, "operation is corrupt and was not sent",
			"operation_id", rd.op.Claim.OperationID, "run_id", rd.op.RunID, "error", err)
		return rd.corrupt(sending.Corrupt(err)), true
	}

	var reply sending.Verdict
	step := tools.Converge(rd.capabilities, facts)
	if step.Do == tools.ActionQuery || step.Do == tools.ActionPoll {
		reply = r.callTool(ctx, "query", rd, request, sending.NewDeadline(rd.before.Elapsed, r.cfg.ClaimTTL, r.cfg.Margin), sending.Query)
		r.hooks.Queried(rd.group, string(reply.Kind), reply.Took, tracing.Kept(ctx))
		// Update only RetentionLeft. SettleLeft and ResendAfter keep their values from before the query: a query that began
		// while the effect could still appear does not prove absence, however late it ended.
		facts.RetentionLeft = rd.facts().RetentionLeft
		facts.Asked, facts.RetryAfter = reply.Kind, reply.RetryAfter
		step = r.awaitFix(ctx, rd, facts, tools.Converge(rd.capabilities, facts))
	}
	if step.Do == tools.ActionCancel {
		return r.cancel(ctx, rd, facts, request)
	}
	return r.conclude(ctx, rd, facts, step, reply, request)
}

// conclude performs the step that tools.Converge chose, and returns its conclusion.
func (r *Reconciler) conclude(
	ctx context.Context, rd round, facts tools.Facts, step tools.Step, reply sending.Verdict, request tools.Request,
) (conclusion, bool) {
	if step.Do == tools.ActionResend {
		r.logStep(ctx, rd, facts, tools.Step{Do: step.Do, Reason: step.Reason})
		r.recordAbsence(ctx, rd, step, reply)
		c, claimHeld := r.resend(ctx, rd, step, request)
		if step.Attention != "" && c.Attention != "" { // the resend may have succeeded, or may only wait for a limit
			r.logStep(ctx, rd, facts, step)
		}
		return c, claimHeld
	}
	r.logStep(ctx, rd, facts, step)
	return rd.concluded(facts, step, reply, r.delay(rd, facts, step, reply.Took)), true
}

func (r *Reconciler) logStep(ctx context.Context, rd round, f tools.Facts, s tools.Step) {
	log := r.log.With(
		"operation_id", rd.op.Claim.OperationID, "run_id", rd.op.RunID,
		"owner", rd.op.Claim.Owner, "revision", rd.op.Claim.Revision,
		"tool", rd.op.Tool, "basis", f.Basis, "asked", f.Asked, "cancelled", f.Cancelled,
		"rounds", rd.op.Rounds, "step", s.Do, "reason", s.Reason)
	if s.Attention != "" {
		log.WarnContext(ctx, "operation needs manual review", "attention", s.Attention)
		return
	}
	log.InfoContext(ctx, "operation is still unknown", "wait", s.Wait.String())
}
