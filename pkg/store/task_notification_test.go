//go:build ci

package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) failAs(task protocol.TaskID, message string) {
	b.t.Helper()
	b.runningAs(task).record(store.WriteFail, "", fmt.Sprintf(`{"error": %q}`, message))
}

// ageNotifications moves the rate limit of every route back in time.
func (b *bundle) ageNotifications(by string) {
	b.asSuperuser(`UPDATE leasehold.notification_routes SET window_start = window_start - $1::interval, summarized_at = summarized_at - $1::interval`, by)
}

func TestEachEventIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.failAs("before-the-route", "old")
	if got := b.notify(chatRoute()); len(got) > 0 {
		t.Errorf("announced %+v", got)
	}
	op := b.runningAs("a").plan("pay", "pay", approved)
	const question = `{"events": ["go"], "questions": [{"step_id": "ask", "signal": "go", "text": "Which card?"}]}`
	asking := b.runningAs("q")
	asking.record(store.WritePark, "", question)
	_, _, review := b.forPerson(promiseless, false)
	blocked := b.runningAs("b")
	blocked.must(store.WritePark, func(w *store.Write) {
		w.Payload, w.Wait.Timeout = []byte(`{"blocked": {"reason": "changed request"}}`), ttl
	})
	b.failAs("f", "card declined")
	_, child := b.child(b.running(), "c")
	child.must(store.WriteFail, nil)

	want := []string{
		"Task `a` needs approval to call `pay` https://c.example/operations/" + string(op.ID),
		"Task `b` is blocked: `changed request` https://c.example/runs/" + blocked.lease.RunID.String(),
		"Task `f` failed: `card declined` https://c.example/runs/",
		"Task `q` has a question: `Which card?` https://c.example/runs/",
		"Task `" + review.task + "` needs manual review of a call to ",
	}
	got := b.notify(chatRoute())
	if !slices.EqualFunc(got, want, func(n notification, text string) bool {
		return strings.HasPrefix(n.Text, text) && strings.HasSuffix(n.Text, n.URL) && strings.HasPrefix(text, "Task `"+n.TaskID+"`")
	}) {
		t.Errorf("announced %+v", got)
	}

	// Neither a new park for the same question nor the clean-up adds one.
	b.signal(asking.lease.RunID, "go")
	asking = b.acquire(asking.lease.RunID, ttl)
	asking.record(store.WriteEvent, "other", fmt.Sprintf(`{"received": {"event_id": %d}}`, b.events(asking, "go")[0].ID))
	asking.record(store.WritePark, "", question)
	b.age("5 minutes")
	b.asSuperuser(`UPDATE leasehold.notified_events SET created_at = created_at - interval '5 minutes'`)
	b.asSuperuser(`UPDATE leasehold.notification_routes SET failed_through = failed_through - interval '5 minutes', created_at = created_at - interval '5 minutes'`)
	for range 2 {
		if got := b.notify(chatRoute()); len(got) > 0 {
			t.Errorf("announced again: %+v", got)
		}
	}
	if kept := b.column(`SELECT split_part(key, ' ', 1) FROM leasehold.notified_events ORDER BY 1`); !slices.Equal(kept, []string{"approval", "blocked", "question", "review"}) {
		t.Errorf("records of %v are kept", kept)
	}

	b.approve(op)
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET approved_until = now() WHERE approved_until IS NOT NULL`)
	if got := b.notify(chatRoute()); len(got) != 1 || got[0].Event != "approval" {
		t.Errorf("after an approval has expired: %+v", got)
	}
	other := chatRoute()
	other.Tool, other.Events = "pager", []string{"review"}
	if got := b.notify(other); len(got) != 1 || got[0].Event != "review" {
		t.Errorf("a second route: %+v", got)
	}
}

func TestBurstOfEventsIsSummarized(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	fail := func(n int) {
		for range n {
			b.running().must(store.WriteFail, nil)
		}
	}
	fail(30)
	b.runningAs("urgent").plan("pay", "pay", approved)
	got := b.notify(chatRoute())
	if len(got) != 1 || got[0].Event != "summary" || got[0].Count != 31 || got[0].TaskID != "urgent" ||
		!strings.HasPrefix(got[0].Text, "Events that need attention: 1 approval, 30 failed. https://c.example/inbox\nTask `urgent` needs approval") {
		t.Fatalf("announced %+v", got)
	}
	fail(12)
	b.asSuperuser(`UPDATE leasehold.notification_routes SET summarized_at = now()`)
	if got := b.notify(chatRoute()); len(got) > 0 {
		t.Errorf("a second summary at once: %+v", got)
	}
	b.ageNotifications("-1 hour") // a clock that was set back must not stop notifications
	if got := b.notify(chatRoute()); len(got) != 1 || got[0].Count != 12 {
		t.Fatalf("announced %+v", got)
	}

	// While a notification is not delivered, later events wait for it.
	fail(1)
	_, err := b.reconciler.SendNotifications(b.ctx, chatRoute())
	b.noError(err)
	stuck := b.acquire(parse(t, b.pendingNotifications()[0]), ttl)
	op := stuck.operation("notify", "chat", promiseless, `{}`)
	op.ID = "leasehold.notify" + op.ID[len("default"):]
	stuck.planWith(op, "")
	fail(15)
	b.plant(stuck.spot(""), `UPDATE leasehold.agent_runs SET created_at = created_at - interval '1 minute' WHERE run_id = @run`)
	b.ageNotifications("2 minutes")
	if got := b.notify(chatRoute()); len(got) > 0 {
		t.Errorf("announced %+v behind an undelivered notification", got)
	}
	b.sendToReview(func() store.Doubt { b.finishNext("chat", protocol.OperationUnknown); return b.take("chat") }())
	if got := b.notify(chatRoute()); len(got) != 1 || got[0].Count != 15 {
		t.Errorf("after it went to manual review: %+v", got)
	}
}

func TestNotificationShowsNoMarkupAndNoHiddenValue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	b.failAs("<!channel>", "`<@U1|x> @here\n[a](http://e.example) & *b*")
	got := b.notify(chatRoute())
	if want := "Task `&lt;!channel&gt;` failed: `'&lt;＠U1|x&gt; ＠here [a](http://e.example) &amp; *b*` https"; len(got) != 1 || !strings.HasPrefix(got[0].Text, want) {
		t.Errorf("announced %+v", got)
	}

	h := b.running()
	h.plan("lookup", b.tool(), `{"class":"none","hidden":{"request":["/card"]}}`)
	h.record(store.WriteFail, "", `{"error": "card 4242"}`)
	got = b.notify(chatRoute())
	b.failAs("plain", "card 4242")
	brief := chatRoute()
	brief.Brief = true
	got = append(got, b.notify(brief)...)
	if len(got) != 2 || strings.Contains(fmt.Sprint(got), "card") {
		t.Errorf("announced %+v", got)
	}
}

