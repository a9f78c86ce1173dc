package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// lostInputs is the id of the confirmation's subject.
const lostInputs = ""

func (b *bundle) subject(id string) dbquery.Subject {
	b.t.Helper()
	subjects, err := b.recovery().RecoverySubjects(b.ctx, 0)
	b.noError(err)
	for _, s := range subjects {
		if s.ID == id {
			return s
		}
	}
	return dbquery.Subject{}
}

// wantQuestion compares the finding and the answers. "" means that there is no question.
func (b *bundle) wantQuestion(id, want string) {
	b.t.Helper()
	s := b.subject(id)
	if got := strings.TrimSuffix(s.Finding+": "+strings.Join(s.Answers, " "), ": "); got != want {
		b.t.Errorf("the question about %s is %q, want %q", id, got, want)
	}
}

func (b *bundle) wantAnswered(s dbquery.Subject, answer, actor, want string) {
	b.t.Helper()
	if got, err := b.recovery().AnswerSubject(b.ctx, s, answer, nil, actor, "checked"); err != nil || got != want {
		b.t.Fatalf("%s for %+v: %s, %v; want %s", answer, s, got, err, want)
	}
}

func (b *bundle) answer(id, answer string) {
	b.t.Helper()
	b.wantAnswered(b.subject(id), answer, ann.Name, "ok")
}

// wantInRecovery makes a reconciler's pass, and compares the root tasks that are left.
func (b *bundle) wantInRecovery(want string) {
	b.t.Helper()
	_, err := b.lookups().Advance(b.ctx, "")
	b.noError(err)
	if got := b.text(`SELECT coalesce(string_agg(DISTINCT leasehold.family_root(task_id), ' '), '') FROM leasehold.failover_tasks`); got != want {
		b.t.Errorf("in recovery: %q, want %q", got, want)
	}
}

func TestConfirmationReleasesOnlyIdleFamilies(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("idle").parkForGo()
	signalled, moved := b.runningAs("signalled"), b.runningAs("moved")
	signalled.parkForGo()
	unapproved, approved := b.runningAs("unapproved").needingApproval("s"), b.runningAs("approved").needingApproval("s")
	b.startRecovery()
	b.signal(signalled.lease.RunID, "go")
	b.approve(approved)
	moved.parkForGo()
	b.wantQuestion(string(unapproved.ID), "")
	b.wantInRecovery("approved idle moved signalled unapproved")

	b.answer(lostInputs, "repeated")
	b.wantInRecovery("approved moved signalled")
	b.wantHolds("approval", unapproved.ID)
	b.wantQuestion(string(approved.ID), "no lookup: happened refused stopped")
	b.wantQuestion("signalled", "pending")
	b.answer("moved", "stopped")
	b.answer(string(approved.ID), "stopped")
	b.wantClaimed("pay", approved.ID)
	b.cancel(signalled.lease.RunID)
	b.wantInRecovery("")
	b.wantRecoveryWork(false)
}

func TestFamilyIsReleasedOnceAllItsCallsHaveStopped(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("order")
	b.startRecovery()
	b.answer(lostInputs, "repeated")
	_, child := b.child(h, "child")
	own := h.plan("own", "mail", classNone)
	b.answer(string(own.ID), "stopped")
	below := child.plan("below", "post", withLookup)
	b.wantQuestion(string(below.ID), "pending")
	b.lookUp("post", "absent")
	b.wantInRecovery("order")
	b.wantHolds("failover", own.ID, below.ID)

	b.answer(string(below.ID), "stopped")
	b.wantHolds("", own.ID, below.ID, h.plan("next", "pay", classNone).ID)
	// The lost history may have had this rejection too, and then have made the fallback.
	b.finishNext("mail", protocol.OperationFailedFinal)
	b.wantHolds("failover", h.plan("fallback", "pay", classNone).ID)
}

