package store_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// taken acquires up to three runs from the queues, as a worker does.
func (b *bundle) taken(queues ...string) []store.Acquired {
	b.t.Helper()
	got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
		Owners: []protocol.Owner{protocol.NewOwner(), protocol.NewOwner(), protocol.NewOwner()}, Workflows: []string{"wf"}, Queues: queues,
		TTL: ttl, Worker: "test",
	})
	if err != nil {
		b.t.Fatalf("acquire: %v", err)
	}
	return got
}

// One batch can mix new, resumed, parked and taken-over runs. ReadRuns skips the journal of those
// marked Fresh.
func TestReadRunsMatchesReadRunForAMixedBatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	fresh := b.task(func(n *store.NewTask) { n.Input = []byte(`{"a": 1}`) })
	// Two inputs are too large to come with the lease, although one of them compresses well.
	noise := make([]byte, 50_000)
	if _, err := rand.Read(noise); err != nil {
		t.Fatal(err)
	}
	long := b.task(func(n *store.NewTask) { n.Input, _ = json.Marshal(noise) })
	packed := b.task(func(n *store.NewTask) { n.Input = []byte(`"` + strings.Repeat("a", 100_000) + `"`) })
	failed := b.acquire(b.task(func(n *store.NewTask) { n.TaskID = "resumed" }), ttl)
	failed.must(store.WriteStep, func(w *store.Write) { w.StepID = "s" })
	failed.must(store.WriteFail, nil)
	resumed, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: "resumed", Actor: ada})
	if err != nil {
		t.Fatal(err)
	}
	parked := b.running()
	open := parked.plan("pay", "pay", keyed)
	park := func(w *store.Write) {
		w.Wait = store.Wait{Operations: []protocol.OperationID{open.ID}, Timeout: time.Millisecond}
	}
	parked.must(store.WritePark, park)
	lost := b.lapsed(b.task(nil))
	b.requeue()

	got := b.taken("default")
	got = append(got, b.taken("default")...)
	states, err := b.worker.ReadRuns(b.ctx, got)
	if err != nil || len(got) != 6 || len(states) != 6 {
		t.Fatalf("acquired %+v and read %d, %v", got, len(states), err)
	}
	for _, a := range got {
		run := a.Lease.RunID
		unread := run == fresh || run == long || run == packed || run == lost.lease.RunID
		if a.Fresh != unread || a.Takeover != (run == lost.lease.RunID) || a.Status != protocol.RunRunning {
			t.Errorf("acquired %+v", a)
		}
		whole, err := b.worker.ReadRun(b.ctx, a.Lease)
		if err != nil || whole.Revision != a.Revision || whole.Journal[len(whole.Journal)-1].Revision != a.Revision {
			t.Errorf("read %+v, %v", whole, err)
		}
		if a.Fresh {
			whole.Journal = whole.Journal[1:] // drop the start entry
		}
		part := states[run]
		whole.ReadAt = part.ReadAt
		if len(whole.Journal) == 0 {
			whole.Journal = nil
		}
		if !reflect.DeepEqual(*part, whole) {
			t.Errorf("read %+v, want %+v", part, whole)
		}
		if run == resumed && len(whole.Journal) != 2 {
			t.Errorf("a run that resumes another has the journal %+v", whole.Journal)
		}
		if run == parked.lease.RunID { // parking again proves that the old wait row is gone
			parked.lease = a.Lease
			parked.must(store.WritePark, park)
		}
	}
}

// A client that does not read its response keeps its locks. An acquisition therefore omits large
// inputs, including those that are small only when compressed.
func TestAcquireReturnsOnlySmallInputs(t *testing.T) {
	t.Parallel()
	b := setup(t)
	noise := make([]byte, 50_000)
	if _, err := rand.Read(noise); err != nil {
		t.Fatal(err)
	}
	small := b.task(nil)
	b.task(func(n *store.NewTask) { n.Input, _ = json.Marshal(noise) })
	b.task(func(n *store.NewTask) { n.Input = []byte(`"` + strings.Repeat("a", 100_000) + `"`) })
	var got string
	if err := b.db.Pool(t, "worker").QueryRow(b.ctx, `SELECT count(*) || ' ' || coalesce(string_agg(run_id::text, ' ') FILTER (WHERE input IS NOT NULL), '')
	  FROM leasehold.acquire_runs(ARRAY['a','b','c'], '{wf}', '{default}', 60000, 'test', false, 6, NULL, NULL)`).Scan(&got); err != nil {
		t.Fatal(err)
	}
	if want := "3 " + small.String(); got != want {
		t.Errorf("runs taken, and those that came with their inputs: %s; want %s", got, want)
	}
}

