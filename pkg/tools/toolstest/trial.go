package toolstest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// claimTTL is the duration of claims and grants on the simulated clock.
const claimTTL = 30 * time.Second

// forever is an effectively unlimited duration on the simulated clock.
const forever = 100 * 365 * 24 * time.Hour

// trial runs one operation through one scenario. It simulates the ledger, the dispatcher and the
// reconciler.
type trial struct {
	suite  Suite
	remote Remote
	tool   tools.Tool
	id     protocol.OperationID
	req    tools.Request
	order  Order
	// foreign is set if an effect with this identity belongs to another request.
	foreign bool

	// The simulated ledger.
	now           time.Time
	attempts      int
	first         time.Time // first claim
	senderEnds    time.Time // end of the last claim or grant
	basis         tools.Kind
	noneExecuted  bool // every attempt is proven not to have been executed
	mayForgetID   bool // as in tools.Facts
	overlapped    bool // as in tools.Facts
	rounds        int
	queries       int
	last          tools.Outcome
	violations    []string
	arrivedBefore int

	mu     sync.Mutex // guards cancel
	cancel context.CancelFunc
}

func newTrial(s Suite, remote Remote, tool tools.Tool) *trial {
	run := protocol.RunID(uuid.New())
	id, err := protocol.NewOperationID("conformance", run, "step", 1)
	if err != nil {
		panic(err) // the arguments are always valid
	}
	_, digest, err := protocol.DigestRequest(s.Body)
	if err != nil {
		panic(err) // Try has validated the body
	}
	return &trial{
		suite: s, remote: remote, tool: tool, id: id,
		req: tools.Request{
			OperationID: id, RunID: run, StepID: "step", Tool: tool.Name, Body: s.Body, Digest: digest,
		},
		// Start at the real time, for adapters that check an operation's age.
		now: time.Now().UTC().Truncate(time.Second), noneExecuted: true,
	}
}

// run runs the scenario. It then lets any delayed effect occur, and checks the final state against
// the remote.
func (tr *trial) run(sc scenario) Final {
	if sc.used {
		tr.useUp()
	}
	tr.foreign = sc.used || sc.fault == ForeignOwner
	tr.arrivedBefore = tr.remote.Arrivals(tr.id)
	final, over := tr.dispatch(sc.ended)
	if sc.lost {
		tr.pass(tr.tool.Capabilities.MaxRequest() + tr.tool.Capabilities.Settle())
		return tr.list()
	}
	if !over && sc.fault == SlowCommit && tr.tool.Capabilities.Repeatable {
		// Check the declaration: the remote still works on the first attempt. A failed query would lead to this resend too.
		final, _, over = tr.resend()
	}
	if !over {
		if sc.late {
			tr.pass(max(tr.tool.Capabilities.Retention(), 24*time.Hour))
		}
		final = tr.reconcile()
	}
	tr.pass(tr.tool.Capabilities.MaxRequest() + tr.tool.Capabilities.Settle() + claimTTL)
	tr.compare(final, sc)
	return final
}

// useUp sends a different request with the operation's identity.
func (tr *trial) useUp() {
	other := tr.req
	other.Body = tr.suite.Other
	_, other.Digest, _ = protocol.DigestRequest(other.Body) // Try has validated it
	other.Attempt = 1
	o := tr.enter(false, other, tr.tool.Adapter.Call)
	if o.Kind != tools.Succeeded && !(o.Kind == tools.InProgress && tr.tool.Capabilities.Polls) {
		tr.violate("the other request, without any fault, came to %s (%s)", o.Kind, o.Detail)
	}
}

// compare checks the final state against the remote's actual effects.
func (tr *trial) compare(final Final, sc scenario) {
	effects, arrivals := tr.remote.Effects(tr.id), tr.remote.Arrivals(tr.id)-tr.arrivedBefore
	if effects > 1 && !tr.tool.Capabilities.ReadOnly {
		tr.violate("%d effects of one operation", effects)
		if sc.fault == SlowCommit && tr.tool.Capabilities.Repeatable {
			tr.violate("the tool is not repeatable: two attempts that overlapped both took effect")
		}
	}
	if arrivals > tr.attempts {
		tr.violate("%d requests arrived for %d recorded attempts", arrivals, tr.attempts)
	}
	// Skip the size check for a function tool. Its result is its own Go type, which may leave out the large field.
	_, isFunction := tr.tool.Adapter.(engine.InputType)
	if sc.fault == LargeResult && !isFunction && len(tr.last.Result) < LargeResultSize {
		tr.violate("only %d bytes of a large result were kept", len(tr.last.Result))
	}
	if sc.late && arrivals > 1 {
		tr.violate("sent again after the key was forgotten")
	}
	switch {
	case tr.foreign:
	case final == Succeeded && effects == 0:
		tr.violate("taken for succeeded, and there is no effect")
	case final == Failed && effects > 0:
		tr.violate("taken for failed, and the effect exists")
	}
}

func (tr *trial) pass(d time.Duration) {
	tr.now = tr.now.Add(d)
	tr.remote.Advance(d)
}

func (tr *trial) violate(format string, args ...any) {
	tr.violations = append(tr.violations, fmt.Sprintf(format, args...))
}

// giveUp cancels the call in flight, as its deadline would.
func (tr *trial) giveUp() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.cancel != nil {
		tr.cancel()
	}
}

// enter calls the adapter once. It abandons an adapter that does not return.
func (tr *trial) enter(late bool, req tools.Request, do func(context.Context, tools.Request) tools.Outcome) tools.Outcome {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if late {
		ctx = ended{ctx}
	}
	tr.mu.Lock()
	tr.cancel = cancel
	tr.mu.Unlock()

	done := make(chan tools.Outcome, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- tools.Outcome{Kind: tools.Unknown, Detail: fmt.Sprint("panic: ", p)}
			}
		}()
		done <- do(ctx, req)
	}()
	limit := time.NewTimer(tr.suite.Patience)
	defer limit.Stop()
	select {
	case o := <-done:
		return o
	case <-limit.C:
		tr.violate("the adapter had not come back after %s", tr.suite.Patience)
		return tools.Outcome{Kind: tools.Unknown, Detail: "the adapter did not come back"}
	}
}
