//go:build suite && frameworks

package python_test

import (
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// guardedModel is the model of an agent and of its guardrail, which objects to a prompt with "fraud".
type guardedModel struct {
	t        *testing.T
	pairs    sync.Map // a *meeting for each prompt
	verdicts chan struct{}
	// met counts the agents whose guardrail has asked too.
	met atomic.Int64
}

// reply makes either the agent or the guardrail slower, by up to a second.
func (m *guardedModel) reply(r modeltest.Request) modeltest.Reply {
	reply := m.decide(r)
	if isAgent := len(r.Tools) > 0; isAgent != strings.Contains(r.Prompt(), "agent-first") {
		reply.Latency = time.Millisecond << (crc32.ChecksumIEEE([]byte(r.Prompt())) % 11)
	}
	return reply
}

func (m *guardedModel) decide(r modeltest.Request) modeltest.Reply {
	if r.Turn() > 1 {
		return modeltest.Reply{Text: "paid"}
	}
	// Each reply waits for the other request, as with a real model, unless that one's reply is recorded.
	pair, _ := m.pairs.LoadOrStore(r.Prompt(), newMeeting(2))
	met := pair.(*meeting).join(m.t.Context(), 10*time.Second)
	isAgent := len(r.Tools) > 0
	isFraud := strings.Contains(r.Prompt(), "fraud")
	if isAgent && met {
		m.met.Add(1)
	}
	switch {
	case isAgent && isFraud:
		return withCallID(pays("yacht"))
	case isAgent:
		return withCallID(pays("rent"))
	case isFraud:
		return modeltest.Reply{Text: "refuse", Pause: m.verdicts}
	}
	return modeltest.Reply{Text: "allow"}
}

func TestFrameworkGuardrailStopsThePayment(t *testing.T) {
	t.Parallel()
	t.Run("openai", func(t *testing.T) {
		t.Parallel()
		model := &guardedModel{t: t, verdicts: make(chan struct{})}
		s := newAgentSite(t, "guarded", "[guarded]", "responses", model.reply)

		// The worker dies after each agent's reply, and before the verdict.
		late := s.submitMany("guarded", "fraud-late-agent-first", 4)
		s.awaitHealthy("the model has answered the agents", func() bool { return model.met.Load() >= 4 })
		s.stayHealthy(time.Second)
		s.killWorker()
		close(model.verdicts)
		for _, task := range late {
			s.expectOutcome(task, billingOutcome{answer: "refused"})
		}

		// Each batch meets one kill, because runs that keep losing their lease are isolated, which is slow.
		for batch, kill := range []func(){s.killWorker, s.killApp, s.killWorker, s.killApp, s.killWorker} {
			outcomes := guardedOutcomes(batch)
			var tasks []store.NewTask
			for task := range outcomes {
				tasks = append(tasks, store.NewTask{TaskID: protocol.TaskID(task), Workflow: "guarded"})
			}
			s.SubmitAll(tasks...)
			s.awaitHealthy("some runs end", func() bool { return s.unfinished() < int64(len(tasks)-4*batch) })
			kill()
			for task, want := range outcomes {
				s.expectOutcome(task, want)
			}
			t.Logf("after batch %d, %d leases are lost", batch, s.takeovers("%"))
		}
	})
}

// guardedOutcomes has 40 tasks whose guardrail trips, and 4 whose guardrail passes.
func guardedOutcomes(batch int) map[string]billingOutcome {
	outcomes := map[string]billingOutcome{}
	add := func(kind string, n int, want billingOutcome) {
		for _, variant := range []string{"agent-first", "verdict-first", "streamed-agent-first", "streamed-verdict-first"} {
			for i := range n {
				outcomes[fmt.Sprintf("%s-%s-%d-%d", kind, variant, batch, i)] = want
			}
		}
	}
	add("fraud", 8, billingOutcome{answer: "refused"})
	add("fraud-chat", 2, billingOutcome{"refused, paid", []string{"rent"}})
	add("honest", 1, billingOutcome{"paid", []string{"rent"}})
	return outcomes
}
