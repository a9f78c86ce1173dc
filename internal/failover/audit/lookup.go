package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// maxUnanswered is the number of failed queries in a row after which a tool is taken to be down.
const maxUnanswered = 5

// lookUpHeldCalls looks up the held calls that this audit has not looked up yet, and those whose next query is due. It
// returns how many it has recorded as succeeded, and how many must be queried again after their tool's settle window.
func (a *Auditor) lookUpHeldCalls(ctx context.Context) (recorded, settling int, err error) {
	names, err := a.st.OpenTools(ctx)
	slices.Sort(names)
	for _, name := range names {
		held, err := a.st.HeldSinceFailover(ctx, name)
		if err != nil {
			return 0, 0, err
		}
		for _, entry := range held {
			d := a.findingOf(entry)
			if !d.held || !d.again.IsZero() && time.Now().After(d.again) {
				if err := a.lookUp(ctx, d, entry); err != nil {
					return 0, 0, err
				}
				if d.isRecorded() {
					recorded++
				}
			}
			if !d.again.IsZero() {
				settling++
			}
		}
	}
	return recorded, settling, err
}

// findingOf returns the finding of a held call, and creates one if needed. A listed effect can have the call's id and yet be
// recorded as the effect of another operation. The call then gets a new finding, instead of sharing the finding of that effect.
func (a *Auditor) findingOf(entry store.LedgerEntry) *Difference {
	key := auditedCall{entry.Tool, entry.OperationID}
	if d := a.byCall[key]; d == nil || d.accounted && !d.held {
		a.byCall[key] = &Difference{Tool: entry.Tool, Operation: entry.OperationID}
		a.found = append(a.found, a.byCall[key])
	}
	return a.byCall[key]
}

func (d *Difference) isRecorded() bool { return slices.Contains(d.Apply, "record") }

// lookup is the search for one held call.
type lookup struct {
	*Auditor

	finding *Difference
	call    dbquery.HeldCall
	tool    tools.Tool
	policy  *datapolicy.Policy
	// ownsID is set if an effect that the service has under the call's id must come from this same request. call.Fixed is
	// stronger: it also means that the lost history could not have sent the request under another id.
	ownsID bool
	// protects has the tool's data rules, for store.ListedEffect.
	protects json.RawMessage
	request  tools.Request
	protect  func(tools.Outcome) tools.Outcome
}

// lookUp looks for a held call in its tool's list, and by its query if the list gives no usable result.
func (a *Auditor) lookUp(ctx context.Context, d *Difference, entry store.LedgerEntry) error {
	settings, _ := a.cfg.Tool(entry.Tool)
	sender := a.senders[settings.Name]
	reader, err := json.Marshal(sender)
	if err != nil {
		return err
	}
	call, err := a.st.ReadHeldCall(ctx, entry.OperationID, reader)
	if err != nil {
		return err
	}
	d.held = true
	d.pending = false
	d.again = time.Time{}
	if call.Task == "" || call.Settled {
		d.accounted = true
		return nil
	}
	d.Task = call.Task
	d.Status = string(call.Status)
	l := lookup{Auditor: a, finding: d, call: call, policy: settings.Data}
	if l.protects, err = json.Marshal(sender.Protects); err != nil {
		return err
	}
	if l.ownsID, err = l.idProvesRequest(ctx); err != nil {
		return err
	}
	unopened := l.open(entry.Tool, entry.OperationID)
	_, hasList := l.tool.Adapter.(tools.Lister)
	canQuery := l.tool.Capabilities.Query && unopened == nil
	switch {
	case d.effect != nil:
		if err := l.takeListed(ctx, unopened == nil); err != nil || d.isRecorded() || !canQuery || !l.ownsID {
			return err
		}
	case a.listed[entry.Tool] && l.mayOutlastList():
		l.unsure(auditAgainAt(time.Now().Add(call.SettleLeft)), true)
		return nil
	case a.listed[entry.Tool] && !a.since.After(call.FirstSentAt):
		l.absent(auditNotListed, "planned at "+textfmt.Timestamp(entry.CreatedAt))
		return nil
	case hasList && !a.listed[entry.Tool]: // reading the list has failed, and that error is reported once for all the tool's calls
		d.accounted = true
		d.pending = true
		return nil
	case canQuery:
	case hasList:
		l.unsure("--since does not cover the lost period", true)
		return nil
	default:
		l.unsure(cmp.Or(unopened, errors.New("its tool has neither a list nor a query")).Error(), false)
		return nil
	}
	return l.query(ctx)
}

