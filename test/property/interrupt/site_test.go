//go:build ci

package interrupt_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const toolSchema = `{"type":"object","properties":{"task":{},"id":{},"amount":{"type":"integer"}},"required":["task","id"]}`

var operator = store.Actor{Name: "ann", Reason: "checked"}

// request is what a tool gets. Task is bound.
type request struct {
	Task   protocol.TaskID `json:"task"`
	ID     string          `json:"id"`
	Amount int             `json:"amount"`
}

// site has the three roles, the model and the service. The tool "get" only reads, and "down" executes nothing.
type site struct {
	*ledgertest.Scene

	t            *testing.T
	capabilities map[string]tools.Capabilities
	// chats is filled before a worker starts.
	chats map[protocol.TaskID]*chat
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{Scene: ledgertest.New(t), t: t, capabilities: map[string]tools.Capabilities{}, chats: map[protocol.TaskID]*chat{}}
	service := httptest.NewServer(s)
	t.Cleanup(service.Close)
	var list []tools.Tool
	for _, name := range []string{"get", "pay", "mail", "down"} {
		c := tools.Capabilities{Class: tools.ClassNone, ReadOnly: name == "get", MaxRequestMS: 20_000}
		url := service.URL
		if name == "down" {
			url = "http://127.0.0.1:1"
		} else if name == "mail" {
			c.IntentKey = "/id"
		}
		s.capabilities[name] = c
		list = append(list, ledgertest.Tool(t, url, name, c, 8, func(cfg *httptool.Config) { cfg.Timeout = c.MaxRequest() }))
	}
	log := slog.New(slog.DiscardHandler)
	// Short backoffs bound the wait for a call of "down" that is being tried during its interrupt.
	dispatching := dispatcher.DefaultConfig()
	dispatching.PauseCap = time.Second
	reconciling := reconciler.DefaultConfig()
	reconciling.PauseCap = time.Second
	reconciling.RetryCap = time.Second
	d, err := dispatcher.New(dispatching, s.Dispatcher, ledgertest.Registry(t, list...), log, dispatcher.Hooks{})
	s.must(err)
	r, err := reconciler.New(reconciling, s.Reconciler, ledgertest.Registry(t, list...), log, reconciler.Hooks{})
	s.must(err)
	ledgertest.Run(t, d)
	ledgertest.Run(t, r)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) startWorker(st worker.Store) (stop func() error) {
	s.t.Helper()
	cfg := worker.DefaultConfig()
	cfg.Tools = s.capabilities
	cfg.PollInterval = 50 * time.Millisecond
	cfg.ParkAfter = 20 * time.Millisecond
	offered := map[string]agent.Tool{}
	for name := range s.capabilities {
		offered[name] = agent.Tool{InputSchema: []byte(toolSchema)}
	}
	wf := agent.New(agent.Config{Models: map[string]agent.Model{"main": s}, Tools: offered})
	w, err := worker.New(cfg, st, []workflow.Workflow{wf}, slog.New(slog.DiscardHandler), worker.Metrics{})
	s.must(err)
	return ledgertest.Run(s.t, w)
}

// dyingStore gives a run up after each write, so that each step is followed by a takeover and a replay.
type dyingStore struct{ *store.Store }

// A reply is lost with the worker that has committed its request, so a repeated request must survive.
var repeatedRequest = regexp.MustCompile(`^turn-\d+\.\d+\.request$`)

func (d dyingStore) Commit(ctx context.Context, w store.Write) store.WriteResult {
	result := d.Store.Commit(ctx, w)
	if result.Err != nil || w.Kind == store.WritePark || repeatedRequest.MatchString(string(w.StepID)) {
		return result
	}
	// An interrupt may have locked the run, whose lease would then last for its whole TTL. A finished run has no lease.
	for errors.Is(d.ReleaseLease(ctx, w.Lease), protocol.ErrBusy) {
		loops.Sleep(ctx, time.Millisecond)
	}
	return store.WriteResult{Err: protocol.ErrLeaseLost}
}

// chat is a conversation whose model makes calls, and then answers.
type chat struct {
	task     protocol.TaskID
	calls    []agent.ToolCall
	parallel bool
	// moment is "reply" or the id of a call, during which the user interrupts. Otherwise the test chooses the time.
	moment    string
	interrupt func()

	mu       sync.Mutex // guards the fields below
	effects  []request
	approved []string
	requests []agent.Request
	// stoppedAt is the database's time after it had accepted the interrupt.
	stoppedAt string
}

