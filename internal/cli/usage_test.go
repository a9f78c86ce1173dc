//go:build ci

package cli_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/runner"
)

// typed runs a command with the given standard input.
func typed(t *testing.T, input, command string) (code int, output string) {
	t.Helper()
	var out strings.Builder
	code = cli.Main(t.Context(), strings.Fields(command), cli.Streams{In: strings.NewReader(input), Out: &out, Err: &out}, runner.Builtins())
	return code, out.String()
}

func TestMistypedCommandNamesTheAlternatives(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"run list --status faild":          `--status must be one of live, pending, running, succeeded, failed, cancelled; got "faild"`,
		"operation list --status unknwon":  "dispatching, unknown",
		"run show x --status done":         "must be one of",
		"run cancel --status failed":       "live, pending, running;",
		"task retry --status live":         "failed, cancelled;",
		"schedule create x --overlap drop": "allow, skip, wait",
		"schedule update x --catch-up one": "latest, all, none",
		"run list -o yaml":                 "table, tsv, json",
		"run ls":                           "did you mean list?",
		"task get x":                       "did you mean show?",
		"runs list":                        "did you mean run?",
		"runs list --status failed":        "did you mean run?",
		"run list --staus failed":          "did you mean --status?",
	} {
		if code, output := typed(t, "", command); code != cli.ExitUsage || !strings.Contains(output, want) {
			t.Errorf("%s: exit code %d, want %q in %q", command, code, want, output)
		}
	}
}

func TestVersionFlagEqualsTheCommand(t *testing.T) {
	t.Parallel()
	_, want := typed(t, "", "version -o json")
	if code, got := typed(t, "", "--version -o json"); code != cli.ExitOK || got != want {
		t.Errorf("exit code %d, %q; want %q", code, got, want)
	}
}

func TestRunListHasTheFiltersOfBulkActions(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.expect("cli", "task create -f "+s.file("tasks.yaml", `[{task_id: one, workflow: w, queue: q, tenant: acme}, {task_id: two, workflow: w}]`), 200)
	s.expect("cli", "run cancel two --reason test", 200)
	s.rewrite(`UPDATE leasehold.agent_runs SET created_at = created_at - interval '2 h' WHERE task_id = 'two'`)
	for _, via := range clis {
		for _, filter := range []string{"--status live", "--queue q", "--tenant acme", "--since 1h"} {
			s.expect(via, "run list "+filter, 200, "\tone\t", "!\ttwo\t")
			s.expect(via, "run list --before 2999-01-01T00:00:00Z "+filter, 200, "\tone\t", "!\ttwo\t")
			s.expect(via, "run list --task one "+filter, 200, "\tone\t")
			s.expect(via, "run list --task two "+filter, 200, "!\ttwo\t")
		}
		s.expect(via, "run list --since -1h", 422, "--since")
	}
}

func TestCommandsAcceptATaskForARun(t *testing.T) {
	t.Parallel()
	s := serve(t)
	blocked := s.Blocked().String()
	operation := s.Plan("mail", unsafeTool, `{}`)[0]
	run := s.Column(operation, "run_id")
	taskOf := func(run string) string {
		return s.Text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, run)
	}
	for _, via := range clis {
		s.expect(via, "operation list --run "+taskOf(run), 200, string(operation))
		s.expect(via, "operation list --run "+taskOf(blocked), 200, "!"+string(operation))
	}
	s.expect("console", "/runs/"+taskOf(run), 200, run)
	s.expect("console", "/operations?run="+taskOf(run), 200, run)
	s.expect("console", "/operations?run="+taskOf(blocked), 200, "!"+run)
	s.expect("console", "/runs/absent", 404)
	s.expect("remote-cli", "run continue --reason test "+taskOf(blocked), 200, blocked)
	s.expect("cli", "run export "+taskOf(run), 200, run)
	s.expect("cli", "archive show "+taskOf(run), 200, run)

	for _, command := range []string{"operation list --run ", "run continue --reason test ", "run export ", "archive show "} {
		for _, id := range []string{"absent", "01a22fc4-1dcf-706b-967d-6e75ee0e4e1d"} {
			s.expect("cli", command+id, 404, `run or task "`+id+`"`)
		}
	}
}

func TestJSONFlagsReadStandardInput(t *testing.T) {
	t.Parallel()
	s := serve(t)
	operation := s.Doubt("mail", unsafeTool, `{}`)
	for command, stored := range map[string]string{
		"run signal task-1 paid --data @-": `SELECT data::text FROM leasehold.run_events`,
		"operation resolve " + string(operation) + " --happened --remote-id r --reason test --result @-": `SELECT result::text FROM leasehold.tool_operations`,
	} {
		if code, output := typed(t, `{"n": 1}`+"\n", command+" --config "+s.config); code != cli.ExitOK {
			t.Errorf("%s: exit code %d, %s", command, code, output)
		} else if got := s.Text(stored); got != `{"n": 1}` {
			t.Errorf("%s stored %s", command, got)
		}
	}
	s.expect("cli", "run signal task-1 paid --data @- --start -", 422, "both read standard input")
}

// URL routers give the path segments ".", ".." and "/" another meaning, even if they are escaped.
func TestEveryAcceptedNameCanBeAddressed(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for _, name := range []string{".", "..", "/"} {
		s.expect("cli", "task create -f "+s.file("task.yaml", "{task_id: '"+name+"', workflow: w}"), 422, "task_id", "URL")
		s.expect("cli", "task create -f "+s.file("task.yaml", "{task_id: t, workflow: w, queue: '"+name+"'}"), 422, "queue", "URL")
	}
	for _, name := range []string{"...", "//", "a/../b", "./", "/a", "%2e", "a?b#c"} {
		s.expect("cli", "task create -f "+s.file("task.yaml", "{task_id: '"+name+"', workflow: w, queue: '"+name+"'}"), 200)
		s.expect("remote-cli", "task show "+name, 200, s.activeRun(name))
		s.expect("remote-cli", "queue pause --reason test "+name, 200)
		s.expect("console", "/tasks/"+url.PathEscape(name), 200, s.activeRun(name))
	}
}
