package audit

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// followHeldCalls looks up every held call. Marking a call succeeded lets its run register the next one. So unless this
// is a dry run, followHeldCalls repeats the lookups. It stops when no run can continue without an operator, or when
// none has made progress for the duration wait.
func (a *Auditor) followHeldCalls(ctx context.Context, wait time.Duration) error {
	const shortestPause = 100 * time.Millisecond
	fewest := math.MaxInt
	for progressed := time.Now(); ; {
		// Read this before the lookups. If no run is moving now, none can register a call that they miss.
		began := time.Now()
		lagging, err := a.st.LaggingFamilies(ctx)
		if err != nil {
			return err
		}
		pause := max(shortestPause, time.Since(began))
		recorded, settling, err := a.lookUpHeldCalls(ctx)
		if err != nil {
			return err
		}
		moving := settling + len(slices.DeleteFunc(lagging, func(l dbquery.Lag) bool { return !l.Moves() }))
		if recorded > 0 || moving < fewest {
			progressed = time.Now()
			fewest = moving + recorded
		}
		if a.applyAs == nil || moving+recorded == 0 || time.Since(progressed) >= wait {
			return a.conclude(ctx, progressed.Add(wait))
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}

// conclude adds the findings that are not about a held call: signals, undos and successes that may be lost, and the tasks whose
// holds "failover release" would not lift yet.
func (a *Auditor) conclude(ctx context.Context, waitUntil time.Time) error {
	// "failover release" assumes that the operator has seen every task that began to wait for a signal before the audit was
	// recorded. So record the audit first, and list the waiting tasks afterwards.
	if a.applyAs != nil {
		if err := a.recordShown(ctx); err != nil {
			return err
		}
	}
	senders, err := json.Marshal(a.senders)
	if err != nil {
		return err
	}
	events, err := a.st.PossibleEvents(ctx, senders)
	if err != nil {
		return err
	}
	for _, e := range events {
		switch {
		case e.Kind == "signal":
			a.found = append(a.found, &Difference{Verdict: auditSignal, Task: e.Task, Detail: "it waits for " + e.Subject})
		case e.Kind == "success":
			a.found = append(a.found, &Difference{Verdict: auditSuccess, Task: e.Task, Detail: "it has failed since the loss, after a timeout, race or failed step"})
		case !a.listed[e.Subject]:
			if err := a.lookUpUndo(ctx, e, waitUntil); err != nil {
				return err
			}
		}
	}
	lagging, err := a.st.LaggingFamilies(ctx)
	for _, l := range lagging {
		a.found = append(a.found, &Difference{Verdict: auditLagging, Task: l.Task, Operation: l.Operation, Detail: LagAdvice(l)})
	}
	return err
}

// lookUpUndo asks a service whether the undo of a standing effect was sent in the lost history. If the service has the
// undo, lookUpUndo records it as a lost effect, unless this is a dry run. That record keeps the task's calls on hold.
func (a *Auditor) lookUpUndo(ctx context.Context, e dbquery.PossibleEvent, waitUntil time.Time) error {
	d := &Difference{Verdict: auditUndo, Task: e.Task, Operation: e.Operation, Tool: e.Subject}
	a.found = append(a.found, d)
	settings, _ := a.cfg.Tool(e.Subject)
	l := lookup{Auditor: a, finding: d, policy: settings.Data}
	if e.Undo == nil || l.openUndo(e) != nil || !l.tool.Capabilities.Query {
		return nil
	}
	// An undo that was sent in the lost history may still have been running when the failover was acknowledged. visible is the
	// time from which a query is sure to find it.
	visible := e.Undo.AcknowledgedAt.Add(l.tool.Capabilities.MaxRequest()).Add(l.tool.Capabilities.Settle())
	if a.applyAs != nil && visible.Before(waitUntil) {
		loops.Sleep(ctx, time.Until(visible))
	}
	settled := !time.Now().Before(visible)
	outcome, failure := l.ask(ctx)
	if a.failed == nil || a.unanswered[e.Subject] <= maxUnanswered {
		a.failed = errors.Join(a.failed, failure) // no reconciler repeats this query
	}
	if outcome.Kind == tools.Succeeded {
		d.Verdict = auditOrphan
		d.Operation = e.Undo.ID
		// Store no result. It is looked up later, when a compensation task registers this undo again.
		return a.judge(ctx, d, store.ListedEffect{OperationID: e.Undo.ID, Tool: e.Subject, Capabilities: l.tool.Capabilities.Snapshot()})
	}
	d.accounted = outcome.Kind == tools.Absent && settled
	if !settled {
		d.Detail = auditAgainAt(visible)
	}
	return nil
}

func (l *lookup) openUndo(e dbquery.PossibleEvent) error {
	parts, err := protocol.ParseOperationID(e.Undo.ID)
	if err != nil {
		return err
	}
	l.call = dbquery.HeldCall{RunID: parts.RunID, StepID: parts.StepID, FirstSentAt: e.Undo.EarliestSend}
	request, err := workflow.FillCompensation(e.Undo.Template, e.Undo.Result)
	if err == nil {
		l.call.Body, l.call.Digest, err = protocol.DigestRequest(request)
	}
	if err != nil {
		return err
	}
	return l.open(e.Subject, e.Undo.ID)
}

// recordShown tells the database which held calls this audit has looked up, so that "failover release" may release
// them. It omits calls whose lookup must be repeated (pending). It also updates the report: if an effect was only
// stored ("keep") but its operation has since succeeded, the action becomes "record".
func (a *Auditor) recordShown(ctx context.Context) error {
	var shown []string
	var kept []protocol.OperationID
	for _, d := range a.found {
		if d.held && !d.pending {
			shown = append(shown, string(d.Operation))
		}
		if slices.Contains(d.Apply, "keep") {
			kept = append(kept, d.Operation)
		}
	}
	entries, err := a.st.LedgerEntries(ctx, kept)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if d := a.byCall[auditedCall{e.Tool, e.OperationID}]; d != nil && len(d.Apply) > 0 && e.Status == protocol.OperationSucceeded {
			d.Apply[0] = "record"
			d.Detail = ""
		}
	}
	return a.st.RecordAudit(ctx, shown)
}
