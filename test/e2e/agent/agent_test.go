//go:build release

package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// scene is the stock processes with the model "main" and the tool "pay.refund", which cannot deduplicate.
type scene struct {
	*lab.World

	t       *testing.T
	model   *modeltest.Server
	tool    *lab.Tool
	keyFile string
	config  string
	worker  *lab.Process
}

// setup starts the processes. more is appended to the tool's entry in the configuration.
func setup(t *testing.T, more string, script func(modeltest.Request) modeltest.Reply) *scene {
	t.Helper()
	return setupWith(t, "class: none", more, script)
}

func setupWith(t *testing.T, capabilities, more string, script func(modeltest.Request) modeltest.Reply) *scene {
	t.Helper()
	s := &scene{World: labtest.New(t, &programs), t: t, model: modeltest.Start(script), tool: lab.NewTool(t)}
	t.Cleanup(s.model.Close)
	s.keyFile = s.File("first-key\n")
	s.config = s.File(lab.BaseSettings + fmt.Sprintf(`
models:
  - {name: main, base_url: %q, model: scripted, api_key_file: %q}
tools:
  - name: pay.refund
    kind: http
    description: Refund an order.
    input_schema: {type: object, properties: {order: {type: integer}}}
    config: {url: %q, timeout: 15s, capabilities: {%s, max_request: 15s}}
%s`, s.model.BaseURL, s.keyFile, s.tool.URL+"/effects", capabilities, more))
	s.worker = s.start("worker")
	s.start("dispatcher")
	s.start("reconciler")
	return s
}

func (s *scene) start(role string) *lab.Process {
	return s.Start(role, lab.WithFile(s.config), lab.LongLeases(), lab.Set("worker.park_after", "50ms"))
}

func (s *scene) cli(args ...string) lab.CommandResult {
	return s.Leasehold(s.AsOperator(), append([]string{"--config", s.config}, args...)...)
}

func (s *scene) create(members string) lab.CommandResult {
	return s.cli("task", "create", "-f", s.File("task_id: refund\nworkflow: agent\ninput: {model: main, prompt: Refund order 4711, "+members+"}\n"))
}

func (s *scene) submit(members string) protocol.RunID {
	s.t.Helper()
	s.create(members).Must(s.t)
	return s.ActiveRun("refund")
}

// question waits for the inbox to have a question for this signal.
func (s *scene) question(signal string) (text string) {
	s.t.Helper()
	s.Until("the question "+signal, func() bool {
		open, err := s.Operator.ListQuestions(s.Ctx, store.Page{})
		if err != nil || len(open) != 1 {
			return false
		}
		text = open[0].Text
		return open[0].Signal == signal
	})
	return text
}

func expectContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

// refundThenRepeat calls the tool, and then answers with its result.
func refundThenRepeat(r modeltest.Request) modeltest.Reply {
	if r.Turn() == 1 {
		return modeltest.Reply{Text: "Refunding \x1b[2J now", Calls: []modeltest.ToolCall{modeltest.Call("pay_refund", `{"order":4711}`)}}
	}
	return modeltest.Reply{Text: "Result: " + r.Last()}
}

