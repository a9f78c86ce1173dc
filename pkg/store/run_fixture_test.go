package store_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// queue creates n tasks and returns n.
func (b *bundle) queue(n int) int {
	b.t.Helper()
	tasks := make([]store.NewTask, n)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprintf("task-%d", b.tasks.Add(1))), Workflow: "wf", Input: []byte(`{}`)}
	}
	for len(tasks) > 0 {
		part := tasks[:min(100, len(tasks))]
		tasks = tasks[len(part):]
		out, err := b.operator.CreateTasks(b.ctx, store.Actor{Name: "test"}, part)
		if err != nil || out[0].Err != nil {
			b.t.Fatalf("create tasks: %v, %v", out, err)
		}
	}
	return n
}

func startingChild(task protocol.TaskID) func(*store.Write) {
	return withPayload(fmt.Sprintf(`{"child": {"task_id": %q, "workflow": "wf", "digest": "d", "input": "the input"}}`, task))
}

// child starts a child and acquires it.
func (b *bundle) child(parent *held, step protocol.StepID) (protocol.TaskID, *held) {
	b.t.Helper()
	task := protocol.ChildTaskID(parent.lease.RunID, step)
	parent.must(store.WriteEvent, func(w *store.Write) {
		w.StepID = step
		startingChild(task)(w)
	})
	return task, b.acquire(b.activeRun(task), ttl)
}

func (b *bundle) relay() {
	if err := b.worker.RelayChildUpdates(b.ctx); err != nil {
		b.t.Error(err)
	}
}

// withEndedChild creates a live run whose child has ended. The update is not relayed yet.
func (b *bundle) withEndedChild() spot {
	_, child := b.child(b.running(), "c")
	child.must(store.WriteComplete, nil)
	return child.spot("")
}

func (b *bundle) withSignal() spot {
	h := b.running()
	b.signal(h.lease.RunID, "go")
	h.must(store.WritePark, withPayload(`{"events": ["a", "b"], "any": true}`))
	return h.spot("")
}

func withKey(key string, limit, priority int) func(*store.NewTask) {
	return func(t *store.NewTask) { t.ConcurrencyKey, t.ConcurrencyLimit, t.Priority = key, limit, priority }
}

func (b *bundle) poll(workflow string) []store.Acquired {
	b.t.Helper()
	got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
		Owners: newOwners(10), Workflows: []string{workflow}, Queues: []string{"default"}, TTL: time.Hour, Worker: "test",
	})
	b.noError(err)
	return got
}

// starts polls once, and requires exactly the given runs. It returns them in that order.
func (b *bundle) starts(want ...protocol.RunID) (runs []*held) {
	b.t.Helper()
	got := b.poll("wf")
	for _, run := range want {
		if i := slices.IndexFunc(got, func(a store.Acquired) bool { return a.Lease.RunID == run }); i >= 0 {
			runs = append(runs, &held{b: b, lease: got[i].Lease, revision: got[i].Revision})
		}
	}
	if len(got) != len(want) || len(runs) != len(want) {
		b.t.Fatalf("started %+v, want %v", got, want)
	}
	return runs
}

// behindKey creates a run that waits for a new concurrency key. The key is returned in spot.task.
func (b *bundle) behindKey() spot {
	key := fmt.Sprint("key-", b.tasks.Add(1))
	b.task(withKey(key, 1, 0))
	waiting := b.task(withKey(key, 1, 0))
	b.poll("no such workflow")
	return spot{task: key, run: waiting.String()}
}

func (h *held) parkForGo() store.WriteResult {
	return h.write(store.WritePark, withPayload(`{"events": ["go"], "any": true}`))
}

var sender = store.Actor{Name: "test", Reason: "a test"}

func (b *bundle) signal(run protocol.RunID, name string) {
	b.t.Helper()
	if _, err := b.operator.SendSignal(b.ctx, store.Signal{RunID: run, Name: name}, sender); err != nil {
		b.t.Error(err)
	}
}

func withPayload(payload string) func(*store.Write) {
	return func(w *store.Write) { w.Payload = []byte(payload) }
}

func (b *bundle) events(h *held, name string) []protocol.Event {
	b.t.Helper()
	events, err := b.worker.ReadEvents(b.ctx, h.lease, []string{name})
	if err != nil {
		b.t.Fatal(err)
	}
	return events
}

func (b *bundle) activeRun(task protocol.TaskID) protocol.RunID {
	return protocol.RunID(uuid.MustParse(b.text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = $1`, string(task))))
}

func (b *bundle) runningAs(task protocol.TaskID) *held {
	return b.acquire(b.task(func(n *store.NewTask) { n.TaskID = task }), ttl)
}
