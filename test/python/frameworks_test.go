//go:build suite && frameworks

package python_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// clientTimeout applies after the deploy. A replay must get each recorded reply within it, also on a busy machine.
const clientTimeout = 8 * time.Second

// framework describes testdata/frameworks/with_NAME.py.
type framework struct {
	name, api, requirements string
	handsOff, alwaysStreams bool
}

// Each framework has one scenario, because its import costs seconds of CPU at each start of the app.
func TestFrameworkPaysOnceThroughFaults(t *testing.T) {
	t.Parallel()
	for _, f := range []framework{
		{name: "adk", api: "chat", requirements: "all", handsOff: true},
		{name: "anthropic", api: "anthropic", requirements: "anthropic"},
		{name: "langchain", api: "chat", requirements: "all"},
		{name: "openai", api: "responses", requirements: "all", handsOff: true},
		{name: "pydantic", api: "chat", requirements: "all"},
		{name: "strands", api: "anthropic", requirements: "all", handsOff: true, alwaysStreams: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			s := newBillingSite(t, f)
			s.startFeatures()
			for _, task := range s.tasks {
				s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: task})
			}
			s.killWorkerAndApp()
			s.finishFeatures()
			s.deployAndDeny()

			s.awaitApprovals("roof")
			s.outlastClients()
			s.decide(s.Operator.ApproveOperation)

			s.model.awaitTurn(s.tasks, outageTurn)
			s.outlastClients()
			close(s.model.outage)

			for _, task := range s.tasks {
				s.expectOutcome(task, billingOutcome{billingAnswer, []string{"phone", "power", "rent", "roof", "water"}})
				s.expectLastRequest(task)
			}
		})
	}
}

type billingOutcome struct {
	answer   string
	payments []string // sorted
}

// features has the outcome of each task of the workflow "feature".
func (f framework) features() map[string]billingOutcome {
	features := map[string]billingOutcome{
		"structured": {"Summary(paid=1)", []string{"rent"}},
		"subagents":  {billingAnswer, []string{"rent", "water bill"}},
		"configured": {billingAnswer, []string{"rent"}},
	}
	if f.handsOff {
		features["handoff"] = billingOutcome{billingAnswer, []string{"rent"}}
	}
	return features
}

func (s *billingSite) startFeatures() {
	for task := range s.features() {
		s.awaitSignalWait(s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "feature"}), "end")
	}
}

// finishFeatures follows the kills, so each answer comes from a replay.
func (s *billingSite) finishFeatures() {
	for task, want := range s.features() {
		s.cli("run", "signal", task, "end")
		s.expectOutcome(task, want)
	}
	request := string(s.model.latest("configured").Body)
	for _, text := range []string{"Transfer the amount of a bill.", `"note"`, "receipt of rent"} {
		if !strings.Contains(request, text) {
			s.t.Errorf("the request with the MCP tool lacks %s: %s", text, request)
		}
	}
}

// killWorkerAndApp kills the worker during a reply, and the workflows' process during the payment that follows.
func (s *billingSite) killWorkerAndApp() {
	s.model.awaitTurn(s.tasks, stalledTurn)
	s.worker.Kill()
	release := s.service.hold(func(a arrival) bool { return a.name == "power" })
	close(s.model.stall)
	s.startWorker()
	s.awaitHealthy("a payment is under way", func() bool { return len(s.service.caught()) > 0 })
	s.workflows.Kill()
	release()
	s.startServers(s.workflows)
}

func (s *billingSite) deployAndDeny() {
	s.awaitApprovals("yacht")
	s.workflows.Terminate()
	s.workflows.Wait()
	s.environ = append(s.environ, "INSTRUCTIONS=Be brief.", fmt.Sprint("CLIENT_TIMEOUT=", clientTimeout.Seconds()))
	s.startServers(s.workflows)
	s.decide(s.Operator.DenyOperation)
}

func (s *billingSite) outlastClients() { s.stayHealthy(clientTimeout + time.Second) }

func (s *billingSite) expectOutcome(task string, want billingOutcome) {
	s.t.Helper()
	run := s.ActiveRun(protocol.TaskID(task))
	s.awaitHealthy(task+" succeeds", func() bool { return s.Run(run).Status == "succeeded" })
	if got := s.result(run); got != strconv.Quote(want.answer) {
		s.t.Errorf("%s returned %s, want %q", task, got, want.answer)
	}
	if got := slices.Sorted(slices.Values(s.service.effects(task))); !slices.Equal(got, want.payments) {
		s.t.Errorf("%s paid %q, want %q", task, got, want.payments)
	}
}

func (s *billingSite) expectLastRequest(task string) {
	s.t.Helper()
	r := s.model.latest(task)
	if r.Model != "scripted" || r.Stream != (task == "streamed" || s.alwaysStreams) {
		s.t.Errorf("%s requested the model %q with stream=%t", task, r.Model, r.Stream)
	}
	for text, want := range map[string]int{
		"Be brief. The time is": 1, "Pay a bill.": 1, "receipt of": 5, "an operator denied": 1, "This must": 0,
	} {
		if got := strings.Count(string(r.Body), text); got != want {
			s.t.Errorf("the last request of %s has %q %d times, want %d: %s", task, text, got, want, r.Body)
		}
	}
	if schema := string(r.Tools[0].Function.Parameters); !strings.Contains(schema, `"due"`) || strings.Contains(schema, `"task"`) {
		s.t.Errorf("the schema of bank_pay lacks the bill's fields, or has the fixed argument: %s", schema)
	}
	if !s.model.isRecorded(modelTurn{task, 1, len(r.Tools)}) {
		s.t.Error("the model cannot tell which replies are recorded")
	}
}
