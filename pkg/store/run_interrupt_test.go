package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const interruptData = `{"text": "Stop", "interrupt": true}`

func (b *bundle) agentTask(id protocol.TaskID, input string) protocol.RunID {
	b.t.Helper()
	return b.task(func(n *store.NewTask) {
		n.TaskID = id
		n.Workflow = "agent"
		n.Input = []byte(input)
	})
}

func (b *bundle) interrupt(task protocol.TaskID) error {
	_, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: task, Name: "message", Data: []byte(interruptData)}, sender)
	return err
}

func TestParkDoesNotMissAnUnreadInterrupt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.agentTask("chat", `{"conversation": true}`)
	b.noError(b.interrupt("chat"))
	if parked := b.acquire(run, ttl).write(store.WritePark, withPayload(`{"events": ["limits"], "interruptible": true}`)); !parked.Ready {
		t.Errorf("the park returned %+v", parked)
	}
}

// Older waits are not marked as interruptible.
func TestInterruptEndsAnyWait(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.agentTask("chat", `{"conversation": true}`)
	b.acquire(run, ttl).must(store.WritePark, withPayload(`{"events": ["limits"]}`))
	b.asSuperuser(`SELECT leasehold.signal_task('chat', 'message', '` + interruptData + `')`)
	b.asSuperuser(`SELECT leasehold.deliver_signals()`)
	if !b.queued(run) {
		t.Error("the interrupt has not ended the wait")
	}
}
