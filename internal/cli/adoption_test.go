package cli_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestConsoleAdoptsAnEncryptRuleOrAsksForARetry(t *testing.T) {
	t.Parallel()
	settings, _ := encryptingTool(t, "/crad")
	s := serve(t, settings)
	create := func(id, request string, want int) {
		t.Helper()
		task := s.file("task.yaml", `{task_id: `+id+`, workflow: plan, input: {steps: [{id: a, tool: pay, request: `+request+`}]}}`)
		if code, _, messages := s.run("task", "create", "--config", s.config, "-f", task); code != want {
			t.Errorf("%s with %s: exit code %d: %s", id, request, code, messages)
		}
	}
	create("earlier", `{card: card-1}`, cli.ExitOK)
	report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{
		"pay": {Protected: []rules.Field{{Part: "request", Field: "/card", Action: "encrypt"}}},
	}}
	if _, err := rules.On(s.Worker.Pool()).NewProcess("new", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	create("earlier", `{card: card-1}`, cli.ExitOK)
	create("earlier", `{card: card-2}`, cli.ExitConflict)
	create("later", `{card: card-2}`, cli.ExitOK)
	if input := s.Text(`SELECT input::text FROM leasehold.agent_runs WHERE task_id = 'later'`); strings.Contains(input, "card-2") {
		t.Errorf("the input is %s", input)
	}

	// The note would get a value that no sender decrypts.
	create("copy", `{card: card-3, note: {$ref: "input#/steps/0/request/card"}}`, cli.ExitUsage)
	s.expect("api", `/tasks {"task_id": "copy", "workflow": "plan", "input": {"steps": [
		{"id": "a", "tool": "pay", "request": {"card": "card-3", "note": {"$ref": "input#/steps/0/request/card"}}}]}}`, 503)
	_, err := control.New(s.Operator, control.Options{}).CreateTasks(t.Context(), store.Actor{Name: "ann"}, []store.NewTask{
		{TaskID: "keyless", Workflow: "plan", Input: []byte(`{"steps": [{"id": "a", "tool": "pay", "request": {"card": "card-3"}}]}`)},
	})
	if !errors.Is(err, protocol.ErrBusy) {
		t.Errorf("a console without keys: %v", err)
	}

	if code, _, messages := s.run("tool", "dismiss", "new", "--config", s.config, "--reason", "test"); code != cli.ExitOK {
		t.Fatal(messages)
	}
	create("later", `{card: card-2}`, cli.ExitOK)
	create("later", `{card: card-1}`, cli.ExitConflict)
}
