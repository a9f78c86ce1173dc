//go:build suite && frameworks

package frameworks_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// slipping pays a mooring only after a yacht, and then the rent. Until it is told, it calls an unknown function in the second turn.
func (r request) slipping() modeltest.Reply {
	reply := r.reply(slices.Concat(r.wires("yacht"), r.pays("mooring")), r.pays("rent", "water"))
	if r.Number == 2 && !r.wasTold() {
		reply.Calls[1] = r.spoiled("spoiled", "hunter2")
		reply.Calls[1].Function.Name = "bank_rob"
	}
	return reply
}

func (r request) wasTold() bool { return strings.Contains(r.Last(), "no tool named") }

func TestFrameworkKeepsASlipAndAWithdrawalThroughAKillAndARetry(t *testing.T) {
	eachFramework(t, func(s *site) {
		s.config = s.File(strings.Replace(s.configuration(), "{name: bank.pay,", "{name: bank.pay, data: {request: {/due: omit-from-logs}},", 1))
		killed := make(chan struct{})
		var repaired atomic.Bool
		tasks := s.submit("stopping", "", func(r request) modeltest.Reply {
			if r.Number == 3 && !repaired.Load() {
				return modeltest.Reply{Status: http.StatusBadRequest, Body: `{"error":{"type":"invalid_request_error","message":"no such parameter"}}`}
			}
			reply := r.slipping()
			if r.wasTold() {
				reply.Pause = killed
			}
			return reply
		})
		s.mayFail = true
		s.startAll()
		s.awaitApprovals("yacht", len(tasks))
		s.decide(tasks, s.Operator.DenyOperation)
		for _, task := range tasks {
			s.await(task+" tells its model", func() bool { return s.model.latest(task).wasTold() })
		}
		s.worker.Kill()
		close(killed)
		s.worker = s.start("worker")
		s.awaitEnd()

		repaired.Store(true)
		for _, task := range tasks {
			s.cli("task", "retry", task, "--reason=repaired")
		}
		s.expect(tasks, billingtest.Answer, "rent", "water")
		for _, task := range tasks {
			s.expectTexts(task, map[string]int{"an operator denied": 1, "an earlier call of this reply": 1, "Automatic error": 0})
		}
		if n := s.Number(`SELECT count(*) FROM leasehold.run_journal WHERE strpos(payload::text, 'hunter2') > 0`); n > 0 {
			s.t.Errorf("%d entries of the journal have the arguments of a slip", n)
		}
	})
}

// The backup is taken while the yacht awaits approval. In the lost history it is approved, so the mooring is paid too. After the
// restore, an operator says by mistake that the yacht was refused. The model must still read that the mooring was paid.
func TestFrameworkWithdrawsNoCallThatALostHistoryHasSent(t *testing.T) {
	eachFramework(t, func(s *site) {
		// Without a lookup, the operator must answer for the yacht.
		s.config = s.File(strings.Replace(s.configuration(), "{name: wire, kind: http, config: *bank}",
			fmt.Sprintf("{name: wire, kind: http, config: {url: %q, timeout: 1s, capabilities: {class: none, max_request: 1s}}}", s.service.URL+"/effects"), 1))
		restored := make(chan struct{})
		tasks := s.submit("restored", "", func(r request) modeltest.Reply {
			reply := r.slipping()
			if r.wasTold() {
				reply.Pause = restored
			}
			return reply
		})
		s.startAll()
		s.awaitApprovals("yacht", len(tasks))
		dump := filepath.Join(s.t.TempDir(), "dump")
		labtest.RunClient(s.t, s.DB, "pg_dump", "--schema=leasehold", "--format=custom", "--file", dump)
		s.decide(tasks, s.Operator.ApproveOperation)
		for _, task := range tasks {
			s.await(task+" tells its model", func() bool { return s.model.latest(task).wasTold() })
		}
		for _, p := range append(s.senders, s.worker) {
			p.Kill()
		}

		labtest.RunClient(s.t, s.DB, "pg_restore", "--clean", "--if-exists", "--single-transaction", dump)
		close(restored)
		s.cli("failover", "recover", "--fenced", "--stopped-for=1h", "--reason=restored", "--wait=0")
		for _, task := range tasks {
			yacht := s.Text(`SELECT operation_id FROM leasehold.tool_operations WHERE request_body::jsonb->>'task' = $1`, task)
			s.cli("operation", "approve", yacht, "--reason=repeated")
		}
		s.startAll()
		s.await("the operator is asked about both yachts", func() bool {
			var state control.RecoveryState
			s.must(json.Unmarshal([]byte(s.cli("failover", "questions", "-o", "json")), &state))
			i := slices.IndexFunc(state.Questions, func(q control.RecoveryQuestion) bool { return len(q.Calls()) == len(tasks) })
			if i >= 0 {
				s.cli("failover", "answer", state.Questions[i].ID, "refused", "--reason=a mistake", "--wait=0")
			}
			return i >= 0
		})
		s.Until("a lookup finds each mooring", func() bool {
			return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) == int64(len(tasks))
		})
		s.answerQuestions()
		s.expect(tasks, billingtest.Answer, "yacht", "mooring", "rent", "water")
		for _, task := range tasks {
			s.expectTexts(task, map[string]int{"a receipt": 3, "could not be stopped": 1, "an earlier call": 0})
		}
	})
}