// idProvesRequest reports whether an effect with this call's id must come from this call's request. It asks the database, and
// changes nothing.
func (l *lookup) idProvesRequest(ctx context.Context) (bool, error) {
	if l.call.Fixed {
		return true, nil
	}
	effect := store.ListedEffect{OperationID: l.finding.Operation, Tool: l.finding.Tool, Capabilities: l.call.Capabilities}
	verdict, err := l.st.AuditEffect(ctx, effect, nil)
	return verdict.SameCall, err
}

// mayOutlastList reports whether a long call of the lost history may have been running when its tool's list was read.
func (l *lookup) mayOutlastList() bool {
	return isLong(l.cfg, l.tool) && l.call.SettleLeft+time.Since(l.began) > 0
}

// isLong reports whether the tool's calls can run for longer than the dispatcher's claim TTL. Before operators acknowledge a
// failover, they wait only for shorter calls to end (InFlightLimit). So a long call may still be running during the audit.
func isLong(cfg *config.Config, tool tools.Tool) bool {
	ttl := cfg.Dispatcher.ClaimTTL
	return !toolcall.IsResumable(tool) && toolcall.ClaimLength(tool, ttl, cfg.Dispatcher.SendMargin) > ttl
}

// InFlightLimit returns how long a call can still be in flight after the old database has stopped. A sender can start a call
// until its claim expires, and the request then takes its own time. The limit ignores the request time of read-only tools, and
// of those for which isLong is true.
func InFlightLimit(cfg *config.Config, reg *tools.Registry) time.Duration {
	claim := max(cfg.Dispatcher.ClaimTTL, cfg.Reconciler.ClaimTTL)
	var request time.Duration
	for _, name := range reg.Names() {
		if tool, _ := reg.Get(name); !tool.Capabilities.ReadOnly && !isLong(cfg, tool) {
			// The old database may have renewed the claim of a resumable call just before it stopped.
			request = max(request, tool.Capabilities.MaxRequest()+max(0, tool.Capabilities.Heartbeat()-claim))
		}
	}
	return claim + request
}

// open prepares the request, unless this configuration could expose its protected fields.
func (l *lookup) open(tool string, id protocol.OperationID) (err error) {
	var configured bool
	l.tool, configured = l.reg.Get(tool)
	switch {
	case !configured:
		return errors.New("its tool is not configured here")
	case l.call.LacksDataRule || l.policy != nil && l.tool.Guard == nil:
		return errors.New("this configuration lacks a data rule or a key of its tool")
	}
	l.request, err = toolcall.LostRequest(tool, id, l.call)
	if err == nil {
		l.request, l.protect, err = toolcall.Open(l.tool, l.request)
	}
	return err
}

func (l *lookup) takeListed(ctx context.Context, opened bool) error {
	effect := *l.finding.effect
	if opened && l.coversEntry(effect.Result) {
		effect.Result = string(l.protect(tools.Outcome{Kind: tools.Succeeded, Result: json.RawMessage(effect.Result)}).Result)
	} else {
		effect.Result = ""
	}
	return l.take(ctx, effect)
}

// coversEntry reports whether the data policy can remove every protected value from entry, a result from the tool's list. The
// policy knows only the values of this call's request, so the entry must belong to that request. The entry must also have every
// result field that the policy masks or encrypts. Otherwise the value may be in a field that the policy does not know.
func (l *lookup) coversEntry(entry string) bool {
	if l.policy == nil {
		return true
	}
	for field, action := range l.policy.Result {
		_, missing := protocol.Lookup(json.RawMessage(entry), field)
		if missing != nil && (action == datapolicy.ActionMask || action == datapolicy.ActionEncrypt) {
			return false
		}
	}
	return l.ownsID && entry != ""
}

// take passes an effect that was found to the database. The caller has already applied the data policy to its result.
func (l *lookup) take(ctx context.Context, effect tools.Effect) error {
	if l.policy != nil {
		effect.RemoteID = ""
	}
	listed, _ := listedEffect(l.tool, l.sealer, effect) // judgeListed has reported an invalid intent
	if l.policy != nil {
		listed.Protects = l.protects
	}
	if l.ownsID && l.finding.effect == nil {
		listed.Request = l.call.Body
		listed.Digest = l.call.Digest
	}
	l.finding.Verdict = auditHappened
	l.finding.RemoteID = cmp.Or(l.finding.RemoteID, effect.RemoteID)
	return l.judge(ctx, l.finding, listed)
}

