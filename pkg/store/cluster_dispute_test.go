package store_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) dismissReports(q rules.Dismissal) rules.Dismissed {
	b.t.Helper()
	done, err := rules.On(b.operator.Pool()).Dismiss(b.ctx, q, ann.Name, ann.Reason)
	b.noError(err)
	return done
}

func (b *bundle) wantCause(id protocol.OperationID, texts ...string) {
	b.t.Helper()
	facts, err := dbquery.NamedRunFacts(b.ctx, b.operator.Pool(), []protocol.RunID{b.shown(id).RunID})
	b.noError(err)
	cause := fmt.Sprint(causes.NewDiagnosis(facts, store.LiveWorkers{}, false).CauseOf(facts[0]))
	for _, text := range texts {
		if !strings.Contains(cause, text) {
			b.t.Errorf("the cause lacks %q: %s", text, cause)
		}
	}
}

func TestDisputedWindowHoldsARepeatUntilProcessesAgree(t *testing.T) {
	t.Parallel()
	for _, isStray := range []bool{true, false} {
		b := setup(t)
		lax := b.reportTools("lax", toolRules{"pay": {}})
		strict := b.reportTools("strict", toolRules{"pay": {OnceWithinMS: dayMS, IntentKey: "/customer"}})
		first, second := b.call("pay", classNone, `{"customer":1,"n":1}`), b.call("pay", classNone, `{"customer":1,"n":2}`)
		b.finishNext("pay", protocol.OperationSucceeded)
		b.decideRepeats()
		b.wantHolds("repeat", second.ID)
		b.wantCause(second.ID, "once_within comes from reconciler strict", "stop that process")
		if isStray {
			strict.again(0)
			b.wantCause(second.ID, "tool dismiss --tool 'pay' --dry-run")
			lax.outlastGrace()
			b.decideRepeats()
			b.wantClaimed("pay", second.ID)
			b.requireHealthy()
		} else {
			lax.again(0)
			b.wantStopped(first, second)
		}
	}
}

func TestWindowThatIsDismissedDuringADecisionStopsNoCall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportTools("lax", toolRules{"pay": {}})
	stray := b.reportTools("stray", toolRules{"pay": {OnceWithinMS: dayMS}})
	b.call("pay", classNone, `{}`)
	second := b.call("pay", classNone, `{}`)
	b.finishNext("pay", protocol.OperationSucceeded)
	stray.again(0)

	// The decision reads this table after the rules, and before it stops the call.
	release := b.hold(`LOCK TABLE leasehold.intent_resources`)
	done := make(chan error, 1)
	go func() {
		_, err := b.worker.DecideRepeats(b.ctx)
		done <- err
	}()
	b.until("the decision waits", func() bool {
		return b.waits("decide_repeats")
	})
	b.dismiss("stray")
	release()
	b.noError(<-done)
	b.decideRepeats()
	b.wantClaimed("pay", second.ID)
}

func TestWindowThatIsDismissedDuringARegistrationStopsNoCall(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"shop.pay", "shop.*"} {
		t.Run(subject, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.reportTools("lax", toolRules{subject: {}})
			b.reportTools("stray", toolRules{"shop.pay": {OnceWithinMS: dayMS}}).again(0)
			b.call("shop.pay", classNone, `{}`)
			b.finishNext("shop.pay", protocol.OperationSucceeded)

			commit := b.hold(`SELECT leasehold.dismiss_report('stray', $1, $2)`, ann.Name, ann.Reason)
			registered := make(chan protocol.OperationID, 1)
			go func() {
				defer close(registered)
				registered <- b.call("shop.pay", classNone, `{}`).ID
			}()
			b.until("the registration has ended or waits", func() bool {
				return len(registered) == 1 || b.waits("commit_")
			})
			commit()
			second := <-registered
			b.decideRepeats()
			b.wantClaimed("shop.pay", second)
		})
	}
}

func TestOpenRegistrationDelaysNoDismissal(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportTools("lax", toolRules{"pay": {}})
	b.reportTools("stray", toolRules{"pay": {OnceWithinMS: dayMS}}).again(0)
	b.hold(`SELECT leasehold.await_relaxation()`)
	if done := b.dismissReports(rules.Dismissal{Process: "stray"}); len(done.Changes) != 1 {
		t.Errorf("the dismissal has changed %v, want the rules of one tool", done.Changes)
	}
}

func TestRestartingRoleGoesOnDisputingAWindow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportTools("lax", toolRules{"pay": {}}).again(0)
	b.reportAs("stray", rules.Report{Role: "worker", Tools: toolRules{"pay": {OnceWithinMS: dayMS}}})
	b.call("pay", classNone, `{}`)
	repeat := b.call("pay", classNone, `{}`)
	b.finishNext("pay", protocol.OperationSucceeded)
	b.decideRepeats()
	b.wantHolds("repeat", repeat.ID)
}

