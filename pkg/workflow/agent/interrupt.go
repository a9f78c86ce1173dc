package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errEnded reports an interrupt that only ends the conversation.
var errEnded = errors.New("the user has ended the conversation")

// awaitInterrupt returns the interrupt that arrives before the futures are ready, or nil. It leaves the message
// unread: the database holds back the run's unsent calls only while an interrupt is unread, and the caller has yet to
// cancel them. Outside a conversation it does not wait.
func (a *agent) awaitInterrupt(ctx context.Context, point stepctx.InterruptPoint, futures ...workflow.Waitable) (*stepctx.InterruptError, error) {
	if !a.in.Conversation {
		return nil, nil
	}
	err := workflow.Join(stepctx.WithInterruptPoint(ctx, point), a.run, futures...)
	if found, ok := errors.AsType[*stepctx.InterruptError](err); ok {
		return found, nil
	}
	return nil, err
}

// readInterrupts runs before each model request. It adds the user's unread messages to the history, up to the last interrupt,
// and reports whether there was an interrupt. Messages are read in order, so that the model never sees a "stop" before the
// message that the user wants stopped.
func (a *agent) readInterrupts(ctx context.Context, at attempt) (bool, error) {
	for n := 1; ; n++ {
		point := stepctx.InterruptPoint{Step: at.step(fmt.Sprint("interrupt-", n)), Before: at.step("request")}
		if found, err := a.awaitInterrupt(ctx, point); found == nil {
			return n > 1, err
		}
		m, err := a.readMessage(ctx)
		if err != nil {
			return false, err
		}
		if m.Interrupt && m.isEmpty() {
			return false, errEnded
		}
		// A task retry must not resume what the user has interrupted.
		a.unanswered = nil
	}
}

// readMessage waits for the user's next message, and adds it to the history.
func (a *agent) readMessage(ctx context.Context) (UserMessage, error) {
	if a.lastMessage.turn != a.turn {
		a.lastMessage = attempt{turn: a.turn}
	}
	a.lastMessage.number++
	m, err := NextMessage.Receive(stepctx.WithRole(ctx, stepctx.Message), a.run, a.lastMessage.step("message"))
	a.ending = a.ending || m.End
	if err != nil || m.isEmpty() {
		return m, err
	}
	a.history.append("", Message{Role: RoleUser, Content: m.Text, Images: m.Images})
	a.settledCalls = a.calls
	return m, nil
}
