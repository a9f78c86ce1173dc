//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	planflow "github.com/leasehold/leasehold/pkg/workflow/plan"
)

// hide gives the operations of a step the hidden fields of a data policy.
func (s *served) hide(step, fields string) {
	s.t.Helper()
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": ` + fields + `}' WHERE step_id = '` + step + `'`)
}

func TestHiddenResultStaysMaskedWhenPassedOn(t *testing.T) {
	t.Parallel()
	const secret = "12345678901234567890" // the amount in every result of "pay"
	s := serve(t)
	child := workflow.Define("child", func(ctx context.Context, run *workflow.Run, amount string) (string, error) {
		if _, err := (workflow.Tool[any, json.RawMessage]{Name: "pay"}).Call(ctx, run, "use", map[string]string{"memo": "visible", "note": "about " + amount}); err != nil {
			return "", err
		}
		return "", workflow.Fail(fmt.Errorf("cannot book %s", amount))
	})
	parent := workflow.Define("parent", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (string, error) {
		found, err := workflow.Tool[int, struct{ Amount json.Number }]{Name: "pay"}.Call(ctx, run, "lookup", 1)
		if err != nil {
			return "", err
		}
		return child.Call(ctx, run, "book", found.Amount.String())
	})
	parentRun := runtest.Start(t, s.Scene, parent, child, planflow.New())
	created, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: "plan", Workflow: "plan", Input: []byte(`{"steps": [
		{"id": "lookup", "tool": "pay", "request": 1},
		{"id": "use", "tool": "pay", "request": {"memo": "visible", "amount": {"$ref": "steps.lookup#/amount"}}}]}`)}})
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}
	runtest.Await(t, s.Scene, parentRun, "failed")
	runtest.Await(t, s.Scene, created[0].RunID, "succeeded")
	s.rewrite(`UPDATE leasehold.operation_journal SET evidence = '{"detail": "got ` + secret + `"}' WHERE operation_id LIKE '%/use/1' AND evidence IS NOT NULL`)

	type view struct{ via, request string }
	operationViews, runViews := []view{}, []view{{"api", "/runs/" + parentRun.String()}, {"console", "/runs/" + parentRun.String()}}
	for _, id := range strings.Fields(s.Text(`SELECT string_agg(operation_id, ' ') FROM leasehold.tool_operations WHERE step_id = 'use'`)) {
		run, path := strings.Split(id, "/")[1], "/operations/"+strings.ReplaceAll(id, "/", "%2F")
		operationViews = append(operationViews, view{"cli", "op show -o json " + id}, view{"remote-cli", "op show -o json " + id},
			view{"api", path}, view{"console", "/operations/" + id})
		runViews = append(runViews, view{"api", path + "/events"}, view{"api", "/runs/" + run + "/events"}, view{"api", "/runs/" + run + "/steps"},
			view{"cli", "run show -o json " + run}, view{"console", "/runs/" + run})
	}
	for _, shown := range []bool{true, false} {
		for i, v := range append(operationViews, runViews...) {
			status, output := s.through(v.via, v.request)
			if status != 200 || strings.Contains(output, secret) != shown || i < len(operationViews) && !strings.Contains(output, "visible") {
				t.Errorf("%s %s: status %d, want the value shown: %t\n%.300s", v.via, v.request, status, shown, output)
			}
		}
		s.hide("lookup", `{"result": ["/amount"]}`)
	}
}

func TestInboxMasksAHiddenValueOfAnotherOperation(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.Plan("wire", approvalTool, `{"a/b": ["DE-4711"]}`, `{"to": "DE-4711", "memo": "visible"}`)
	s.hide("step-0", `{"request": ["/a~1b/0"]}`)
	if _, page := s.through("console", "/inbox"); strings.Contains(page, "DE-4711") || !strings.Contains(page, "visible") {
		t.Errorf("inbox:\n%s", page)
	}
}

func TestHiddenResultOfAStoppedRepeatStaysMasked(t *testing.T) {
	t.Parallel()
	s := serve(t)
	ids := s.Plan("mail", unsafeTool, `{}`, `{"to": "DE-4711", "memo": "visible"}`)
	s.Cancel(ids[0])
	// A stopped repeat gets the result of an operation of another task in its journal.
	s.rewrite(`UPDATE leasehold.operation_journal SET result = '{"iban": "DE-4711"}' WHERE kind = 'cancel' AND operation_id LIKE '%/step-0/1'`)
	s.hide("step-0", `{"result": ["/iban"]}`)
	if _, output := s.through("cli", "op show -o json "+string(ids[1])); strings.Contains(output, "DE-4711") || !strings.Contains(output, "visible") {
		t.Errorf("got %s", output)
	}
}