func TestOtherAnswersKeepTheFamilyInRecovery(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("order")
	b.startRecovery()
	b.noError(b.recovery().RecordLists(b.ctx, []string{"mail"}, nil))
	b.asSuperuser(`UPDATE leasehold.lost_history SET since = now() - interval '1 minute'`)
	b.answer(lostInputs, "repeated")

	found := h.plan("found", "ship", withLookup)
	for range 5 {
		b.lookUp("ship", "unknown")
	}
	b.lookUp("ship", "succeeded")
	b.wantQuestion(string(found.ID), "id found: happened refused stopped")
	if b.text(`SELECT count(result)::text FROM leasehold.lost_effects`) != "0" {
		t.Error("the result of an unproven find is stored")
	}
	b.answer(string(found.ID), "happened")
	b.lookUp("ship", "succeeded")
	refused := h.plan("refused", "mail", classNone)
	b.wantQuestion(string(refused.ID), "id not found: happened refused stopped")
	b.answer(string(refused.ID), "refused")
	if o := b.shown(found.ID); string(o.Result) != `"found"` || b.status(refused.ID) != "failed_final" {
		t.Errorf("found: %+v; refused: %s", o, b.status(refused.ID))
	}

	const hour = `{"class":"idempotency_key","retention_ms":3600000}`
	sent := h.plan("sent", "pay", hour)
	b.answer(string(sent.ID), "send")
	b.wantClaimed("pay", sent.ID)
	const unkeyed = "no lookup: happened refused stopped"
	b.wantQuestion(string(h.plan("pay:0123456789:1", "pay", hour).ID), unkeyed)
	b.wantQuestion(string(h.plan("expired", "pay", `{"class":"idempotency_key","retention_ms":60000}`).ID), unkeyed)
	b.wantQuestion(string(h.plan("long", "pay", `{"class":"none","max_request_ms":3600000}`).ID), "pending")
	h.record(store.WriteStep, "reply", `{"role":"reply","do":{}}`)
	b.wantQuestion(string(h.plan("of-model", "pay", hour).ID), unkeyed)
	b.wantInRecovery("order")
	b.requireHealthy()
}

func TestCallThatPassesOnItsKeyCanBeRefusedBeforeTheConfirmation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const hour = `{"class":"idempotency_key","retention_ms":3600000}`
	refused, unanswered := b.running().plan("s", "pay", hour), b.running().plan("s", "pay", hour)
	b.startRecovery()
	b.wantQuestion(string(unanswered.ID), "has a key: happened refused")
	b.answer(string(refused.ID), "refused")
	b.answer(lostInputs, "repeated")
	b.wantQuestion(string(unanswered.ID), "")
	b.wantClaimed("pay", unanswered.ID)
}

func TestAnswerNeedsTheShownStateAndASecondPerson(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const guarded = `{"class":"none","second_person":true}`
	found, unsent := b.running().plan("s", "pay", guarded), b.running().plan("s", "pay", guarded)
	b.startRecovery()
	shown, inputs := b.subject(string(found.ID)), b.subject(lostInputs)
	b.applyEffect(effectOf(found))
	b.wantAnswered(shown, "happened", "ann", "conflict")
	b.wantAnswered(b.subject(shown.ID), "stopped", "ann", "conflict")
	for id, answer := range map[protocol.OperationID]string{found.ID: "happened", unsent.ID: "stopped"} {
		s := b.subject(string(id))
		b.wantAnswered(s, answer, "ann", "proposed")
		b.wantAnswered(s, answer, "ann", "same_person")
		b.wantAnswered(s, answer, "bob", "ok")
	}
	b.acknowledgeLoss(store.Acknowledgement{Seen: 2, LookUp: true})
	b.noError(b.recovery().RecordAudit(b.ctx, nil))
	b.wantAnswered(inputs, "repeated", "ann", "conflict")
	b.wantQuestion(string(unsent.ID), "no lookup: happened refused stopped")
}

func TestTaskSucceedsOnlyAfterTheConfirmation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("order")
	_, child := b.child(h, "child")
	urgent := b.acquire(b.task(func(n *store.NewTask) { n.TaskID, n.Deadline = "urgent", time.Now().Add(110*time.Second) }), ttl)
	b.startRecovery()
	for _, run := range []*held{child, urgent, b.runningAs("new"), h} {
		run.must(store.WriteComplete, nil)
	}
	if live := b.text(`SELECT coalesce(string_agg(task_id, ' '), '') FROM leasehold.agent_runs WHERE status <> 'succeeded'`); live != "order" {
		t.Errorf("unfinished: %q", live)
	}
	b.relay()
	b.requireHealthy()
	b.answer(lostInputs, "repeated")
	b.wantQuestion("order", "pending")
	b.acquire(h.lease.RunID, ttl).must(store.WriteComplete, nil)
	b.wantInRecovery("")
}

