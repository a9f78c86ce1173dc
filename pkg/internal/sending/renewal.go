package sending

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/resume"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// RenewalGap returns the usual time between the renewals of a resumable tool's claim. With its jitter, it bounds the delay of a
// cancellation's notice, and the progress that a crash loses.
func RenewalGap(c tools.Capabilities) time.Duration { return min(c.Heartbeat()/6, 8*time.Second) }

// RenewFunc is [dbquery.RenewClaim] for one claim or grant.
type RenewFunc = func(ctx context.Context, ttl time.Duration, progress json.RawMessage) (dbquery.Renewal, error)

// RenewIn returns the function that renews claim in db. timeout is that of one database call.
func RenewIn(db dbquery.Database, claim protocol.Claim, timeout time.Duration) RenewFunc {
	return func(ctx context.Context, ttl time.Duration, progress json.RawMessage) (dbquery.Renewal, error) {
		ctx, stop := context.WithTimeout(ctx, timeout)
		defer stop()
		return dbquery.RenewClaim(ctx, db, claim, ttl, progress)
	}
}

// Renewer calls a resumable tool, and meanwhile renews the call's claim or grant.
type Renewer struct {
	Renew RenewFunc
	// Running is called after the first renewal during the call. That counts as the tool's response to a probe: a tool that was paused
	// gets one call at a time until it responds, which must not take hours.
	Running func()
}

// Call is like the function [Call]. The call's context ends when a renewal is refused or says that the call is stopped, or a margin
// before the last confirmed renewal runs out. d is the deadline of the claim before any renewal.
func (r Renewer) Call(ctx context.Context, log *slog.Logger, tool tools.Tool, req tools.Request, d Deadline) Verdict {
	work, end := context.WithCancelCause(ctx)
	defer end(nil)
	n := &renewal{Renewer: r, ttl: tool.Capabilities.Heartbeat(), log: log.With("tool", tool.Name, "operation_id", req.OperationID), end: end}
	n.trust.Store(&d)
	n.attempt = resume.New(n.check)
	n.attempt.Protected = toolcall.GuardFor(tool, req) != nil

	// A later attempt must know the progress, and whether it should only clean up.
	if req.Attempt > 1 {
		if !n.renew(work) {
			return forCall.skip("not sent: the call's progress could not be read")
		}
		n.attempt.Restore(n.stored)
	}
	started := n.stored

	// Renewals end at the tool's timeout, so that a function which ignores its context loses the claim.
	renewing, stop := context.WithTimeout(work, cmp.Or(toolcall.Timeout(tool), toolcall.LongestClaim))
	defer stop()
	var helpers sync.WaitGroup
	helpers.Go(func() { n.keep(renewing, RenewalGap(tool.Capabilities)) })
	helpers.Go(func() { n.watch(work) })
	v := Call(n.attempt.Context(work), log, tool, req, d)
	end(nil)
	helpers.Wait()

	// Store the last progress, so that a deploy or an error loses none.
	if !v.Status.Final() && !bytes.Equal(n.attempt.Progress(), n.stored) {
		n.renew(context.WithoutCancel(ctx))
	}
	v.Advanced = !bytes.Equal(n.stored, started)
	return v
}

// renewal is the local trust in one renewed claim. Only one goroutine at a time calls renew.
type renewal struct {
	Renewer

	ttl     time.Duration
	log     *slog.Logger
	attempt *resume.Attempt
	end     context.CancelCauseFunc
	// trust counts from before the last confirmed renewal was requested.
	trust atomic.Pointer[Deadline]
	// stored is the progress that the database has confirmed.
	stored json.RawMessage
	// failures counts the renewals in a row that were not confirmed.
	failures int
}

// check ends the call if its claim can no longer be trusted.
func (n *renewal) check() {
	if n.trust.Load().Left() <= 0 {
		n.end(protocol.ErrRenewalUnconfirmed)
	}
}

// watch checks the claim for a function that is blocked. It is separate from keep, because a renewal can hang.
func (n *renewal) watch(ctx context.Context) {
	for loops.Sleep(ctx, min(recheck, n.trust.Load().Left())) {
		n.check()
	}
}

// keep renews the claim until ctx ends. It stores the attempt's first progress at once, which shows that this call is not the one
// that keeps ending its process (the SQL function keeps_crashing).
func (n *renewal) keep(ctx context.Context, gap time.Duration) {
	firstSave, running := n.attempt.FirstSave(), sync.OnceFunc(n.Running)
	for wait := gap; ; {
		select {
		case <-ctx.Done():
			return
		case <-firstSave:
			firstSave = nil
		case <-time.After(backoff.Spread(wait)):
		}
		wait = min(gap, time.Second)
		if n.renew(ctx) {
			wait = gap
			running()
		}
	}
}

// renew reports whether the database has confirmed a renewal. A lost reply extends no trust, so it needs no read-back.
func (n *renewal) renew(ctx context.Context) bool {
	next, requested := *n.trust.Load(), protocol.Now()
	reply, err := n.Renew(ctx, n.ttl, n.attempt.Progress())
	if err != nil {
		n.failures++
		if ctx.Err() == nil && (loops.ShouldLog(n.failures) || errors.Is(err, protocol.ErrClaimLost)) {
			n.log.WarnContext(ctx, "claim of a resumable call was not renewed", "failures", n.failures, "error", err)
		}
		if errors.Is(err, protocol.ErrClaimLost) {
			n.end(err)
		}
		return false
	}
	n.failures = 0
	if reply.Progress != "" {
		n.stored = json.RawMessage(reply.Progress)
	}
	if reply.Stopped {
		n.end(resume.ErrStopped)
		return true
	}
	next.elapsed = requested.Elapsed
	n.trust.Store(&next)
	if !reply.Wanted {
		n.attempt.Unwant()
	}
	return true
}