func TestUnknownOperationKeepsTheModelWaiting(t *testing.T) {
	t.Parallel()
	s := setup(t, "", refundThenRepeat)
	s.tool.Change(func(f *lab.Tool) { f.Committed = (*lab.Arrival).Drop })
	run := s.submit("tools: [pay.refund]")
	id := lab.OpID(run, "turn-1.call-1")
	s.Until("the run to park on an operation that needs review", func() bool { return s.Op(id).Attention != "" && s.Run(run).Owner == "" })
	if n := len(s.model.Requests()); n != 1 {
		t.Fatalf("%d model calls while the outcome is unknown", n)
	}
	_, err := s.Operator.DecideOperation(s.Ctx, store.Decision{
		OperationID: id, Revision: protocol.Revision(s.Op(id).Revision), Status: protocol.OperationSucceeded,
		RemoteID: "re_1", Result: json.RawMessage(`"confirmed"`), Actor: store.Actor{Name: "test", Reason: "looked it up"},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.UntilRun(run, protocol.RunSucceeded)

	if n := s.worker.Metric(`leasehold_model_tokens_total{model="main",type="input"}`); n != 2*modeltest.InputTokens {
		t.Errorf("%v input tokens in the metrics", n)
	}

	watched := s.cli("run", "watch", "refund").Must(t)
	expectContains(t, watched, "turn\t1\t100 tokens in, 10 out; Refunding ", `pay.refund {"order":4711}`, "turn\t2\t100 tokens in, 10 out; Result: confirmed")
	expectContains(t, s.cli("run", "watch", "refund", "-o", "json").Must(t), `"name":"pay.refund","arguments":{"order":4711},"status":"succeeded"`)
	expectContains(t, string(s.model.Requests()[0].Body), `"description":"Refund an order."`, `"integer"`)
	if strings.Contains(watched, "\x1b") || s.tool.Arrivals(id) != 1 {
		t.Errorf("%d arrivals; watch printed %q", s.tool.Arrivals(id), watched)
	}
}

func TestCallThatTheLedgerRefusesGoesBackToTheModel(t *testing.T) {
	t.Parallel()
	const keyed = "  - {name: keyed, kind: exec, config: {command: [/bin/cat], timeout: 10s, capabilities: {class: none, max_request: 30s, resource_key: /account}}}\n"
	s := setup(t, keyed, func(r modeltest.Request) modeltest.Reply {
		switch r.Turn() {
		case 1:
			return modeltest.Calls(modeltest.Call("keyed", `{}`), modeltest.Call("keyed", `{"account":"A-1"}`))
		case 2:
			return modeltest.Calls(modeltest.Call("ask_user", `{"question":"Go on?"}`))
		}
		return modeltest.Reply{Text: "Done"}
	})
	run := s.submit("tools: [keyed, ask_user], parallel_writes: true")
	// Another worker replays the refusal.
	s.question("turn-2.call-1")
	s.worker.Kill()
	s.start("worker")
	s.cli("run", "signal", run.String(), "turn-2.call-1", "--data", `{"answer":"yes"}`).Must(t)
	s.UntilRun(run, protocol.RunSucceeded)
	for _, r := range s.model.Requests()[1:] {
		expectContains(t, r.Messages[2].Content, "not executed", "missing")
		expectContains(t, r.Messages[3].Content, "A-1")
	}
}

func TestDeniedCallGoesBackToTheModel(t *testing.T) {
	t.Parallel()
	s := setup(t, "", refundThenRepeat)
	run := s.submit("tools: [pay.refund], approve: [pay.refund]")
	id := lab.OpID(run, "turn-1.call-1")
	s.UntilOp(id, protocol.OperationPrepared)
	inbox, err := s.Operator.BrowseInbox(s.Ctx, false)
	if err != nil || len(inbox) != 1 {
		t.Fatalf("inbox %+v, %v", inbox, err)
	}
	op, err := s.Operator.GetOperation(s.Ctx, id)
	if err != nil {
		t.Fatal(err)
	}
	expectContains(t, string(op.Request), "4711")
	if err := s.Operator.DenyOperation(s.Ctx, store.Approval{OperationID: id, Digest: op.Digest, Actor: store.Actor{Name: "test", Reason: "too late"}}); err != nil {
		t.Fatal(err)
	}
	s.UntilRun(run, protocol.RunSucceeded)
	expectContains(t, s.model.Requests()[1].Last(), "denied", "too late")
	if s.tool.Arrivals(id) != 0 {
		t.Error("the denied call was sent")
	}
}

func TestQuestionAndLimitWaitInTheInboxAcrossWorkers(t *testing.T) {
	t.Parallel()
	s := setup(t, "", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Calls(modeltest.Call("ask_user", `{"question":"Which card?"}`))
		}
		return modeltest.Reply{Text: r.Last()}
	})
	run := s.submit("tools: [ask_user], max_turns: 1")
	expectContains(t, s.question("turn-1.call-1"), "Which card?")
	s.worker.Kill()
	s.start("worker")
	s.cli("run", "signal", run.String(), "turn-1.call-1", "--data", `{"answer":"the blue one"}`).Must(t)
	expectContains(t, s.question("limits"), "max_turns is 1")
	if n := len(s.model.Requests()); n != 1 {
		t.Errorf("%d model calls with max_turns 1", n)
	}
	s.cli("run", "signal", run.String(), "limits", "--data", `{"max_turns":2}`).Must(t)
	s.UntilRun(run, protocol.RunSucceeded)
	expectContains(t, s.Text(`SELECT result::text FROM leasehold.agent_runs`), `"answer": "the blue one"`, `"turns": 2`)
}

func TestBadKeyHoldsTheRunUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	s := setup(t, "", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 2 && r.Header.Get("Authorization") != "Bearer second-key" {
			return modeltest.Reply{Status: http.StatusUnauthorized, Body: `{"error":{"message":"first-key has expired"}}`}
		}
		return refundThenRepeat(r)
	})
	expectContains(t, s.create("tools: [pay.refnud]").Errors, "input.tools[0]", "not a configured tool")
	run := s.submit("tools: [pay.refund]")
	s.Until("the run waits for its model", func() bool {
		shown := s.cli("run", "list", "--cause", "model_down", "-o", "json").Must(t)
		return strings.Contains(shown, run.String())
	})
	expectContains(t, s.cli("run", "show", run.String(), "--history", "-o", "json").Must(t), "rejected the API key in "+s.keyFile, "[redacted] has expired")
	if err := os.Rename(s.File("second-key"), s.keyFile); err != nil {
		t.Fatal(err)
	}
	s.UntilRun(run, protocol.RunSucceeded)
	if effects := len(s.tool.All()); effects != 1 {
		t.Errorf("%d effects", effects)
	}
}

const card = "card-number-4242"

// encryptedCard returns the configuration that encrypts the tool's argument "card".
func encryptedCard(t *testing.T) string {
	t.Helper()
	keys, err := datapolicy.NewKeysets()
	if err != nil {
		t.Fatal(err)
	}
	data := "    data: {request: {/card: encrypt}}\ndata:\n"
	for name, keyset := range map[string][]byte{"seal": keys.Seal, "open": keys.Open, "digest": keys.Digest} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, keyset, 0o600); err != nil {
			t.Fatal(err)
		}
		data += fmt.Sprintf("  %s_keyset_file: %s\n", name, file)
	}
	return data
}

func TestEncryptedArgumentsAreNeverStoredInPlainText(t *testing.T) {
	t.Parallel()
	s := setup(t, encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
		switch r.Turn() {
		case 1:
			return modeltest.Reply{Text: "Using " + card, Reasoning: "I have " + card, Calls: []modeltest.ToolCall{
				modeltest.Call("pay_refund", `{"card":"`+card+`"}`), modeltest.Call("pay_refund", `{"card":"`+card),
				modeltest.Call("refund", `{"card":"`+card+`"}`), modeltest.Call("pay_refund", `{"order":"`+card+`"}`),
			}}
		case 2:
			again := r.Messages[1].Calls[0].Function.Arguments
			return modeltest.Calls(modeltest.Call("pay_refund", again),
				modeltest.Call("pay_refund", strings.Replace(again, "card", "note", 1)), modeltest.Call("pay_refund", `{"card":"[encrypted 0123456789ab]"}`))
		}
		return modeltest.Reply{Text: "Done"}
	})
	s.UntilRun(s.submit("tools: [pay.refund]"), protocol.RunSucceeded)
	stored := s.Text(`SELECT (SELECT string_agg(j::text, '') FROM leasehold.run_journal j) || (SELECT string_agg(o::text, '') FROM leasehold.tool_operations o)`)
	expectContains(t, stored, "I have [redacted]", "$sealed")
	if strings.Contains(stored, card) {
		t.Errorf("the database has the card number:\n%s", stored)
	}
	expectContains(t, s.model.Requests()[1].Messages[1].Calls[0].Function.Arguments, "[encrypted ")
	last := s.model.Requests()[2].Messages
	expectContains(t, last[len(last)-2].Content, "/note: a placeholder must")
	expectContains(t, last[len(last)-1].Content, "/card: a placeholder must")
	expectContains(t, s.cli("run", "watch", "refund").Must(t), `{"card":{"$masked":"encrypt"}}`)
	arrivals := s.tool.All()
	if len(arrivals) != 2 {
		t.Fatalf("%d arrivals", len(arrivals))
	}
	for _, a := range arrivals {
		expectContains(t, string(a.Body), card)
	}
}

func TestHiddenArgumentsAreNotDisplayed(t *testing.T) {
	t.Parallel()
	s := setup(t, "    data: {request: {/name: omit-from-logs}}\n", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Reply{Text: "For hidden-name", Calls: []modeltest.ToolCall{modeltest.Call("pay_refund", `{"name":"hidden-name","order":"wrong"}`)}}
		}
		return modeltest.Reply{Text: "Gave up"}
	})
	s.UntilRun(s.submit("tools: [pay.refund]"), protocol.RunSucceeded)
	// The run has no operation, and the command has no configuration that names the policy.
	for _, command := range [][]string{{"run", "watch", "refund"}, {"run", "show", "refund", "-o", "json"}, {"run", "show", "refund", "--step", "turn-1.reply"}} {
		if out := s.Leasehold(s.AsOperator(), command...).Must(t); !strings.Contains(out, "turn") || strings.Contains(out, "hidden-name") {
			t.Errorf("%s:\n%s", command, out)
		}
	}
}
