//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

const exposedTools = `
  - {name: charge, kind: http, expose: true, repeat: allow, input_schema: {type: object},
     config: {url: "%[1]s", query: {url: "%[1]s"}, capabilities: {class: operation_query, max_request: 1m, intent_key: /task, once_within: 720h}}}
  - {name: payout, kind: http, expose: true, input_schema: {type: object},
     config: {url: "%[1]s", capabilities: {class: none, approval: true, once_within: 720h}}}
`

// mcpReply is what the caller of a tool at /mcp is told.
type mcpReply struct {
	Status, Call, Receipt, Reason string
	Replayed                      bool
	TimesDone                     int `json:"times_done"`
	Result                        struct{ ID string }
}

// mcpCaller is an outside agent.
type mcpCaller struct {
	console
	version version
	bearer  string
}

func (c mcpCaller) call(tool, arguments string) (reply mcpReply) {
	c.t.Helper()
	status, body := c.request(c.bearer, "POST /mcp",
		fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": %q, "arguments": %s}}`, tool, arguments))
	var response struct {
		Result struct{ Content []struct{ Text string } }
	}
	if status != http.StatusOK || json.Unmarshal([]byte(body), &response) != nil || len(response.Result.Content) != 1 {
		c.t.Fatalf("%s %s: status %d: %s", tool, arguments, status, body)
	}
	check(c.t, json.Unmarshal([]byte(response.Result.Content[0].Text), &reply))
	return reply
}

// await repeats a request until it gets a status. Any other status must be one that ends by itself.
func (c mcpCaller) await(status, tool, arguments string) (reply mcpReply) {
	c.t.Helper()
	c.version.poll(fmt.Sprintf("%s %s is %s", tool, arguments, status), func() bool {
		reply = c.call(tool, arguments)
		if !slices.Contains([]string{status, "pending", "unknown", "unavailable", "rate_limited"}, reply.Status) {
			c.t.Fatalf("%s %s: %+v, want %s", tool, arguments, reply, status)
		}
		return reply.Status == status
	})
	return reply
}

// checkRetry checks that a request gets an earlier call, with the result of its only effect if it has succeeded.
func (c mcpCaller) checkRetry(earlier mcpReply, status, tool, arguments string) {
	c.t.Helper()
	got := c.await(status, tool, arguments)
	if got.Call != earlier.Call || !got.Replayed {
		c.t.Errorf("%s %s: %+v, want a replay of %s", tool, arguments, got, earlier.Call)
	}
	if status == "succeeded" && (got.TimesDone != 1 || got.Result.ID != "r-"+c.operationOf(earlier)) {
		c.t.Errorf("%s %s: %+v, want one effect and its result", tool, arguments, got)
	}
}

func (c mcpCaller) operationOf(reply mcpReply) string {
	c.t.Helper()
	run := c.version.ActiveRun(protocol.TaskID(reply.Call))
	return c.version.Text(`SELECT operation_id FROM leasehold.tool_operations WHERE run_id = $1`, run.String())
}

func TestRetriedMCPCallsHaveOneEffect(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testRetriedMCPCallsHaveOneEffect)
}

func testRetriedMCPCallsHaveOneEffect(t *testing.T, release *tree) {
	s := newSite(t, release, exposedTools+fastTiming)
	s.insertConfig(t, "console: {", "mcp_wait: 500ms, ")
	bearer := s.newToken(t, "agent submitter --tenants default --workflows plan --tools charge,payout")
	s.tool.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if intentOf(*a) == "in-flight" {
				a.Wait(a.Gone)
			}
		}
	})
	processes := s.old.start()
	old := mcpCaller{s.old.startConsole(), s.old, bearer}
	finished := old.await("succeeded", "charge", `{"task": "finished"}`)
	held := old.await("awaiting_approval", "payout", `{"task": "held"}`)
	stop(t, processes[0]) // the reconciler must not resolve the next call
	inFlight := old.await("pending", "charge", `{"task": "in-flight"}`)
	s.old.poll("the request arrives", func() bool { return s.effects()["in-flight"] > 0 })
	processes[1].Kill()
	stop(t, processes[2])
	unstarted := old.await("pending", "charge", `{"task": "unstarted"}`)
	stop(t, old.process)

	s.new.migrate()
	now := mcpCaller{s.new.startConsole(), s.new, bearer}
	now.checkRetry(held, "awaiting_approval", "payout", `{"task": "held"}`)
	now.checkRetry(inFlight, "pending", "charge", `{"task": "in-flight"}`)
	now.checkRetry(unstarted, "pending", "charge", `{"task": "unstarted"}`)
	now.await("conflict", "charge", `{"task": "in-flight", "amount": 2}`)

	// The killed dispatcher's claim would last for a minute.
	s.new.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET dispatch_until = now() WHERE status = 'dispatching';
		COMMIT`)
	s.new.start()
	now.checkRetry(finished, "succeeded", "charge", `{"task": "finished"}`)
	now.checkRetry(unstarted, "succeeded", "charge", `{"task": "unstarted"}`)
	now.checkRetry(inFlight, "succeeded", "charge", `{"task": "in-flight"}`)
	s.checkEffects(t, map[string]int{"finished": 1, "in-flight": 1, "unstarted": 1})
	s.new.cli("operation", "approve", now.operationOf(held), "--reason", "test")
	now.await("succeeded", "leasehold_wait", fmt.Sprintf(`{"call": %q}`, held.Call))
	now.checkRetry(held, "succeeded", "payout", `{"task": "held"}`)

	// The release's receipt allows one deliberate repeat.
	for range 2 {
		now.await("succeeded", "charge", fmt.Sprintf(`{"task": "finished", "repeat_after": %q}`, finished.Receipt))
	}
	s.checkEffects(t, map[string]int{"finished": 2, "held": 1, "in-flight": 1, "unstarted": 1})
	s.new.cli("doctor")
}
