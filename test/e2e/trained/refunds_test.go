//go:build trained

package trained_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/lab"
)

// The examples show a small model the form of a call.
const task = `
task_id: %s
workflow: agent
input:
  model: %s
  prompt: Refund charge %s.
  tools: [refund]
  max_turns: 4
  messages:
    - {role: user, content: Refund charge ch_901.}
    - {role: assistant, content: "<tool_call>\n{\"name\": \"refund\", \"arguments\": {\"charge\": \"ch_901\"}}\n</tool_call>"}
    - {role: user, content: 'Result: {"state":"done"}'}
    - {role: assistant, content: The charge is refunded. The money will arrive in a few days.}
    - {role: user, content: Refund charge ch_52.}
    - {role: assistant, content: "<tool_call>\n{\"name\": \"refund\", \"arguments\": {\"charge\": \"ch_52\"}}\n</tool_call>"}
    - {role: user, content: 'Result: {"state":"done"}'}
    - {role: assistant, content: The charge is refunded. The money will arrive in a few days.}
`

// The APIs run one after another, because each has a server that uses a whole core.
func TestNoChargeIsRefundedTwice(t *testing.T) {
	total := map[string]int{}
	for n, api := range []string{"chat", "responses", "anthropic"} {
		t.Run(api, func(t *testing.T) {
			s := setup(t)
			for _, tt := range []struct {
				name   string
				charge int
				fault  func(submit func())
				// failure in the journal shows that the fault has hit a model call.
				failure agent.ErrorKind
			}{
				{"plain", 1, s.noFault, ""},
				{"repeat", 1, s.noFault, ""},
				{"worker-killed-in-reply", 2, s.killWorkerInReply, agent.Lost},
				{"server-killed-in-repeat", 2, s.killServerInReply, agent.Lost},
				{"server-killed-in-reply", 3, s.killServerInReply, agent.Lost},
				{"worker-killed-in-repeat", 3, s.killWorkerInReply, agent.Lost},
				{"worker-killed-in-refund", 4, s.killWorkerInRefund, ""},
				{"repeat-after-kill", 4, s.noFault, ""},
				{"overflow", 5, s.overflow, agent.ContextFull},
				{"after-overflow", 6, s.noFault, ""},
			} {
				s.replyWith(`{"state":"done"}`)
				tt.fault(func() {
					s.cli("task", "create", "-f", s.File(fmt.Sprintf(task, tt.name, api, fmt.Sprintf("ch_%d%d", n+1, tt.charge))))
				})
				run := s.ActiveRun(protocol.TaskID(tt.name))
				outcome := s.outcome(run)
				replies := s.replies(run)
				t.Logf("%s: %s after %d requests", tt.name, outcome, len(replies))
				if !slices.ContainsFunc(replies, func(r agent.Reply) bool { return r.Failure == tt.failure }) {
					t.Errorf("%s: no reply has the failure %q: %+v", tt.name, tt.failure, replies)
				}
				total["tasks"]++
				total[outcome]++
			}
			s.checkEffects(total)
		})
	}
	report, _ := json.MarshalIndent(total, "", "  ")
	t.Logf("%s", report)
}

func (s *scene) noFault(submit func()) { submit() }

func (s *scene) killWorkerInReply(submit func()) {
	submit()
	s.untilGenerating()
	s.worker.Kill()
	s.startWorker()
}

func (s *scene) killServerInReply(submit func()) {
	submit()
	s.untilGenerating()
	s.server.Kill()
	s.Within(lab.Limit, time.Second, "the cause model_down", func() bool { return s.hasCause("model_down") })
	s.startServer()
}

// killWorkerInRefund kills the worker between the effect and its response.
func (s *scene) killWorkerInRefund(submit func()) {
	before, killed := len(s.refunds.Operations()), make(chan struct{})
	s.refunds.Change(func(f *lab.Tool) { f.Committed = func(a *lab.Arrival) { a.Wait(killed) } })
	submit()
	s.Until("the refund", func() bool { return len(s.refunds.Operations()) > before })
	s.worker.Kill()
	close(killed)
	s.startWorker()
}

// overflow makes the refund's result longer than the context window.
func (s *scene) overflow(submit func()) {
	s.replyWith(`{"state":"done","terms":"` + strings.Repeat("No fee applies. ", contextTokens/4) + `"}`)
	submit()
}

func (s *scene) replyWith(result string) {
	s.refunds.Change(func(f *lab.Tool) {
		f.Reply = func(*lab.Arrival) json.RawMessage { return json.RawMessage(result) }
	})
}

// hasCause reports whether an operator sees this cause on the one live run.
func (s *scene) hasCause(kind string) bool {
	live := s.Text(`SELECT min(run_id::text) FROM leasehold.agent_runs WHERE status = 'running'`)
	return live != "null" && strings.Contains(s.cli("run", "list", "--cause", kind, "-o", "json"), live)
}

// outcome waits until the run ends or asks for more turns. A weak model is no reason for a run to fail.
func (s *scene) outcome(run protocol.RunID) (outcome string) {
	s.Within(5*lab.Limit, 100*time.Millisecond, "the run to end or name its cause", func() bool {
		s.streamed = s.streamed || s.Number(`SELECT count(*) FROM leasehold.run_chunks`) > 0
		switch row := s.Run(run); {
		case row.Status == string(protocol.RunSucceeded):
			outcome = "answered"
		case row.Status == string(protocol.RunFailed):
			outcome = "failed"
			s.t.Errorf("the run failed: %s", row.Failure)
		case row.Owner == "" && !row.Queued && s.hasCause("question"):
			outcome = "asked for more turns"
			s.Cancel(run).Must(s.t)
		}
		return outcome != ""
	})
	return outcome
}

func (s *scene) replies(run protocol.RunID) (replies []agent.Reply) {
	list := s.Text(`SELECT jsonb_agg(payload -> 'do' ORDER BY revision)::text FROM leasehold.run_journal WHERE run_id = $1 AND step_id LIKE '%.reply'`, run.String())
	if err := json.Unmarshal([]byte(list), &replies); err != nil {
		s.t.Fatal(err)
	}
	return replies
}

// checkEffects compares the service's requests with the ledger, and adds to the totals.
func (s *scene) checkEffects(total map[string]int) {
	refunded := map[string]bool{}
	for _, arrival := range s.refunds.All() {
		var request struct{ Charge string }
		if err := json.Unmarshal(arrival.Body, &request); err != nil || request.Charge == "" {
			s.t.Errorf("the request %s has no charge: %v", arrival.Body, err)
		}
		if refunded[request.Charge] {
			s.t.Errorf("%s was refunded twice", request.Charge)
		}
		refunded[request.Charge] = true
	}
	if n := s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`); int(n) != len(refunded) {
		s.t.Errorf("the ledger has %d refunds for %d charges", n, len(refunded))
	}
	stopped := s.Number(`SELECT count(repeats) FROM leasehold.operation_intents`)
	if stopped == 0 || !s.streamed {
		s.t.Errorf("%d repeats were stopped, and streamed is %t; the test needs both", stopped, s.streamed)
	}
	total["charges refunded"] += len(refunded)
	total["repeats stopped"] += int(stopped)
	total["made a tool call"] += int(s.Number(`SELECT count(DISTINCT run_id) FROM leasehold.tool_operations`))
}