func TestSurvivorThatARuleHasHeldAwaitsTheRelease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportTools("stray", requiring("new"))
	h := b.running()
	op := h.operation("s", "pay", keyed, `{}`)
	op.Hold = "schema,"
	h.planWith(op, "")
	b.loseHistory()
	b.dismiss("stray")
	b.wantHolds("failover", op.ID)
	b.releaseTool("")
	b.wantClaimed("pay", op.ID)
}

func requiring(field string) toolRules {
	return toolRules{"pay": {ChecksInput: true, InputSchema: `{"required":["` + field + `"]}`}}
}

func TestMisfitIsOfAnotherSignatureUnlessTheCallersRefusesIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	check := func(callers string, want bool) {
		t.Helper()
		misfit, refused := errors.AsType[rules.MisfitError](rules.On(b.worker.Pool()).CheckRequest(b.ctx, "pay", "", []byte(`{}`), false))
		if !refused || misfit.IsOfOtherSignature(callers) != want {
			t.Errorf("caller %q: refused %t, of another signature %t", callers, refused, !want)
		}
	}
	b.reportTools("handwritten", requiring("n"))
	check("new", false)
	b.reportTools("printed", toolRules{"pay": {ChecksInput: true, InputSchema: `{"$comment":"leasehold-signature:old","required":["n"]}`}})
	check("new", true)
	check("old", false)
	check("", false)
}

func TestMisfitWaitsUntilASchemaFits(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const request = `{"old":1}`
	holds := func(created time.Time) bool {
		misfit, refused := errors.AsType[rules.MisfitError](rules.On(b.worker.Pool()).CheckRequest(b.ctx, "pay", "", []byte(request), false))
		if !refused {
			t.Fatal("the request fits")
		}
		return misfit.Holds(created)
	}
	earlier, later := time.Now().Add(-time.Minute), time.Now().Add(time.Minute)
	lax, strict := b.reportTools("lax", toolRules{"pay": {}}), b.reportTools("strict", requiring("new"))
	if !holds(later) {
		t.Error("a disputed schema fails a call")
	}
	lax.again(0)
	strict.again(time.Hour)
	if !holds(earlier) || holds(later) {
		t.Error("only an earlier task's call must wait")
	}

	h := b.running()
	op := h.operation("s", "pay", classNone, request)
	op.Hold = "schema,approval"
	h.planWith(op, "")
	b.wantHolds("approval rule", op.ID)
	b.noError(b.operator.ApproveOperation(b.ctx, approvalOf(op)))
	b.wantCause(op.ID, "input_schema comes from reconciler strict", "operation amend")
	for _, step := range [][2]string{{"other", "rule"}, {"old", ""}} {
		b.reportTools(step[0], requiring(step[0]))
		b.noError(rules.On(b.reconciler.Pool()).CheckHeldRequests(b.ctx))
		b.wantHolds(step[1], op.ID)
	}
}

func TestDismissalOfStaleReportsKeepsIntentsUnlessAsked(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, name := range []string{"a", "b"} {
		b.reportAs(name, rules.Report{Tools: toolRules{
			"pay": {OnceWithinMS: dayMS, IntentKey: "/old"}, "mail": {Approval: true, Sender: name}, "post": {Approval: true},
		}}).again(0)
	}
	live := b.reportAs("new", rules.Report{Tools: toolRules{"pay": {OnceWithinMS: dayMS, IntentKey: "/new"}}})
	want := func(q rules.Dismissal, want string) {
		t.Helper()
		if done := b.dismissReports(q); fmt.Sprint(done.Ends(), done.Kept) != want {
			t.Errorf("%+v ends %q and keeps %q", q, done.Ends(), done.Kept)
		}
	}
	if sources := fmt.Sprint(b.fleetRules().Sources); !strings.Contains(sources, "mail approval reconciler a true") {
		t.Errorf("sources: %s", sources)
	}
	want(rules.Dismissal{DryRun: true}, "[mail: approval post: approval] [pay]")
	want(rules.Dismissal{Tool: "mail"}, "[mail: approval] []")
	want(rules.Dismissal{}, "[post: approval] [pay]")
	want(rules.Dismissal{ChangeIntents: true}, "[pay: intent_key /old pay: its stored intents, so that an earlier call no longer stops its repeat] []")
	live.again(0)
	want(rules.Dismissal{}, "[] [pay]")
	want(rules.Dismissal{ChangeIntents: true}, "[pay: once_within 24h0m0s pay: intent_key /new] []")

	b.reportTools("loose", requiring("old")).again(0)
	b.reportTools("strict", requiring("new"))
	want(rules.Dismissal{}, "[pay: an input_schema, so that calls which fit no other wait for an amendment] []")
}