func (b *bundle) pauseQueue(queue string) {
	b.t.Helper()
	if _, err := b.operator.PauseQueue(b.ctx, queue, ada); err != nil {
		b.t.Fatalf("pause: %v", err)
	}
}

func (b *bundle) resumeQueue(queue string) {
	b.t.Helper()
	if err := b.operator.ResumeQueue(b.ctx, queue, ada); err != nil {
		b.t.Fatalf("resume: %v", err)
	}
}

func TestPausedQueueHoldsItsRunsUntilResumed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	in := func(queue string) func(*store.NewTask) { return func(n *store.NewTask) { n.Queue = queue } }
	waits, other := b.task(in("bulk")), b.task(in("default"))
	timer := b.task(func(n *store.NewTask) { n.Queue, n.AvailableAt = "bulk", time.Now().Add(time.Hour) })
	lost := b.lapsed(b.task(in("bulk")))
	b.pauseQueue("bulk")
	b.plant(spot{}, `UPDATE leasehold.run_queue SET available_at = now() WHERE NOT ready`)
	if requeued, err := b.reconciler.RequeueExpired(b.ctx, 10); err != nil || len(requeued) != 1 {
		t.Errorf("requeued %+v, %v", requeued, err)
	}
	if got := b.taken("bulk", "default"); len(got) != 1 || got[0].Lease.RunID != other {
		t.Errorf("acquired %+v; want the run of the other queue", got)
	}
	if got := b.taken("bulk"); len(got) != 0 {
		t.Errorf("acquired %+v of a paused queue", got)
	}
	if _, err := b.worker.AcquireLease(b.ctx, waits, protocol.NewOwner(), ttl, "test"); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("acquired by its id: %v", err)
	}
	if v, err := b.operator.GetRun(b.ctx, waits); err != nil || v.Why != "queued, and its queue is paused" {
		t.Errorf("it is said to be %q, %v", v.Why, err)
	}
	b.resumeQueue("bulk")
	got := map[protocol.RunID]store.Acquired{}
	for _, a := range b.taken("bulk") {
		got[a.Lease.RunID] = a
	}
	if len(got) != 3 || got[waits].Lease.Epoch != 1 || got[timer].Lease.Epoch != 1 || got[lost.lease.RunID].Lease.Epoch != 2 {
		t.Errorf("acquired %+v after the pause", got)
	}
	// The pause itself has charged no attempt.
	if got[waits].Attempt != 1 || got[lost.lease.RunID].Attempt != 2 {
		t.Errorf("attempts %d and %d", got[waits].Attempt, got[lost.lease.RunID].Attempt)
	}
}

func TestPausingAQueueDoesNotInterruptRunningRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, ends := b.running(), b.running()
	b.pauseQueue("default")
	if out, err := b.worker.RenewLeases(b.ctx, []protocol.Lease{h.lease}, ttl); err != nil || out[0].Err != nil {
		t.Errorf("renewal: %+v, %v", out, err)
	}
	h.must(store.WriteStep, func(w *store.Write) { w.StepID = "think" })
	op := h.plan("pay", "pay", keyed)
	ends.must(store.WriteComplete, nil)
	claims := b.claim("pay", 1, ttl)
	if len(claims) != 1 {
		t.Fatalf("claimed %d operations of a run that is executed", len(claims))
	}
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{op.ID} })
	b.finish(claims[0], protocol.OperationSucceeded)
	if s := b.text(`SELECT ready::text FROM leasehold.run_queue`); s != "true" {
		t.Errorf("the woken run is ready: %s", s)
	}
	if got := b.taken("default"); len(got) != 0 {
		t.Errorf("acquired %+v after it had parked", got)
	}
	b.resumeQueue("default")
	if got := b.taken("default"); len(got) != 1 || got[0].Lease.RunID != h.lease.RunID || got[0].Lease.Epoch != 2 {
		t.Errorf("acquired %+v after the pause", got)
	}
}

