package store_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const dayMS = 86400000

type toolRules = map[string]rules.Tool

// reporter is a process that has reported its rules.
type reporter struct {
	*rules.Process
	b *bundle
}

func (b *bundle) reportAs(name string, r rules.Report) reporter {
	b.t.Helper()
	r.Role = cmp.Or(r.Role, "reconciler")
	login := map[string]*store.Store{"worker": b.worker, "dispatcher": b.dispatcher, "reconciler": b.reconciler}[r.Role]
	p := reporter{rules.On(login.Pool()).NewProcess(name, r), b}
	p.again(time.Hour)
	return p
}

func (b *bundle) reportTools(name string, tools toolRules) reporter {
	b.t.Helper()
	return b.reportAs(name, rules.Report{Tools: tools})
}

func (p reporter) again(ttl time.Duration) []string {
	p.b.t.Helper()
	differing, err := p.Report(p.b.ctx, ttl)
	p.b.noError(err)
	return differing
}

// reportFor makes the reports of a period, each after the given gap.
func (p reporter) reportFor(period, gap time.Duration) {
	p.b.t.Helper()
	p.again(time.Hour)
	for range period / gap {
		p.b.asSuperuser(`UPDATE leasehold.rule_reports SET counted_at = counted_at - $1::bigint * interval '1 ms'`, gap.Milliseconds())
		p.again(time.Hour)
	}
}

func (p reporter) outlastGrace() { p.b.t.Helper(); p.reportFor(time.Minute, 10*time.Second) }

func (b *bundle) fleetRules() rules.Fleet {
	b.t.Helper()
	fleet, err := rules.On(b.operator.Pool()).Fleet(b.ctx)
	b.noError(err)
	return fleet
}

func (b *bundle) wantRules(tool, want string) {
	b.t.Helper()
	if got := b.fleetRules().For(tool).String(); got != want {
		b.t.Errorf("the rules of %s are %q, want %q", tool, got, want)
	}
}

func (b *bundle) dismiss(process string) {
	b.t.Helper()
	b.dismissReports(rules.Dismissal{Process: process})
}

func (b *bundle) wantFinding(code string, want bool) {
	b.t.Helper()
	if found := b.found(); slices.ContainsFunc(found, func(f string) bool { return strings.HasPrefix(f, code) }) != want {
		b.t.Errorf("doctor finds %v; want %s: %t", found, code, want)
	}
}

