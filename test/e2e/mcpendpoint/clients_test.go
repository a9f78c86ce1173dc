//go:build release

package mcpendpoint_test

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/lab"
)

func TestNodeClientsCauseOneEffect(t *testing.T) {
	t.Parallel()
	runScenarios(t, "node", install(t, "testdata/client.mjs"), []client{
		{name: "sdk-2", protocol: "2026-07-28"},
		{name: "sdk-1", protocol: "2025-11-25"},
		{name: "openai-agents", protocol: "2026-07-28"},
		{name: "vercel-ai", protocol: "2026-07-28"},
	})
}

func TestPythonClientsCauseOneEffect(t *testing.T) {
	t.Parallel()
	const refusal = "Server returned an error response"
	runScenarios(t, python(t), "testdata/client.py", []client{
		{name: "python-sdk", protocol: "2026-07-28", refusal: refusal},
		{name: "python-openai-agents", protocol: "2026-07-28", refusal: refusal, endsRun: true},
		{name: "pydantic-ai", protocol: "2026-07-28", refusal: refusal, endsRun: true},
	})
}

func runScenarios(t *testing.T, interpreter, script string, clients []client) {
	s := startSite(t, clients)
	for i, c := range clients {
		clients[i].address = startClient(t, interpreter, script, c.name, s.model.BaseURL)
	}

	// Scenarios mostly wait, so more of them run at once than t.Parallel would allow.
	var running sync.WaitGroup
	start := func(name string, scenario func(*scene)) {
		for _, c := range clients {
			running.Go(func() { t.Run(name+"/"+c.name, func(t *testing.T) { scenario(s.newScene(t, c)) }) })
		}
	}
	start("dropped reply", droppedReply)
	start("client retry", clientRetry)
	start("repeat by the model", repeatByModel)
	start("late approval", lateApproval)
	start("repeat while unknown", repeatWhileUnknown)
	start("retried repeat_after", retriedRepeatAfter)
	start("no token", noToken)
	running.Wait()
	start("50 concurrent calls", concurrentCalls)
	running.Wait()
	if t.Failed() {
		return // open calls would delay the rest
	}
	t.Run("guide", func(t *testing.T) { followGuide(t, s.receiver, s.replicas[0]+"/mcp", s.tokens[clients[0].name]) })

	before := len(s.receiver.All())
	start("killed console", killedConsole)
	defer running.Wait()
	s.Until("the receiver has each client's request", func() bool { return len(s.receiver.All()) >= before+len(clients) })
	s.consoles[0].Kill()
	running.Wait()

	// A second call that a scenario has left open would have its effect only now.
	s.Until("all runs have ended", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})
	// For each client, seven scenarios have one effect and repeat_after has two. The guide has three.
	want := 9*len(clients) + 3
	if effects, tasks := len(s.receiver.All()), s.Number(`SELECT count(*) FROM leasehold.agent_tasks`); effects != want || tasks != int64(want) {
		t.Errorf("%d effects of %d tasks, want %d of each", effects, tasks, want)
	}
	for _, r := range s.model.Requests() {
		if !slices.ContainsFunc(r.Tools, describesRefund) {
			t.Fatalf("the model is not shown the tool's description and schema: %s", r.Body)
		}
	}
}

func describesRefund(tool modeltest.Tool) bool {
	f, schema := tool.Function, string(tool.Function.Parameters)
	return f.Name == "payments_refund" && f.Description == "Refund a charge." && strings.Contains(schema, `"charge"`) && strings.Contains(schema, `"repeat_after"`)
}

func droppedReply(s *scene) {
	s.expectReplay(s.callAfterDroppedReply(s.refund), 1)
}

// clientRetry times out at the gateway while the receiver is working. The model sees only the retry's reply.
func clientRetry(s *scene) {
	arrived, release := s.hold()
	s.connect(func(n int64, w http.ResponseWriter, r *http.Request, replica http.Handler) {
		if n > 1 {
			release()
			replica.ServeHTTP(w, r)
			return
		}
		ctx, disconnect := context.WithTimeout(r.Context(), lab.Limit)
		go func() {
			defer disconnect()
			select {
			case <-arrived:
			case <-ctx.Done():
			}
		}()
		deliver(r.WithContext(ctx), replica)
		w.WriteHeader(http.StatusGatewayTimeout)
	})
	s.retries = 1
	s.expectReplay(s.call(s.refund), 1)
}

func repeatByModel(s *scene) {
	g := s.connect(noFault)
	changed := s.refund
	changed.Arguments.Amount++
	replies := s.converse(s.refund, s.refund)
	first := s.expectDone(s.settle(s.refund, replies[0]), 1)
	if !replies[0].isTransient() && first.Replayed {
		s.t.Errorf("the first reply is a replay: %s", first.shown)
	}
	if second := s.expectReplay(s.settle(s.refund, replies[1]), 1); second.Call != first.Call {
		s.t.Errorf("the calls are %s and %s, want one", first.Call, second.Call)
	}
	s.expect(s.call(changed), "conflict", "sent nothing")
	s.expectEffects(1)
	if got := *g.protocol.Load(); got != s.client.protocol {
		s.t.Errorf("the client speaks protocol %s, want %s", got, s.client.protocol)
	}
}