func TestStoppedRepeatHidesTheValuesOfItsHoldersFamily(t *testing.T) {
	t.Parallel()
	s, once := serve(t), unsafeTool
	once.IntentKey, once.OnceWithinMS = "/invoice", time.Hour.Milliseconds()
	holder := s.Plan("wire", once, `{"invoice": 1, "iban": "DE-4711"}`)[0]
	s.Succeed("wire")
	s.rewrite(`UPDATE leasehold.tool_operations SET result = '{"to": "DE-4711", "memo": "visible"}',
		capabilities = capabilities || '{"hidden": {"request": ["/iban"]}}'`)
	repeat := s.Plan("wire", once, `{"invoice": 1}`)[0]
	if _, err := s.Worker.DecideRepeats(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, output := s.through("cli", "op show -o json "+string(repeat))
	if strings.Contains(output, "DE-4711") || !strings.Contains(output, "visible") || !strings.Contains(output, string(holder)) {
		t.Errorf("got %s", output)
	}
	if got := s.Text(`SELECT count(*)::text FROM leasehold.tasks_with_hidden_fields(ARRAY(SELECT task_id FROM leasehold.agent_tasks))`); got != "2" {
		t.Errorf("%s tasks are masked, want both", got)
	}
}

func TestTooManyHiddenValuesMaskWholeDocuments(t *testing.T) {
	t.Parallel()
	s := serve(t)
	ids := s.Plan("mail", unsafeTool, `{}`, `{"to": "DE-4711"}`)
	s.rewrite(`UPDATE leasehold.tool_operations SET request_body = jsonb_build_array(repeat('x', 5 << 20), 'DE-4711') WHERE step_id = 'step-0'`)
	s.hide("step-0", `{"request": [""]}`)
	if status, output := s.through("cli", "op show -o json "+string(ids[1])); status != 200 || strings.Contains(output, "DE-4711") || !strings.Contains(output, "$masked") {
		t.Errorf("status %d:\n%s", status, output)
	}
}

func TestAmendKeepsTheValuesBehindMaskedCopies(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := string(s.Plan("wire", approvalTool, `{"iban": "DE-4711"}`, `{"to": "DE-4711", "memo": "for DE-4711", "amount": 900}`)[1])
	s.hide("step-0", `{"request": ["/iban"]}`)
	amend := func(request string) (int, string) {
		code, _, messages := s.run("op", "amend", id, "--config", s.config, "--reason", "test", "--request", s.file("request.json", request))
		return code, messages
	}
	for _, request := range []string{`{"to": "***", "memo": "to ***"}`, `{"iban": "***"}`} {
		if code, messages := amend(request); code != cli.ExitUsage {
			t.Fatalf("%s: exit code %d: %s", request, code, messages)
		}
	}
	if code, messages := amend(`{"to": "***", "memo": "for ***", "amount": 90}`); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, messages)
	}
	if got := s.Text(`SELECT request_body::text FROM leasehold.tool_operations WHERE effect_version = 2`); got != `{"to": "DE-4711", "memo": "for DE-4711", "amount": 90}` {
		t.Errorf("amended request: %s", got)
	}
}

func TestConsoleKeepsThePolicyAndKeysThatItStartedWith(t *testing.T) {
	t.Parallel()
	settings, sealFile := encryptingTool(t, "/card")
	s := serve(t, settings)
	if err := errors.Join(os.WriteFile(s.config, nil, 0o600), os.Remove(sealFile)); err != nil {
		t.Fatal(err)
	}
	task := s.file("task.yaml", `{task_id: t, workflow: plan, input: {steps: [{id: a, tool: pay, request: {card: card-number}}]}}`)
	if code, _, messages := s.as("otto", "task", "create", "-f", task); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, messages)
	}
	if input := s.Text(`SELECT input::text FROM leasehold.agent_runs`); strings.Contains(input, "card-number") {
		t.Errorf("the input is %s", input)
	}
}

func TestAmendCannotChangeAnEncryptedFieldWithoutItsRule(t *testing.T) {
	t.Parallel()
	otherRule, _ := encryptingTool(t, "/cvv")
	for name, settings := range map[string]string{"no tool": "", "other rule": otherRule} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			amendEncryptedCard(t, serve(t, settings))
		})
	}
}

