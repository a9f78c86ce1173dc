//go:build ci

package store_test

import (
	"errors"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The rules that a process reports for a trial's tool.
const (
	noRule       = `{}`
	approvalRule = `{"approval":true}`
	hourWindow   = `{"once_within_ms":3600000}`
	dayWindow    = `{"once_within_ms":86400000}`
	keyedWindow  = `{"once_within_ms":86400000,"intent_key":"/invoice"}` // no request has that field
	weekWindow   = `{"once_within_ms":604800000}`
)

// ruleChange is a transaction that changes a tool's rules.
type ruleChange struct {
	// live and stopped are the rules that the processes of those names have reported before, if any.
	live, stopped string
	// sql has TOOL in place of the tool's name.
	sql string
}

var ruleChanges = map[string]ruleChange{
	"add a window":            {sql: reportSQL("new", dayWindow)},
	"add a disputed window":   {live: noRule, sql: reportSQL("new", dayWindow)},
	"add an intent key":       {sql: reportSQL("new", keyedWindow)},
	"add an approval":         {live: dayWindow, sql: reportSQL("new", approvalRule)},
	"shorten a window":        {live: hourWindow, stopped: dayWindow, sql: lapseSQL + renewSQL},
	"dispute a window":        {live: dayWindow, sql: reportSQL("new", noRule)},
	"dismiss a window":        {live: noRule, stopped: dayWindow, sql: dismissSQL("stopped")},
	"dismiss the only report": {stopped: dayWindow, sql: dismissSQL("stopped")},
	"dismiss an intent key":   {live: hourWindow, stopped: keyedWindow, sql: dismissSQL("stopped")},
	"dismiss an approval":     {live: noRule, stopped: approvalRule, sql: dismissSQL("stopped")},
}

const (
	lapseSQL = `UPDATE leasehold.rule_reports SET outlived = '1 minute';`
	renewSQL = `SELECT leasehold.renew_report(process_id, role, 3600000) FROM leasehold.process_reports WHERE expires_at > now();`
)

func reportSQL(process, rules string) string {
	return `SELECT leasehold.report_rules(md5('` + process + `')::uuid, '` + process + `', 'reconciler', '{"TOOL":` + rules + `}', 3600000);`
}

func stopSQL(process string) string {
	return `SELECT leasehold.renew_report(md5('` + process + `')::uuid, 'reconciler', 0);`
}

func dismissSQL(process string) string {
	return `SELECT leasehold.dismiss_report('` + process + `', 'ann', 'a test');`
}

// ruleDecision prepares a trial, and returns the store's call that reads the rules.
type ruleDecision func(r *ruleTrial) (decide func() error)

// ownWindow is the capabilities of a call whose worker has dayWindow itself.
const ownWindow = `{"class":"none","once_within_ms":86400000}`

var ruleDecisions = map[string]ruleDecision{
	"register": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		return r.registration(classNone)
	},
	"register with the worker's own window": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		return r.registration(ownWindow)
	},
	"fan out": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		return r.fanOut
	},
	"claim": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		r.noError(r.registration(classNone)())
		r.decideRepeats()
		return r.claimAll
	},
	"claim calls that are older than the rules": func(r *ruleTrial) func() error {
		r.noError(r.registration(classNone)())
		r.reportEarlierRules()
		return r.claimAll
	},
	// A batch of repeats is a series of decisions, so these trials have one call.
	"judge a repeat": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		r.run.plan("a", r.tool, ownWindow)
		return r.judgeRepeats
	},
	"judge a repeat whose window was shortened": func(r *ruleTrial) func() error {
		r.reportEarlierRules()
		r.exec(reportSQL("longest", weekWindow) + stopSQL("longest"))
		r.run.plan("a", r.tool, classNone)
		r.exec(dismissSQL("longest"))
		return r.judgeRepeats
	},
	"resend": func(r *ruleTrial) func() error {
		r.run.plan("a", r.tool, classNone)
		refused := result(r.claim(r.tool, 1, ttl)[0], protocol.OperationUnknown)
		refused.Basis, refused.Result, refused.RemoteID = "not_executed", nil, ""
		r.noError(r.complete(refused).Err)
		claim := r.take(r.tool).Claim
		r.reportEarlierRules()
		return func() error {
			if _, err := r.reconciler.GrantResend(r.ctx, claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) {
				return err
			}
			return nil
		}
	},
}

// entries returns the plans of two calls, which both repeat the trial's earlier call.
func (r *ruleTrial) entries(capabilities string) (entries []store.Write) {
	for _, step := range []string{"a", "b"} {
		entry := r.run.planEntry(step, capabilities, `{"amount":1}`)
		entry.Operations[0].Tool = r.tool
		entries = append(entries, entry)
	}
	return entries
}

// registration returns a function that registers both calls in one journal entry.
func (r *ruleTrial) registration(capabilities string) func() error {
	entries := r.entries(capabilities)
	entries[0].Operations = slices.Concat(entries[0].Operations, entries[1].Operations)
	return func() error { return r.worker.Commit(r.ctx, r.run.sharing(entries[0])).Err }
}

func (r *ruleTrial) fanOut() error {
	err := r.worker.Commit(r.ctx, r.run.sharing(r.entries(classNone)...)).Err
	if errors.Is(err, protocol.ErrInvalid) {
		r.unshared = true
		return nil
	}
	return err
}

func (r *ruleTrial) claimAll() (err error) {
	r.claims, err = r.dispatcher.ClaimOperations(r.ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{r.tool: 10}, TTL: ttl})
	return err
}

func (r *ruleTrial) judgeRepeats() error {
	_, err := r.worker.Pool().Exec(r.ctx, `SELECT leasehold.decide_repeats()`)
	return err
}