func TestRecoveryEndsOnceEachIntentIsGuardedAgain(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const once = `{"class":"none","once_within_ms":3600000}`
	b.reportTools("worker", toolRules{"listed": {OnceWithinMS: 3600000}, "unlisted": {OnceWithinMS: 3600000}, "brief": {OnceWithinMS: 1}})
	survivor := b.running()
	b.startRecovery()
	b.cancel(survivor.lease.RunID)
	listed, unlisted := b.running().plan("s", "listed", once), b.running().plan("s", "unlisted", once)
	b.noError(b.recovery().RecordLists(b.ctx, []string{"listed"}, []string{"listed"}))
	b.answer(lostInputs, "repeated")
	b.wantHolds("", listed.ID)
	b.wantRecoveryWork(true)
	b.answer("unlisted", "checked")
	b.wantRecoveryWork(false)
	b.wantQuestion(string(unlisted.ID), "may be a repeat: happened stopped")
	b.answer(string(unlisted.ID), "stopped")
	b.wantClaimed("unlisted", unlisted.ID)
}

func TestTaskThatOnlyReadsBecomesAQuestion(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("polls").plan("s", "peek", `{"class":"none","read_only":true}`)
	b.runningAs("writes").plan("s", "pay", `{"class":"deterministic_id"}`)
	b.startRecovery()
	b.answer(lostInputs, "repeated")
	b.wantQuestion("polls", "pending")
	b.asSuperuser(`UPDATE leasehold.lost_history SET confirmed_at = now() - interval '1 hour'`)
	b.wantQuestion("writes", "pending")
	b.answer("polls", "stopped")
	b.wantInRecovery("writes")
}

func TestRetryOfATaskThatEndedBeforeTheConfirmationIsHeld(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("early")
	b.startRecovery()
	b.cancel(h.lease.RunID)
	b.answer(lostInputs, "repeated")
	b.wantInRecovery("")
	b.noError(b.retry(store.RetryTask{TaskID: "early"}))
	b.wantHolds("failover", b.acquire(b.activeRun("early"), ttl).plan("s", "pay", classNone).ID)
}

func TestHolderOfAConcurrencyKeyLetsTheNextTaskCatchUp(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.task(withKey("account", 1, 0))
	b.task(withKey("account", 1, 0))
	h := b.starts(first)[0]
	b.startRecovery()
	h.must(store.WriteComplete, nil)
	if status := b.text(`SELECT status FROM leasehold.agent_runs WHERE run_id = $1`, first.String()); status != "succeeded" {
		t.Errorf("the holder is %s", status)
	}
}

// A model that is asked again can list its calls in another order, so an unregistered one may have been made first.
func TestFamilyStaysInRecoveryUntilAllCallsOfANewReplyAreSeen(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("chat")
	b.startRecovery()
	b.answer(lostInputs, "repeated")
	h.record(store.WriteStep, "reply", `{"role":"reply","do":{"raw":{},"calls":[{"kind":"tool"},{"function":"local"},{"kind":"tool"}]}}`)
	first := h.needingApproval("first")
	b.answer(string(first.ID), "stopped")
	b.wantHolds("approval", first.ID)
	b.wantQuestion("chat", "behind")
	b.answer(string(h.plan("second", "mail", classNone).ID), "stopped")
	b.wantInRecovery("")
}

// A held call can time out where it had been rejected, so that the run reaches its end without a question.
func TestTaskWhoseUndoWasFoundDoesNotSucceed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("order")
	b.startRecovery()
	undo := effectOf(h.operation("undo", "undo", classNone, `{}`))
	undo.OperationID = protocol.OperationID(b.text(`SELECT 'default/' || leasehold.compensation_run_id($1) || '/undo/1'`, h.lease.RunID.String()))
	b.applyEffect(undo)
	b.answer(lostInputs, "repeated")
	h.must(store.WriteComplete, nil)
	_, err := b.recovery().ReleaseCaughtUp(b.ctx, "", false, ann.Name, ann.Reason)
	b.noError(err)
	b.wantInRecovery("order")
	b.wantQuestion("order", "unrecorded effect: checked")

	b.answer("order", "checked")
	b.acquire(h.lease.RunID, ttl).must(store.WriteComplete, nil)
	if status := b.text(`SELECT status FROM leasehold.agent_runs`); status != "succeeded" {
		t.Errorf("after the answer the run is %s", status)
	}
}