// A pause does not stop a deadline. The run cannot fail during the pause, because recording a
// failure needs a lease.
func TestOverdueRunInAPausedQueueFailsAfterResume(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	b.pauseQueue("default")
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET deadline = clock_timestamp()`)
	if got := b.taken("default"); len(got) != 0 || b.text(`SELECT status FROM leasehold.agent_runs`) != "pending" {
		t.Fatalf("acquired %+v, the run is %s", got, b.text(`SELECT status FROM leasehold.agent_runs`))
	}
	b.resumeQueue("default")
	if got := b.taken("default"); len(got) != 1 || !got[0].Exhausted || got[0].Lease.RunID != run {
		t.Fatalf("acquired %+v", got)
	}
	if s := b.text(`SELECT status || ' ' || (failure ->> 'reason') FROM leasehold.agent_runs`); s != "failed deadline_exceeded" {
		t.Errorf("the run is %s", s)
	}
}

func TestPauseQueueIsIdempotentAndAudited(t *testing.T) {
	t.Parallel()
	b := setup(t)
	bob := store.Actor{Name: "bob", Reason: "the warehouse is moving"}
	for queue, by := range map[string]store.Actor{"": ada, "default": {Name: "ada"}, "bulk": {Reason: "why"}} {
		if _, err := b.operator.PauseQueue(b.ctx, queue, by); !errors.Is(err, protocol.ErrInvalid) {
			t.Errorf("queue %q by %+v: %v", queue, by, err)
		}
	}
	first, err := b.operator.PauseQueue(b.ctx, "default", ada)
	if err != nil {
		t.Fatal(err)
	}
	for _, by := range []store.Actor{ada, bob} {
		if again, err := b.operator.PauseQueue(b.ctx, "default", by); err != nil || !again.Equal(first) {
			t.Errorf("again, by %s: since %s, %v; want %s", by.Name, again, err, first)
		}
	}
	list, err := b.operator.ListQueues(b.ctx)
	if err != nil || len(list) != 1 || list[0].Pause == nil || list[0].Pause.Actor != "bob" || !list[0].Pause.Since.Equal(first) {
		t.Errorf("queues: %+v, %v", list, err)
	}
	b.resumeQueue("default")
	if err := b.operator.ResumeQueue(b.ctx, "default", ada); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("resumed twice: %v", err)
	}
	if s := b.text(`SELECT string_agg(actor || ' ' || action || ' ' || (detail ->> 'queue'), ', ' ORDER BY audit_id) FROM leasehold.audit_log`); s !=
		"ada pause_queue default, bob pause_queue default, ada resume_queue default" {
		t.Errorf("audit log: %s", s)
	}
	for role, st := range map[string]*store.Store{"worker": b.worker, "dispatcher": b.dispatcher, "reconciler": b.reconciler, "callback": b.callback} {
		if _, err := st.PauseQueue(b.ctx, "default", ada); err == nil {
			t.Errorf("a %s pauses a queue", role)
		}
	}
}

func TestStatsReportOperatorPausesButNotDispatcherPauses(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.task(func(n *store.NewTask) { n.Queue = "bulk" })
	b.task(nil)
	b.pauseQueue("bulk")
	hold := func(tool string) {
		t.Helper()
		if _, err := b.operator.HoldTool(b.ctx, store.ToolHold{Tool: tool, For: time.Minute, Actor: ada}); err != nil {
			t.Fatal(err)
		}
	}
	pause := func(tool string, d time.Duration) {
		t.Helper()
		if err := b.dispatcher.PauseTool(b.ctx, tool, d, "refused"); err != nil {
			t.Fatal(err)
		}
	}
	hold("pay")
	pause("pay", time.Second)
	pause("ship", time.Minute)
	hold("mail")
	pause("mail", time.Hour) // outlasts the operator's pause and replaces it
	stats := b.stats()
	if _, ok := stats.PausedTools["pay"]; !ok || len(stats.PausedTools) != 1 {
		t.Errorf("paused tools: %v", stats.PausedTools)
	}
	if _, ok := stats.PausedQueues["bulk"]; !ok || len(stats.PausedQueues) != 1 || stats.QueuedRuns != 1 {
		t.Errorf("paused queues: %v, %d runs may be taken", stats.PausedQueues, stats.QueuedRuns)
	}
	o, err := b.operator.BrowseOverview(b.ctx)
	if err != nil || o.Queued != 1 || len(o.ByTool) != 0 {
		t.Errorf("overview: %+v, %v", o, err)
	}
	list, err := b.operator.ListQueues(b.ctx)
	if err != nil || len(list) != 2 || list[0].Queue != "bulk" || list[0].Ready != 1 || list[1].Queue != "default" || list[1].Pause != nil {
		t.Errorf("queues: %+v, %v", list, err)
	}
	b.resumeQueue("bulk")
	if err := b.operator.ReleaseTool(b.ctx, "pay", ada); err != nil {
		t.Fatal(err)
	}
	if stats, err = b.reconciler.LedgerStats(b.ctx); err != nil || len(stats.PausedTools)+len(stats.PausedQueues) != 0 || stats.QueuedRuns != 2 {
		t.Errorf("after the pauses: %+v, %v", stats, err)
	}
}
