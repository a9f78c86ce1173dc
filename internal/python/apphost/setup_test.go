package apphost_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/python/apphost"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// waitLimit bounds each wait for the worker.
const waitLimit = 30 * time.Second

var operator = store.Actor{Name: "test", Reason: "a test"}

// scene is a real worker that runs the task "order-1" of the app's workflow "order", with the input {"n":1}. The test
// plays the app through a peer, and the dispatcher through complete.
//
// The worker has the tools "pay", "refund", "login" (whose "password" has a data rule) and "once" (with once_within),
// the model "main", which says "Hello" and calls "pay" if that is offered,
// and the Go workflow "double", which fails for a negative input.
type scene struct {
	*ledgertest.Scene

	t        *testing.T
	listener *net.TCPListener
	runID    protocol.RunID
	model    *modeltest.Server
}

// settings is what a test may change before the worker starts.
type settings struct {
	worker worker.Config
	app    apphost.App
	// sql is executed by a superuser.
	sql string
}

// setup starts a scene. It also marks the test as parallel.
func setup(t *testing.T, changes ...func(*settings)) *scene {
	t.Helper()
	t.Parallel()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	s := &scene{Scene: ledgertest.New(t), t: t, listener: listener}

	set := settings{worker: workerConfig()}
	set.app = apphost.App{Address: listener.Addr().String(), Token: func() (string, error) { return "secret", nil }}
	for _, change := range changes {
		change(&set)
	}
	if set.sql != "" {
		s.Exec(set.sql)
	}
	double := workflow.Define("double", func(_ context.Context, _ *workflow.Run, n int) (int, error) {
		if n < 0 {
			return 0, workflow.Fail(errors.New("negative input"))
		}
		return 2 * n, nil
	})
	w, err := worker.New(set.worker, s.Worker, []workflow.Workflow{set.app.Workflow("order"), double}, slog.New(slog.DiscardHandler), worker.Metrics{})
	must(t, err)
	created, err := s.Operator.CreateTasks(t.Context(), operator, []store.NewTask{{TaskID: "order-1", Workflow: "order", Input: []byte(`{"n":1}`)}})
	must(t, err)
	must(t, created[0].Err)
	s.runID = created[0].RunID
	ledgertest.Run(t, workerWithAgent{w, s.startModel()})
	return s
}

func workerConfig() worker.Config {
	cfg := worker.DefaultConfig()
	cfg.PollInterval = 50 * time.Millisecond
	cfg.ParkAfter = time.Hour
	cfg.RetryBase = time.Millisecond
	cfg.RetryCap = time.Millisecond
	cfg.DrainTimeout = time.Millisecond // a test may end in the middle of an execution
	cfg.Tools = map[string]tools.Capabilities{
		"pay":    {Class: tools.ClassNone, MaxRequestMS: 1},
		"refund": {Class: tools.ClassNone, MaxRequestMS: 1},
		"login":  {Class: tools.ClassNone, MaxRequestMS: 1, Hidden: &tools.Hidden{Request: []string{"/password"}}},
		"once":   {Class: tools.ClassNone, MaxRequestMS: 1, OnceWithinMS: time.Hour.Milliseconds()},
	}
	return cfg
}

func (s *scene) startModel() agent.Config {
	t := s.t
	t.Helper()
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		if bytes.Contains(r.Body, []byte("Outage")) {
			return modeltest.Reply{Status: http.StatusServiceUnavailable, Body: "down"}
		}
		reply := modeltest.Reply{Text: "Hello"}
		if len(r.Tools) > 0 {
			reply.Calls = append(reply.Calls, modeltest.Call("pay", "{}"))
		}
		return reply
	})
	t.Cleanup(server.Close)
	s.model = server
	model, err := openai.New(openai.Config{BaseURL: server.BaseURL, Model: "scripted"})
	must(t, err)
	return agent.Config{Models: map[string]agent.Model{"main": model}}
}

type workerWithAgent struct {
	worker *worker.Worker
	agent  agent.Config
}