func toolCall(tool, id string, amount int) agent.ToolCall {
	arguments := fmt.Sprintf(`{"task":"another","id":%q,"amount":%d}`, id, amount)
	switch tool {
	case agent.AskUser:
		arguments = `{"question":"Sure?"}`
	case "clerk":
		arguments = fmt.Sprintf(`{"prompt":%q}`, id)
	}
	return agent.ToolCall{ID: id, Name: tool, Arguments: arguments}
}

func (s *site) submit(c *chat) {
	s.t.Helper()
	s.chats[c.task] = c
	c.interrupt = sync.OnceFunc(func() {
		signal := store.Signal{TaskID: c.task, Name: string(agent.NextMessage), Data: []byte(`{"text":"Stop","interrupt":true,"end":true}`)}
		if _, err := s.Operator.SendSignal(s.t.Context(), signal, operator); err != nil {
			s.t.Error(err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.stoppedAt = s.Text(`SELECT clock_timestamp()::text`)
	})
	input := fmt.Appendf(nil, `{"model":"main","conversation":true,"system":%[1]q,"prompt":"Go","parallel_writes":%[2]t,"bind":{"task":%[1]q},
		"tools":["get","pay","mail","down","ask_user"],"agents":{"clerk":{"tools":["pay","mail"]}},
		"approve_unless":{"pay":{"required":["amount"],"properties":{"amount":{"type":"integer","maximum":50}}}}}`, c.task, c.parallel)
	created, err := s.Operator.CreateTasks(s.t.Context(), operator, []store.NewTask{{TaskID: c.task, Workflow: agent.Name, Input: input, MaxAttempts: 100}})
	s.must(err)
	s.must(created[0].Err)
}

// Complete is the model. A clerk mails, and then pays an amount that needs approval.
func (s *site) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	resp := agent.Response{Message: agent.Message{Content: "Finished"}, Usage: agent.Usage{InputTokens: 100, OutputTokens: 10}}
	first := req.Messages[0].Content
	c := s.chats[protocol.TaskID(first)]
	if c == nil {
		if len(req.Messages) == 1 {
			resp.Message.Calls = []agent.ToolCall{toolCall("mail", first+"-mail", 1), toolCall("pay", first+"-pay", 100)}
		}
		return resp, nil
	}
	if len(req.Messages) == 2 && !strings.HasSuffix(req.Messages[1].Content, "Stop") {
		resp.Message.Calls = c.calls
		if c.moment == "reply" {
			c.interrupt()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, req)
	return resp, nil
}

// ServeHTTP is the service.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req request
	err := json.NewDecoder(r.Body).Decode(&req)
	c := s.chats[req.Task]
	if err != nil || c == nil {
		s.t.Errorf("the service got %+v: %v", req, err)
		return
	}
	c.mu.Lock()
	c.effects = append(c.effects, req)
	c.mu.Unlock()
	if req.ID == c.moment {
		c.interrupt()
	}
	fmt.Fprint(w, `{"id":"receipt"}`)
}

func (s *site) held() []store.OperationView {
	s.t.Helper()
	list, err := s.Operator.ListOperations(s.t.Context(), store.OperationFilter{NeedsApproval: true}, store.Page{})
	s.must(err)
	return list
}

func (s *site) requestOf(op store.OperationView) (req request) {
	s.t.Helper()
	s.must(json.Unmarshal([]byte(s.Column(op.OperationID, "request_body")), &req))
	return req
}

// approve fails for a call that has been withdrawn.
func (s *site) approve(op store.OperationView) error {
	req := s.requestOf(op)
	err := s.Operator.ApproveOperation(s.t.Context(), store.Approval{OperationID: op.OperationID, Digest: op.Digest, ValidFor: time.Hour, Actor: operator})
	c := s.chats[req.Task]
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.approved = append(c.approved, req.ID)
	}
	return err
}

func (s *site) holds(condition string) bool { return s.Text(`SELECT (`+condition+`)::text`) == "true" }

// finish waits for the end of all work, and judges each conversation. It counts the calls by what the model was told.
func (s *site) finish() map[string]int {
	s.t.Helper()
	told := map[string]int{}
	for task := range s.chats {
		s.Until(fmt.Sprint(task, " to succeed"), func() bool {
			return s.Text(`SELECT status FROM leasehold.agent_runs WHERE task_id = $1`, string(task)) == "succeeded"
		})
	}
	s.Until("all calls to end", func() bool {
		return s.holds(`NOT EXISTS (SELECT FROM leasehold.tool_operations WHERE status IN ('prepared','dispatching','unknown'))`)
	})
	for _, c := range s.chats {
		s.judge(c, told)
	}
	return told
}