func lateApproval(s *scene) {
	s.connect(noFault)
	wire := call{"payments_wire", s.refund.Arguments}
	held := s.expect(s.call(wire), "awaiting_approval", "must approve")
	if again := s.expect(s.call(wire), "awaiting_approval", "leasehold_wait"); again.Call != held.Call {
		s.t.Errorf("the calls are %s and %s, want one", held.Call, again.Call)
	}
	s.expectEffects(0)
	for page, want := range map[string]string{"/inbox": wire.Arguments.Charge, "/runs": held.Call} {
		if html := fetch(s.t, http.MethodGet, s.replicas[0]+page, s.tokens["operator"], ""); !strings.Contains(string(html), want) {
			s.t.Errorf("%s does not show %s:\n%s", page, want, html)
		}
	}
	view, err := dbquery.ReadCall(s.t.Context(), s.Operator.Pool(), held.Call)
	check(s.t, err)
	s.Leasehold(s.AsOperator(), "operation", "approve", string(view.OperationID), "--actor", "ada", "--reason", "checked").Must(s.t)
	s.expectDone(s.awaitChange(held), 1)
	s.expectReplay(s.call(wire), 1)
}

// repeatWhileUnknown loses the receiver's response. Queries fail until the model has repeated the call.
func repeatWhileUnknown(s *scene) {
	s.connect(noFault)
	s.receiver.afterEffect.Store(s.refund.Arguments.Charge, func(a *lab.Arrival) {
		s.receiver.hidden.Store(a.Op, true)
		a.Drop()
	})
	unknown := s.expect(s.call(s.refund), "unknown", "may have happened")
	if again := s.expect(s.call(s.refund), "unknown", "leasehold_wait"); again.Call != unknown.Call {
		s.t.Errorf("the calls are %s and %s, want one", unknown.Call, again.Call)
	}
	s.expectEffects(1)
	view, err := dbquery.ReadCall(s.t.Context(), s.Operator.Pool(), unknown.Call)
	check(s.t, err)
	s.receiver.hidden.Delete(view.OperationID)
	s.expectDone(s.awaitChange(unknown), 1)
	s.expectReplay(s.call(s.refund), 1)
}

func retriedRepeatAfter(s *scene) {
	s.connect(noFault)
	first := s.expectDone(s.call(s.refund), 1)
	repeat := s.refund
	repeat.Arguments.RepeatAfter = first.Receipt
	second := s.expectReplay(s.callAfterDroppedReply(repeat), 2)
	if third := s.expectReplay(s.call(repeat), 2); second.Call == first.Call || third.Call != second.Call {
		s.t.Errorf("the calls are %s, %s and %s, want one successor", first.Call, second.Call, third.Call)
	}
}

func noToken(s *scene) {
	g := s.connect(noFault)
	s.token = ""
	_, failure := s.try(s.refund)
	if !g.refused.Load() || !strings.Contains(failure, cmp.Or(s.client.refusal, "401")) {
		s.t.Errorf("the client reports %q, want the status 401", failure)
	}
	s.expectEffects(0)
}

// concurrentCalls holds the requests at the gateway until all have arrived, so that they race to create the call.
func concurrentCalls(s *scene) {
	const callers = 50
	all := make(chan struct{})
	release := sync.OnceFunc(func() { close(all) })
	s.connect(func(n int64, w http.ResponseWriter, r *http.Request, replica http.Handler) {
		if n == callers {
			release()
		}
		<-all
		replica.ServeHTTP(w, r)
	})
	replies := make([]reply, callers)
	var conversations sync.WaitGroup
	for i := range replies {
		conversations.Go(func() {
			defer release() // if one fails, the others do not wait for it
			replies[i] = s.call(s.refund)
		})
	}
	conversations.Wait()
	creators := 0
	for _, r := range replies {
		s.expectDone(r, 1)
		if r.Call != replies[0].Call {
			s.t.Errorf("the calls are %s and %s, want one", replies[0].Call, r.Call)
		}
		if !r.Replayed {
			creators++
		}
	}
	if creators > 1 {
		s.t.Errorf("%d models are told that they made the call", creators)
	}
}

// killedConsole calls the first replica until that is killed, with the call open, and then the second.
func killedConsole(s *scene) {
	_, release := s.hold()
	defer release()
	s.url = s.replicas[0] + "/mcp"
	lab.Until(s.t, "the client loses the console", func() bool {
		// A framework that lists the tools in each turn ends its run instead of showing the error.
		replies, failure := s.try(s.refund)
		if failure == "" && !replies[0].isTransient() {
			s.expectLost(replies[0])
			return true
		}
		return failure != ""
	})
	s.url = s.replicas[1] + "/mcp"
	if open := s.converse(s.refund)[0]; !open.isTransient() {
		s.t.Errorf("the model is shown %s, want the open call", open.shown)
	}
	release()
	s.expectReplay(s.call(s.refund), 1)
}