func TestKeyDoesNotCoverACallAfterSignalsThatMayHaveChangedOrder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("cart")
	b.startRecovery()
	b.asSuperuser(`UPDATE leasehold.lost_history SET since = now() - interval '1 minute'`)
	b.signal(h.lease.RunID, "add")
	call := string(h.plan("ship", "pay", `{"class":"idempotency_key","retention_ms":3600000}`).ID)
	b.wantQuestion(call, "no lookup: happened refused send stopped")
	b.signal(h.lease.RunID, "add")
	b.wantQuestion(call, "no lookup: happened refused stopped")
}

// A job that was finished and undone in the lost period looks like a call that the service never had.
func TestQuestionSaysThatACallWasAccepted(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknown(b.runningAs("cluster"), "boot", withLookup, "in_progress")
	b.asSuperuser(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.operation_journal SET evidence = '{"accepted": true}' WHERE basis = 'in_progress';
		UPDATE leasehold.tool_operations SET remote_id = 'vm-7'; END $$`)
	b.startRecovery()
	b.lookUp("boot", "absent")
	if s := b.subject(string(id)); s.Finding != "accepted" || s.RemoteID != "vm-7" {
		t.Errorf("the question is %+v", s)
	}
}

// The lost history may have sent the call with success. A service can reject the repeat before it looks up the key.
func TestRejectionAfterALossFailsACallOnlyIfItCoversTheLostSend(t *testing.T) {
	t.Parallel()
	const (
		key      = `{"class":"idempotency_key","retention_ms":3600000}`
		keyFirst = `{"class":"idempotency_key","retention_ms":3600000,"key_checked_first":true}`
	)
	cases := []struct {
		tool, capabilities, evidence, want string
	}{
		{"plain", key, `{}`, "unknown"},
		{"replayed", key, `{"replayed":true}`, "failed_final"},
		{"key-first", keyFirst, `{}`, "failed_final"},
	}
	b := setup(t)
	for _, c := range cases {
		b.running().plan("s", c.tool, c.capabilities)
	}
	// These were claimed before the loss, and their rejections arrive late. Only the first can have been resent automatically.
	b.running().plan("s", "resent", keyFirst)
	b.running().plan("s", "sent-once", classNone)
	claims := append(b.claim("resent", 1, ttl), b.claim("sent-once", 1, ttl)...)
	b.startRecovery()
	b.answer(lostInputs, "repeated")

	for _, c := range cases {
		rejection := result(b.claim(c.tool, 1, ttl)[0], protocol.OperationFailedFinal)
		rejection.Evidence = []byte(c.evidence)
		b.noError(b.complete(rejection).Err)
		if o := b.shown(rejection.Claim.OperationID); string(o.Status) != c.want || (o.Attention != "") != (c.want == "unknown") {
			t.Errorf("%s: %s with the attention %q, want %s", c.tool, o.Status, o.Attention, c.want)
		}
	}
	for _, c := range claims {
		b.respondLate(c, protocol.OperationFailedFinal)
		d := b.take(c.Tool)
		err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationFailedFinal, "late_response", "rejected"))
		if fails := err == nil; fails != (c.Tool == "sent-once") {
			t.Errorf("failing %s by its late rejection: %v", c.Tool, err)
		}
	}
	b.requireHealthy()
}

func TestRefusedCallThatFitsNoSchemaIsMarkedAsAMisfit(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportTools("worker", requiring("new"))
	h := b.running()
	misfit := h.operation("s", "pay", classNone, `{}`)
	misfit.Hold = "schema,"
	h.planWith(misfit, "")
	fitting := b.running().plan("s", "mail", classNone)
	b.startRecovery()
	for id, want := range map[protocol.OperationID]bool{misfit.ID: true, fitting.ID: false} {
		b.answer(string(id), "refused")
		if o := b.shown(id); o.Status != protocol.OperationFailedFinal || rejection.IsMisfit(o.Result) != want {
			t.Errorf("%s is %s, with the result %s", id, o.Status, o.Result)
		}
	}
}