func (w workerWithAgent) Run(ctx context.Context) error {
	return w.worker.Run(agent.WithConfig(ctx, w.agent))
}

// complete waits for a call of the tool, ends it with that status and result, and returns its request as compact JSON.
func (s *scene) complete(tool string, status protocol.OperationStatus, result string) string {
	s.t.Helper()
	return s.end(s.claim(tool), status, result)
}

// claim waits for a call of the tool, which then counts as sent.
func (s *scene) claim(tool string) store.ClaimedOperation {
	s.t.Helper()
	var claims []store.ClaimedOperation
	s.Until("a call of "+tool, func() bool {
		var err error
		claims, err = s.Dispatcher.ClaimOperations(s.t.Context(), store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{tool: 1}, TTL: time.Minute,
		})
		must(s.t, err)
		return len(claims) > 0
	})
	return claims[0]
}

// end is complete for a call that is claimed.
func (s *scene) end(call store.ClaimedOperation, status protocol.OperationStatus, result string) string {
	s.t.Helper()
	basis := map[protocol.OperationStatus]tools.Kind{protocol.OperationSucceeded: tools.Succeeded, protocol.OperationFailedFinal: tools.Rejected}
	outcomes, err := s.Dispatcher.CompleteOperations(s.t.Context(), []store.OperationResult{{
		Claim: call.Claim, Call: protocol.NewCallID(), Digest: call.Digest,
		Status: status, Result: []byte(result), Basis: string(basis[status]), Evidence: []byte(`{}`),
	}})
	must(s.t, err)
	must(s.t, outcomes[0].Err)
	var request bytes.Buffer
	must(s.t, json.Compact(&request, call.Body))
	return request.String()
}

// succeed is complete for a call that has had its effect.
func (s *scene) succeed(tool, result string) string {
	s.t.Helper()
	return s.complete(tool, protocol.OperationSucceeded, result)
}

func (s *scene) signal(name, data string) {
	s.t.Helper()
	_, err := s.Operator.SendSignal(s.t.Context(), store.Signal{RunID: s.runID, Name: name, Data: []byte(data)}, operator)
	must(s.t, err)
}

// awaitRun waits until the JSON of the run's store.RunView matches a pattern, as in peer.play.
func (s *scene) awaitRun(pattern string) {
	s.t.Helper()
	var view []byte
	matched := false
	defer func() {
		if !matched {
			s.t.Logf("the run is %s", view)
		}
	}()
	s.Until("a run like "+pattern, func() bool {
		run, err := s.Operator.GetRun(s.t.Context(), s.runID)
		must(s.t, err)
		view, _ = json.Marshal(run)
		matched = matches(parse(s.t, pattern), parse(s.t, string(view)))
		return matched
	})
}

// awaitRecord waits for a journal entry whose JSON text matches a regular expression. It suits the cause of a park,
// which the run's view shows only until the worker tries again.
func (s *scene) awaitRecord(expression string) {
	s.t.Helper()
	s.Until("a journal entry like "+expression, func() bool { return s.hasRecord(expression) })
}

func (s *scene) hasRecord(expression string) bool {
	s.t.Helper()
	journal, err := s.Operator.RunJournal(s.t.Context(), s.runID, 0, 100)
	must(s.t, err)
	wanted := regexp.MustCompile(expression)
	return slices.ContainsFunc(journal, func(e store.JournalEntry) bool { return wanted.Match(e.Payload) })
}

// awaitBlocked waits until the run has been blocked with a mismatch that matches a regular expression.
func (s *scene) awaitBlocked(mismatch string) {
	s.t.Helper()
	s.awaitRecord(`"blocked":.*` + mismatch)
}

// wantCalls compares the step ids of the run's operations, in alphabetical order.
func (s *scene) wantCalls(want ...string) {
	s.t.Helper()
	got := s.Text(`SELECT coalesce(string_agg(step_id, ' ' ORDER BY step_id COLLATE "C"), '') FROM leasehold.tool_operations`)
	if got != strings.Join(want, " ") {
		s.t.Errorf("the ledger has the calls %q, want %q", got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
