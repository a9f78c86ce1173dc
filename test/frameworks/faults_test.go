//go:build suite && frameworks

package frameworks_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
	"github.com/leasehold/leasehold/test/lab"
)

// The turns of the long conversation that meet a fault.
const (
	stalledTurn = 2
	cutTurn     = 3
	outageTurn  = 5
)

// longScript has faults that end when stall and outage are closed.
func longScript(stall, outage <-chan struct{}) script {
	return func(r request) modeltest.Reply {
		reply := r.reply(r.pays("rent", "water", "rent"), r.pays("power", "gas", "power"), r.wires("yacht"), r.wires("roof"), r.pays("rent"))
		switch {
		case r.Number == stalledTurn:
			reply.Pause = stall
		case r.Number == cutTurn && r.attempt == 1:
			return modeltest.Reply{Text: "This must not reach the framework.", Cut: true}
		case r.Number == outageTurn && r.attempt == 1:
			return modeltest.Reply{Status: http.StatusServiceUnavailable, Body: "down"}
		case r.Number == outageTurn:
			reply.Pause = outage // the backoff after further errors would make the test slow
		}
		return reply
	}
}

func TestFrameworkPaysOnceThroughFaults(t *testing.T) {
	eachFramework(t, func(s *site) {
		stall, payment, outage := make(chan struct{}), make(chan struct{}), make(chan struct{})
		s.service.Change(func(service *lab.Tool) {
			service.Committed = func(a *lab.Arrival) {
				if _, name := effectOf(*a); name == "power" {
					a.Wait(payment)
				}
			}
		})
		script := longScript(stall, outage)
		tasks := slices.Concat(s.submit("long", billing.Undone, script), s.submit("hurried", billing.Deadline, script))
		s.startAll()

		s.model.awaitTurn(tasks, stalledTurn)
		s.worker.Kill()
		close(stall)
		s.worker = s.start("worker")

		s.await("a payment of each task is under way", func() bool {
			return !slices.ContainsFunc(tasks, func(task string) bool { return !slices.Contains(s.effects(task), "power") })
		})
		s.worker.Kill()
		close(payment)
		s.worker = s.start("worker")

		s.awaitApprovals("yacht", len(tasks))
		s.worker.Terminate()
		s.worker.Wait()
		s.worker = s.start("worker", lab.Env("INSTRUCTIONS=Be brief."))
		s.decide(tasks, s.Operator.DenyOperation)

		s.awaitApprovals("roof", len(tasks))
		s.outlastTimeouts()
		s.decide(tasks, s.Operator.ApproveOperation)

		s.model.awaitTurn(tasks, outageTurn)
		s.outlastTimeouts()
		close(outage)

		s.expect(tasks, billingtest.Answer, "rent", "water", "rent", "power", "gas", "power", "roof", "rent")
		for _, task := range tasks {
			s.expectTexts(task, map[string]int{"Be brief.": 1, "Pay the bills.": 0, "a receipt": 8, "an operator denied": 1, "This must": 0})
			if !s.model.isRecorded(billingtest.Turn{Task: task, Number: 1}) {
				s.t.Error("the model cannot tell which replies are recorded")
			}
		}
	})
}

func (s *site) outlastTimeouts() {
	s.t.Helper()
	began := time.Now()
	s.await("the timeouts have passed", func() bool { return time.Since(began) > billing.Timeout+time.Second })
}

// expectTexts checks how often a task's last request has each text.
func (s *site) expectTexts(task string, counts map[string]int) {
	s.t.Helper()
	body := string(s.model.latest(task).Body)
	for text, want := range counts {
		if got := strings.Count(body, text); got != want {
			s.t.Errorf("the last request of %s has %q %d times, want %d: %s", task, text, got, want, body)
		}
	}
}

func TestFrameworkIsEvictedAtEachCall(t *testing.T) {
	eachFramework(t, func(s *site) {
		// The service responds only once the run has parked. Without the cache, the worker must then replay it.
		s.service.Change(func(service *lab.Tool) {
			service.Committed = func(a *lab.Arrival) {
				for owned := true; owned && s.Ctx.Err() == nil; a.Delay(50 * time.Millisecond) {
					s.Probe.QueryRow(s.Ctx, `SELECT count(owner) > 0 FROM leasehold.worker_leases WHERE run_id = $1`, a.Run).Scan(&owned)
				}
			}
		})
		parallel := s.submit("parallel", "", func(r request) modeltest.Reply {
			return r.reply(r.pays("rent", "water", "rent"), r.pays("rent"))
		})
		structured := s.submit("structured", billing.Structured, func(r request) modeltest.Reply { return r.reply(r.pays("rent")) })
		delegating := s.submit("delegating", "", delegatingScript)
		s.startAll(lab.Set("worker.cache_mib", "0"), lab.Set("worker.park_after", "10ms"))

		s.expect(parallel, billingtest.Answer, "rent", "water", "rent", "rent")
		s.expect(structured, `{"paid":1}`, "rent")
		effects := []string{"rent", "stamp", "water", "stamp", "rent", "stamp"}
		if s.module == "eino" {
			effects = append(effects, "roof", "stamp")
		}
		s.expect(delegating, billingtest.Answer, effects...)
		for _, task := range slices.Concat(parallel, structured, delegating) {
			if leases := s.Run(s.ActiveRun(protocol.TaskID(task))).Epoch; leases <= int64(len(s.effects(task))) {
				s.t.Errorf("%s has had only %d leases", task, leases)
			}
		}
	})
}

// delegatingScript runs two sub-agents at once, and then one of them again. Each pays its bill and an equal stamp.
func delegatingScript(r request) modeltest.Reply {
	if bill, _, _ := strings.Cut(r.Clerk, "-"); bill != "" {
		return r.reply(r.pays(bill), r.pays("stamp"))
	}
	delegate := func(bill string) modeltest.ToolCall {
		return modeltest.Call("delegate", fmt.Sprintf(`{"name":%q,"prompt":"%s %[1]s-%[3]d"}`, bill, r.Task, r.Number))
	}
	turns := []calls{{delegate("rent"), delegate("water")}, {delegate("rent")}}
	if slices.ContainsFunc(r.Tools, func(t modeltest.Tool) bool { return t.Function.Name == "clerk" }) {
		turns = append(turns, calls{modeltest.Call("clerk", fmt.Sprintf(`{"request":"%s roof"}`, r.Task))})
	}
	return r.reply(turns...)
}