func (l *lookup) query(ctx context.Context) error {
	outcome, failure := l.ask(ctx)
	if l.unanswered[l.finding.Tool] <= maxUnanswered {
		l.failedLookups = errors.Join(l.failedLookups, failure)
	}
	switch {
	case outcome.Kind == tools.Succeeded:
		effect := tools.Effect{OperationID: l.finding.Operation, RemoteID: cmp.Or(l.finding.RemoteID, outcome.RemoteID), At: time.Now()}
		if l.ownsID && len(outcome.Result) == 0 {
			effect.Result = "null"
		} else if l.ownsID && json.Valid(outcome.Result) {
			effect.Result = string(outcome.Result)
		}
		err := l.take(ctx, effect)
		if l.finding.accounted {
			l.finding.accounted = false
			l.unsure("another call has the effect with its id", false)
		}
		return err
	case l.finding.effect != nil: // the list has shown that it happened
	case outcome.Kind == tools.InProgress:
		l.unsure("the service is still working on it: audit again later", true)
	case outcome.Kind == tools.KeyConflict:
		l.unsure("the service has another request under its id", false)
	case outcome.Kind == tools.Rejected:
		l.unsure("the service has rejected a request under its id", false)
	case outcome.Kind != tools.Absent:
		l.unsure("its query has failed", true)
	case l.call.SettleLeft > 0 && (l.call.Fixed || isLong(l.cfg, l.tool)):
		l.finding.again = time.Now().Add(l.call.SettleLeft)
		l.unsure(auditAgainAt(l.finding.again), true)
	case !l.call.Fixed:
		l.unsure("its id is not found, but the workflow or model may have used another id or taken another branch", false)
	default:
		l.absent(auditNotFound, "")
	}
	return nil
}

// ask makes one query, at the tool's rate. The error says why the outcome is unknown.
func (l *lookup) ask(ctx context.Context) (tools.Outcome, error) {
	name := l.finding.Tool
	querier, ok := l.tool.Adapter.(tools.Querier)
	if !ok {
		return tools.Outcome{Kind: tools.Unknown}, nil
	}
	if l.unanswered[name] >= maxUnanswered {
		l.unanswered[name]++
		return tools.Outcome{Kind: tools.Unknown}, fmt.Errorf("tool %s: it was not queried after %d failures", name, maxUnanswered)
	}
	if rate := cmp.Or(l.tool.Rate.PerSecond, l.tool.Fleet.Rate.PerSecond); rate > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(float64(time.Second) / rate)):
		}
	}
	ctx, stop := context.WithTimeout(ctx, l.cfg.Reconciler.ClaimTTL)
	defer stop()
	outcome := l.protect(usercall.Redacted(ctx, l.request, recovering(querier)))
	if outcome.Kind != tools.Unknown {
		l.unanswered[name] = 0
		return outcome, nil
	}
	l.unanswered[name]++
	// An audit stores no evidence, so return the tool's own error text. Omit the text if
	// the tool has a data policy, because it may contain protected values.
	var evidence struct{ Error string }
	if l.tool.Guard == nil {
		_ = json.Unmarshal(outcome.Answer, &evidence) // not every adapter has this member
	}
	return outcome, fmt.Errorf("tool %s: query %s: %s", name, l.finding.Operation, cmp.Or(evidence.Error, outcome.Detail))
}

// absent sets the finding of a call that the service does not have. The call is not failed: it stays held, and is sent
// after "failover release". If the call may have been sent with other tool settings, its absence proves nothing, so the
// verdict is MayHaveHappened.
func (l *lookup) absent(verdict, detail string) {
	l.finding.Verdict = verdict
	l.finding.Detail = detail
	if l.call.OtherSender {
		l.unsure("it is not found, but may have been sent with other settings", false)
	}
}

func auditAgainAt(visible time.Time) string {
	return "the service may not show it before " + textfmt.Timestamp(visible) + ": audit again then"
}

// unsure reports that the call may have happened, so that an operator must decide. pending says that a later audit may find out
// more. "failover release" then skips the call until that audit.
func (l *lookup) unsure(why string, pending bool) {
	l.finding.Verdict = MayHaveHappened
	l.finding.Detail = why
	l.finding.pending = pending
}

// recovering returns a query whose panic is an inconclusive outcome. A reconciler makes lookups too, and must not crash.
func recovering(querier tools.Querier) func(context.Context, tools.Request) tools.Outcome {
	return func(ctx context.Context, req tools.Request) (o tools.Outcome) {
		defer func() {
			if recover() != nil { // the value may hold a secret
				const detail = "the adapter panicked"
				o = tools.Outcome{Kind: tools.Unknown, Detail: detail, OwnDetail: detail}
			}
		}()
		return querier.Query(ctx, req)
	}
}