func amendEncryptedCard(t *testing.T, s *served) {
	t.Helper()
	sealed, err := protocol.NewSealed(strings.Repeat("A", 80), "test#/card", "1."+strings.Repeat("0", 64))
	if err != nil {
		t.Fatal(err)
	}
	id := string(s.Plan("pay", approvalTool, `{"amount": 900, "card": `+string(sealed.Encode())+`}`)[0])
	amend := func(card string) (int, string) {
		request := s.file("request.json", `{"amount": 90, "card": `+card+`}`)
		code, _, messages := s.run("op", "amend", id, "--config", s.config, "--reason", "test", "--request", request)
		return code, messages
	}
	if code, messages := amend(`"4242"`); code != cli.ExitUsage || !strings.Contains(messages, `"/card"`) {
		t.Errorf("a new card: exit code %d: %s", code, messages)
	}
	if code, messages := amend(`{"$masked": "encrypt"}`); code != cli.ExitOK {
		t.Errorf("the same card: exit code %d: %s", code, messages)
	}
}

func TestDigestOfAHiddenValueIsNeverShown(t *testing.T) {
	t.Parallel()
	s := serve(t)
	ids := s.Plan("wire", approvalTool, `{"pin": "4711"}`, `{"pin": "4712"}`, `{"pin": "4713"}`, `{"memo": "visible"}`)
	for _, step := range []string{"step-0", "step-1", "step-2"} {
		s.hide(step, `{"request": ["/pin"]}`)
	}
	path := func(id protocol.OperationID) string { return "/operations/" + url.PathEscape(string(id)) }
	decide := func(id protocol.OperationID, action, digest, more string, want int) {
		t.Helper()
		s.expect("api", fmt.Sprintf(`%s/%s {"reason":"test","request_digest":%q%s}`, path(id), action, digest, more), want)
	}
	shown := func(id protocol.OperationID) string {
		var o store.OperationView
		if err := json.Unmarshal([]byte(s.expect("api", path(id), 200)), &o); err != nil {
			t.Fatal(err)
		}
		return o.Digest
	}
	id, digest, run := ids[0], s.Column(ids[0], "request_digest"), strings.Split(string(ids[0]), "/")[1]
	s.expect("api", "/inbox/approvals", 200, shown(id), "!"+digest)

	const valid = `,"valid_for":"1h"`
	decide(id, "approve", digest, valid, 409) // otherwise a right guess would show
	decide(id, "approve", shown(ids[1]), valid, 409)
	decide(id, "approve", shown(id), valid, 200)
	decide(ids[1], "deny", shown(ids[1]), "", 200)
	decide(ids[2], "amend", shown(ids[2]), `,"request":{"pin":{"$masked":"omit-from-logs"},"n":1}`, 200)
	decide(ids[3], "approve", s.Column(ids[3], "request_digest"), valid, 200) // it may have been shown before the task had hidden fields
	for via, requests := range map[string][]string{
		"api":     {path(id), "/operations", "/inbox", "/audit", "/runs/" + run + "/operations", "/runs/" + run + "/steps"},
		"cli":     {"operation show " + string(id), "operation list -o json", "run show -o json " + run},
		"console": {"/operations/" + string(id), "/audit", "/runs/" + run},
	} {
		for _, request := range requests {
			s.expect(via, request, 200, "!"+digest[:19])
		}
	}
}

func TestMismatchOfATaskWithHiddenFieldsShowsNoDigest(t *testing.T) {
	t.Parallel()
	s := serve(t)
	var pin atomic.Int64
	run := runtest.Start(t, s.Scene, workflow.Define("unlock", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (string, error) {
		// A replay has another request than the first execution.
		_, err := workflow.Tool[int64, json.RawMessage]{Name: "pay"}.Call(ctx, run, "use", 4711+pin.Swap(1))
		if err != nil {
			return "", err
		}
		return "", run.Sleep(ctx, "pause", 100*time.Millisecond)
	}))
	s.Until("the run is blocked", func() bool {
		s.Succeed("pay")
		return s.Text(`SELECT count(*)::text FROM leasehold.blocked_runs()`) == "1"
	})
	digest := protocol.Digest([]byte("4711"))[:19]
	s.expect("cli", "run blocked", 200, digest)
	s.hide("use", `{"request": [""]}`)
	for via, requests := range map[string][]string{
		"api":     {"/runs/" + run.String(), "/runs", "/inbox/runs", "/tasks/unlock/runs"},
		"cli":     {"run blocked", "run show " + run.String(), "run list -o json", "run list --stuck -o json", "run continue --workflow unlock --dry-run"},
		"console": {"/runs/" + run.String(), "/inbox"},
	} {
		for _, request := range requests {
			s.expect(via, request, 200, "request ***", "!"+digest)
		}
	}
	s.expect("remote-cli", "run continue --reason fits "+run.String(), 200)
	runtest.Await(t, s.Scene, run, "succeeded")
}
