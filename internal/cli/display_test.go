//go:build ci

package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestHiddenFieldsAreMaskedInEveryView(t *testing.T) {
	t.Parallel()
	s := serve(t)
	private := s.Plan("mail", unsafeTool, slices.Repeat([]string{`{}`}, 1001)...)[0]
	run := s.Column(private, "run_id")
	s.Cancel(private)
	retried, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "task-1", Actor: store.Actor{Name: "otto"}})
	if err != nil {
		t.Fatal(err)
	}
	s.rewrite(`UPDATE leasehold.agent_runs SET input = '"s3cret"';
		UPDATE leasehold.agent_runs SET status = 'failed', failure = '"s3cret"' WHERE status = 'cancelled';
		UPDATE leasehold.operation_journal SET evidence = '{"answer": {"body": "s3cret"}}' WHERE operation_id LIKE '%/step-0/1'`)
	commands := []string{"run show -o json " + run, "run show -o json " + retried.String(), "run list --task task-1 -o json", "task show task-1 -o json", "run watch " + run, "op show " + string(private)}
	views := map[string][]string{
		"cli": commands, "remote-cli": commands,
		"api":     {"/runs/" + run, "/runs/" + run + "/events", "/tasks/task-1/runs"},
		"console": {"/runs/" + run, "/runs/" + run + "/history", "/runs/" + retried.String(), "/operations/" + string(private)},
	}
	check := func(shown bool) {
		for via, requests := range views {
			for _, request := range requests {
				if _, output := s.through(via, request); strings.Contains(output, "s3cret") != shown || !strings.Contains(output, "step-0") && !strings.Contains(output, "task-1") {
					t.Errorf("%s %s: want the value shown: %t\n%.300s", via, request, shown, output)
				}
			}
		}
	}
	check(true)
	// The operation is the last of 1,001 in every list.
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": {"evidence": ["/body"]}}' WHERE step_id = 'step-0'`)
	check(false)
	if _, output := s.through("api", "/runs/"+run+"/events"); strings.Count(output, `"operation_id"`) != 1001 {
		t.Errorf("%d events of 1,001 cancelled operations", strings.Count(output, `"operation_id"`))
	}
}

func TestStoredTextCannotControlTheOutput(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := s.Doubt("mail", unsafeTool, `{}`)
	const text = `E'=a\tb\nc\x1b[2J\u009b\u202e'`
	s.rewrite(`UPDATE leasehold.agent_tasks SET workflow = ` + text + `; UPDATE leasehold.lease_journal SET worker = ` + text +
		`; UPDATE leasehold.tool_operations SET remote_id = ` + text + `, attention = ` + text)
	s.Cancel(id)
	run := s.Column(id, "run_id")
	for _, command := range []string{"task list", "op show " + string(id), "run show " + run, "run watch " + run} {
		for _, format := range []string{"table", "tsv", "json"} {
			if _, output := s.through("cli", command+" -o "+format); strings.ContainsAny(output, "\x1b\u009b\u202e") || !strings.Contains(output, `\u001b[2J`) {
				t.Errorf("%s -o %s: %q", command, format, output)
			}
		}
	}
	if _, output := s.through("cli", "task list"); strings.Count(output, "\t") != 5 || strings.Count(output, "\n") != 1 || !strings.Contains(output, `'=a\tb\nc`) {
		t.Errorf("want one row of six cells, with a quoted formula: %q", output)
	}
	if _, output := s.through("cli", "op show a\x1bb"); !strings.Contains(output, `a\u001bb`) {
		t.Errorf("error message: %q", output)
	}
}

func TestEmptyIDMatchesNothing(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.Plan("mail", unsafeTool, `{}`)
	for _, noun := range []string{"task", "operation"} {
		if code, out, _ := s.run(noun, "show", "", "--config", s.config); code != cli.ExitNotFound {
			t.Errorf("%s show: exit code %d\n%s", noun, code, out)
		}
	}
}