func TestFailureThatNoParentCanHandleIsAnnounced(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	parent := b.running()
	task, child := b.child(parent, "c")
	parent.must(store.WriteComplete, nil)
	child.must(store.WriteFail, nil)
	if got := b.notify(chatRoute()); len(got) != 1 || got[0].TaskID != string(task) {
		t.Errorf("announced %+v", got)
	}
}

func TestTaskCannotHideInTheTenantOfNotifications(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	created, err := b.operator.CreateTasks(b.ctx, scheduler, []store.NewTask{{TaskID: "t", Tenant: "leasehold.notify", Workflow: "wf"}})
	b.noError(err)
	b.acquire(created[0].RunID, ttl).must(store.WriteFail, nil)
	if got := b.notify(chatRoute()); len(got) != 1 || got[0].TaskID != "t" {
		t.Errorf("announced %+v", got)
	}
}

func TestEventsWaitForTheOldestUndeliveredNotificationOfTheirQueue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	route := chatRoute()
	route.Queue = "unserved"
	b.notify(route)
	failAndPoll := func() int {
		b.running().must(store.WriteFail, nil)
		_, err := b.reconciler.SendNotifications(b.ctx, route)
		b.noError(err)
		return len(b.pendingNotifications())
	}
	failAndPoll()
	first := b.pendingNotifications()[0]
	sent := failAndPoll()
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET created_at = created_at - interval '1 minute' WHERE run_id = '`+first+`'`)
	if got := failAndPoll(); got != sent {
		t.Errorf("%d notifications behind an undelivered one, want %d", got, sent)
	}
	route.Queue = "default"
	if got := failAndPoll(); got <= sent {
		t.Error("no notification after the queue was corrected")
	}
}

func TestNotificationsDoNotCountAsPlans(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("a").plan("pay", "pay", approved)
	before, err := dbquery.Workflows(b.ctx, b.operator.Pool(), time.Hour, nil)
	b.noError(err)
	sent := b.notify(chatRoute())
	after, err := dbquery.Workflows(b.ctx, b.operator.Pool(), time.Hour, nil)
	if err != nil || len(sent) != 1 || !slices.Equal(before.Workflows, after.Workflows) {
		t.Errorf("%+v became %+v after %d notifications: %v", before, after, len(sent), err)
	}
}

func TestSummaryHasTheMembersOfItsFirstEvent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	for i := range 11 {
		h.plan(fmt.Sprint("pay", i), "pay", approved)
	}
	b.notify(chatRoute())
	members := b.text(`SELECT string_agg(k, ' ' ORDER BY k) FROM leasehold.agent_runs, jsonb_object_keys(input #> '{steps,0,request}') k`)
	if members != "count counts event operation_id run_id task_id tenant_id text url workflow" {
		t.Errorf("members: %s", members)
	}
}