func TestReportsCombineToTheStrictestRules(t *testing.T) {
	t.Parallel()
	b := setup(t)
	card, name := rules.Field{Part: "request", Field: "/card", Action: "encrypt"}, rules.Field{Part: "result", Field: "/name", Action: "mask"}
	old := b.reportTools("old", toolRules{
		"pay":  {Approval: true, OnceWithinMS: 1000, IntentKey: "/old", Repeat: "allow", Protected: []rules.Field{card}},
		"fs.*": {}, "fs.read": {}, "mail": {},
	})
	b.wantFinding("rules-differ", false)
	b.reportTools("new", toolRules{
		"pay":  {SecondPerson: true, OnceWithinMS: 2000, IntentKey: "/new", Repeat: "approve", Protected: []rules.Field{name}},
		"fs.*": {Approval: true}, "mail": {},
	})
	b.wantRules("pay", "approval, second_person, once_within 2s, intent_key /old, repeat approve, encrypt request/card, mask result/name")
	b.wantRules("fs.read", "approval")
	if got := fmt.Sprint(old.again(time.Hour)); got != "[fs.* fs.read pay]" {
		t.Errorf("the old process differs in %s", got)
	}
	b.wantFinding("rules-differ", true)
	if n := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'rules' AND actor = 'reconciler new'`); n != "3" {
		t.Errorf("%s changes are audited, want 3", n)
	}
}

func TestRuleLapsesOnlyAfterOthersHaveReportedWithoutIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	strict, lax := b.reportTools("strict", toolRules{"pay": {Approval: true}}), b.reportTools("lax", toolRules{"pay": {}})
	lax.outlastGrace()
	strict.again(0)
	b.reportTools("unrelated", toolRules{"mail": {}}).outlastGrace()
	lax.reportFor(time.Hour, time.Hour) // an outage
	b.noError(b.operator.SetGate(b.ctx, "no_dispatch", ann))
	lax.outlastGrace()
	b.wantRules("pay", "approval")
	b.noError(b.operator.SetGate(b.ctx, "open", ann))
	lax.outlastGrace()
	b.wantRules("pay", "")

	strict.again(time.Hour)
	b.wantRules("pay", "approval")
	b.dismiss("strict")
	strict.again(time.Hour)
	b.wantRules("pay", "")
}

func TestReportedApprovalHoldsQueuedAndNewCalls(t *testing.T) {
	t.Parallel()
	b := setup(t)
	queued, approved, byCreator := b.running().plan("s", "pay", classNone), b.running().needingApproval("pay"), b.running().needingApproval("pay")
	waiting := b.running().needingApproval("pay")
	approveAs := func(op store.NewOperation, name string) error {
		approval := approvalOf(op)
		approval.Actor.Name = name
		return b.operator.ApproveOperation(b.ctx, approval)
	}
	creator := b.text(`SELECT min(creators) FROM leasehold.agent_tasks`)
	b.noError(errors.Join(approveAs(approved, "approver"), approveAs(byCreator, creator)))
	b.reportTools("new", toolRules{"pay": {Approval: true, SeparateApprover: true}})
	if approveAs(waiting, creator) == nil {
		t.Error("the creator approved a call from before the rule")
	}
	b.wantHolds("approval", b.running().plan("s", "pay", classNone).ID)
	b.wantClaimed("pay") // this claim adds the rules
	b.wantClaimed("pay", approved.ID)
	b.wantHolds("approval", queued.ID, byCreator.ID)
	b.noError(approveAs(queued, "approver"))
	b.wantClaimed("pay", queued.ID)
	b.requireHealthy()
}

func (b *bundle) call(tool, capabilities, body string) refund {
	b.t.Helper()
	h := b.running()
	return h.refund(h.operation("s", tool, capabilities, body), "")
}

func (b *bundle) wantStopped(holder refund, repeats ...refund) {
	b.t.Helper()
	b.decideRepeats()
	for _, r := range repeats {
		if o := b.shown(r.ID); o.Status != protocol.OperationCancelled || o.Repeats != holder.ID {
			b.t.Errorf("%s is %s, and repeats %q", r.Body, o.Status, o.Repeats)
		}
	}
}

func TestReportedWindowGuardsTheCallsOfAnOldWorker(t *testing.T) {
	t.Parallel()
	b := setup(t)
	queued := b.call("pay", classNone, `{"invoice":1,"n":1}`)
	strict := b.reportTools("new", toolRules{"pay": {OnceWithinMS: dayMS, IntentKey: "/invoice"}})
	first, second, keyless := b.call("pay", classNone, `{"invoice":1,"n":2}`), b.call("pay", oncePerInvoice, `{"invoice":1}`), b.call("pay", classNone, `{}`)
	claimed := b.claim("pay", 10, ttl)
	if len(claimed) != 1 {
		t.Fatalf("claimed %d calls", len(claimed))
	}
	b.finish(claimed[0], protocol.OperationSucceeded)
	b.wantStopped(first, queued, second)
	b.wantHolds("rule", keyless.ID)
	b.requireHealthy()

	strict.again(0)
	b.reportTools("old", toolRules{"pay": {}}).outlastGrace()
	b.wantClaimed("pay", keyless.ID)
}

func TestStoredIntentKeyStandsUntilAllReportsAgree(t *testing.T) {
	t.Parallel()
	b := setup(t)
	old := b.reportAs("old", rules.Report{Tools: toolRules{"pay": {OnceWithinMS: dayMS}}})
	first := b.call("pay", `{"class":"none","max_request_ms":0,"once_within_ms":86400000}`, `{"invoice":1}`)
	b.finishNext("pay", protocol.OperationSucceeded)
	keyed := b.reportAs("new", rules.Report{Tools: toolRules{"pay": {OnceWithinMS: dayMS, IntentKey: "/invoice"}}})
	b.wantStopped(first, b.call("pay", oncePerInvoice, `{"invoice":1}`))
	old.again(0)
	keyed.outlastGrace()
	b.wantStopped(first, b.call("pay", oncePerInvoice, `{"invoice":1}`))
	b.wantFinding("intents-changed", false)
	b.dismiss("old")
	b.wantRules("pay", "once_within 24h0m0s, intent_key /invoice")
	b.wantFinding("intents-changed", true)
}

func TestRenamedToolKeepsItsIntents(t *testing.T) {
	t.Parallel()
	b := setup(t)
	once := rules.Tool{OnceWithinMS: dayMS, IntentKey: "/invoice"}
	b.reportTools("old", toolRules{"refund": once}).again(0)
	first := b.refunded("")
	b.reportTools("careless", toolRules{"repay": once})
	b.wantFinding("intents-changed", true)
	b.dismiss("careless")
	once.Formerly = "refund"
	b.reportTools("new", toolRules{"repay": once})
	b.wantStopped(first, b.call("repay", oncePerInvoice, `{"invoice":1}`))
	b.requireHealthy()
}

func TestReconcilerDeletesOnlyWhatAllReportsAllow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, tenant := range []string{"acme", "other"} {
		b.cancel(b.task(func(n *store.NewTask) { n.Tenant = tenant }))
	}
	b.age("3 hours")
	ages := []int64{0, time.Hour.Milliseconds()}
	b.reportAs("new", rules.Report{Retention: &rules.Retention{
		Tenants: []string{"acme", ""}, Workflows: []string{"", ""}, Queues: []string{"", ""}, ArchiveMS: ages, PurgeMS: ages,
	}}).again(0) // it is restarting
	moved, _, err := b.reconciler.ArchiveTasks(b.ctx, protocol.RunID{}, 10, purgeAfterAnHour, "reconciler")
	b.noError(err)
	purged := b.purge(purgeAfterAnHour, nil)
	forgotten := b.purge(nil, func(p *store.Purge) { p.ForgetAfter = time.Millisecond }).Forgotten
	if left := b.column(`SELECT tenant_id FROM leasehold.agent_runs`); moved.Tasks != 1 || purged.Tasks != 1 || forgotten != 0 || fmt.Sprint(left) != "[acme]" {
		t.Errorf("archived %d, purged %d, forgot %d, left %v", moved.Tasks, purged.Tasks, forgotten, left)
	}
	if n := b.purge(purgeAfterAnHour, func(p *store.Purge) { p.Actor = ann }).Tasks; n != 1 {
		t.Errorf("an operator purged %d tasks", n)
	}
}

func TestInputIsHiddenByItsToolsAndPlainFields(t *testing.T) {
	t.Parallel()
	b := setup(t)
	omits := rules.Tool{Protected: []rules.Field{{Part: "request", Field: "/to", Action: "omit-from-logs"}}}
	tools := toolRules{"email": omits, "crm.add": omits, "fs.*": omits, "pay": {Protected: []rules.Field{{Part: "request", Field: "/card", Action: "encrypt"}}}}
	const plain = `{"steps": [{"tool": "pay", "request": {"card": "4242"}}]}`
	hides := map[protocol.TaskID]bool{}
	for input, want := range map[string]bool{
		`{"steps": [{"tool": "signup", "request": {"email": "email", "tool": "email"}}]}`: false,
		`{"steps": [{"tool": "signup", "compensate": {"tool": "email"}}]}`:                true,
		`{"tools": ["crm.*"]}`:                       true,
		`{"tools": ["crm.list", "fs2.read"]}`:        false,
		`{"agents": {"a": {"tools": ["fs.write"]}}}`: true,
		plain: true,
		`{"steps": [{"tool": "pay", "request": {"$ref": "input#/a"}}], "a": {"card": 1}}`: true,
		`{"steps": [{"tool": "pay", "request": {"card": {"$sealed": {}}}}]}`:              false,
		`{"steps": [{"tool": "pay", "request": {"card": {"$ref": "first#/card"}}}]}`:      false,
	} {
		task := store.NewTask{TaskID: protocol.TaskID(protocol.NewOwner().String()), Workflow: "agent", Input: []byte(input)}
		if strings.HasPrefix(input, `{"steps"`) {
			task.Workflow = "plan"
		}
		b.task(func(n *store.NewTask) { *n = task })
		hides[task.TaskID] = want
	}
	b.reportTools("worker", tools) // the rules are newer than the tasks
	for task, want := range hides {
		hidden, err := b.operator.TasksWithHiddenFields(b.ctx, []protocol.TaskID{task})
		if err != nil || len(hidden) == 1 != want {
			t.Errorf("%s: hidden %v, %v", b.text(`SELECT input::text FROM leasehold.agent_runs WHERE task_id = $1`, task), hidden, err)
		}
	}
	b.wantFinding("input-unencrypted", true)
	if o := b.shown(b.call("email", classNone, `{"to":"ann"}`).ID); string(o.Hidden) != `{"request": ["/to"]}` {
		t.Errorf("the call of a worker without the rule hides %s", o.Hidden)
	}

	_, created := b.operator.CreateTasks(b.ctx, ann, []store.NewTask{{TaskID: "t", Workflow: "plan", Input: []byte(plain)}})
	_, submitted := b.db.Pool(t, "submitter").Exec(b.ctx, `SELECT leasehold.submit_task('t', 'plan', '`+plain+`')`)
	for _, err := range []error{created, submitted} {
		if err == nil || !strings.Contains(err.Error(), `field "/card" of tool pay must be encrypted`) {
			t.Errorf("a plain value: %v", err)
		}
	}
}

func TestUnexecutedCallNeedsAnOperatorAfterANewApproval(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknown(b.running(), "pay", classNone, "not_executed")
	taken := b.take("pay") // the rule comes between the reservation and the grant
	b.reportTools("new", toolRules{"pay": {Approval: true, SeparateApprover: true}})
	_, err := b.reconciler.GrantResend(b.ctx, taken.Claim, protocol.NewCallID(), ttl)
	b.noError(b.conclude(resolutionOf(taken, taken.Claim, protocol.OperationUnknown, "", "not_executed")))
	if !errors.Is(err, protocol.ErrNotAllowed) || b.shown(id).Attention == "" {
		t.Fatalf("the resend: %v, with the review reason %q", err, b.shown(id).Attention)
	}
	const factSQL = `SELECT (leasehold.operation_facts(run_id, 'default', ARRAY[operation_id], false) @> '[{"misses_rule":true}]')::text FROM leasehold.tool_operations`
	if b.text(factSQL) != "true" {
		t.Error("the run's facts do not say that the resends have stopped")
	}
	creator := store.Actor{Name: b.text(`SELECT creators FROM leasehold.agent_tasks`), Reason: "mine"}
	if err := b.operator.AuthorizeResend(b.ctx, id, 2, false, creator); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("the creator's resend: %v", err)
	}
	b.noError(b.operator.AuthorizeResend(b.ctx, id, 2, false, store.Actor{Name: "approver", Reason: "checked"}))
	b.grantResend(b.take("pay"), ttl)
}

func TestStrictestRepeatSettingBindsEveryConsole(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded("")
	q := dbquery.CallQuery{Tenant: "default", Tool: "refund", Capabilities: first.Capabilities, Request: first.Body, Digest: first.Digest}
	q.Receipt = b.text(`SELECT leasehold.turn_receipt(i) FROM leasehold.operation_intents i`)
	for _, repeat := range []string{"allow", "approve", "never"} {
		b.reportTools(repeat, toolRules{"refund": {Repeat: repeat}})
		found, err := dbquery.FindCall(b.ctx, b.operator.Pool(), q)
		if err != nil || found.Approval != (repeat == "approve") || (found.NextTask == "") != (repeat == "never") {
			t.Errorf("%s: %+v, %v", repeat, found, err)
		}
	}
}

func TestAmendmentWaitsWhileTheEncryptionOfIntentsChanges(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.refund("")
	for _, sealing := range []string{`{"key":1}`, `{"key":2}`} {
		b.reportAs(sealing, rules.Report{Tools: toolRules{"refund": {OnceWithinMS: dayMS, IntentKey: "/invoice", IntentSealing: sealing}}})
	}
	amendment := store.Amendment{OperationID: op.ID, Digest: op.Digest, Request: []byte(`{"invoice":2}`), Actor: ann}
	if _, err := b.operator.AmendOperation(b.ctx, amendment); !errors.Is(err, protocol.ErrInvalid) {
		t.Fatalf("before the dismissal: %v", err)
	}
	b.dismiss(`{"key":1}`)
	_, err := b.operator.AmendOperation(b.ctx, amendment)
	b.noError(err)
}

func TestNewSecondPersonRuleCoversAnUnknownOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknown(b.running(), "pay", classNone, "unknown")
	b.reportTools("new", toolRules{"pay": {SecondPerson: true}})
	if err := b.markHappened(id, "p1"); b.status(id) != "unknown" || b.shown(id).Proposal == nil {
		t.Errorf("after one operator's decision it is %s: %v", b.status(id), err)
	}
}

func TestWorkerWithAnotherDigestKeyWaits(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, key := range []string{"old", "new"} {
		report := rules.Report{Role: "worker", Tools: toolRules{"pay": {OnceWithinMS: dayMS, IntentSealing: key}}}
		worker := reporter{rules.On(b.worker.Pool()).NewProcess(key, report), b}
		worker.again(time.Hour)
		inForce := worker.InForce(b.ctx)
		if rule := inForce.Missing("pay", "request", worker.Own("pay")); (rule != "") != (key == "new") {
			t.Errorf("%s key: it lacks %q", key, rule)
		}
	}
}

func TestIntentThatASubmitterEncryptedOtherwiseWaits(t *testing.T) {
	t.Parallel()
	b := setup(t)
	report := func(name, sealing string) {
		b.reportAs(name, rules.Report{Tools: toolRules{"refund": {OnceWithinMS: dayMS, IntentKey: "/invoice", IntentSealing: sealing}}})
	}
	call := func(key string) refund {
		return b.call("refund", oncePerInvoice, `{"invoice":{"$sealed":{"box":"AA","for":"once#","mac":"`+key+strings.Repeat("a", 32)+`","v":1}}}`)
	}
	report("plain", `{}`)
	early, other := call("1."), call("2.")
	if holds := b.shown(early.ID).Hold + b.shown(other.ID).Hold; holds != "rulerule" {
		t.Fatalf("before the rule: holds %q", holds)
	}
	report("encrypting", `{"fields":["/invoice"],"key":1}`)
	b.dismiss("plain")
	early.send(protocol.OperationSucceeded)
	if hold := b.shown(other.ID).Hold; hold != "rule" {
		t.Errorf("with another key: hold %q", hold)
	}
}

func TestLostRulesReturnBeforeTheGateOpens(t *testing.T) {
	t.Parallel()
	b := setup(t)
	pool := b.open("worker", nil).Pool()
	process := rules.On(pool).NewProcess("new", rules.Report{Role: "worker", Tools: toolRules{"pay": {Approval: true}}})
	b.noError(process.Run(b.ctx, slog.New(slog.DiscardHandler), func(int) {}, func(ctx context.Context) error {
		b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'closed'; DELETE FROM leasehold.process_reports; DELETE FROM leasehold.tool_rules`)
		pool.Reset()
		b.until("the rule is back", func() bool { return pool.Ping(ctx) == nil && b.fleetRules().For("pay").Approval })
		return nil
	}))
}
