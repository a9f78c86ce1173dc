package cli_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestTaskCancelIsSafeToRepeat(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.as("shop", "task", "create", "-f", s.file("own.yaml", "{task_id: own, workflow: w}"))
	s.as("otto", "task", "create", "-f", s.file("other.yaml", "{task_id: other, workflow: w}"))
	want := s.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = 'own'`) + "\tcancelled\n"
	for range 2 {
		if code, out, said := s.as("shop", "task", "cancel", "own", "--reason", "r"); code != 0 || out != want || said != "" {
			t.Errorf("own task: %d %q %q", code, out, said)
		}
	}
	if code, _, said := s.as("shop", "task", "cancel", "other", "--reason", "r"); code == 0 || !strings.Contains(said, "that it submitted") {
		t.Errorf("another's task: %d %q", code, said)
	}
	for task, want := range map[string]int{"own": 0, "other": 0, "": 2, "absent": 3} {
		if code, _, said := s.run("--config", s.config, "task", "cancel", task); code != want {
			t.Errorf("%q on the database: %d %q", task, code, said)
		}
	}
}

// Not parallel: it sets variables.
func TestAmendWorksThroughTheServer(t *testing.T) {
	s := serve(t)
	id := string(s.Plan("pay", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Approval: true}, `{"n":1}`)[0])
	amend := func(request string, want int, flags ...string) {
		t.Helper()
		code, out, said := s.run(append(flags, "operation", "amend", id, "--reason", "r", "--request", s.file("request.json", request))...)
		if code != want {
			t.Fatalf("%s %q: %d %s", request, flags, code, said)
		}
		if code == 0 {
			id = strings.Fields(out)[0]
		}
	}
	t.Setenv("LEASEHOLD_TOKEN", tokens["otto"])
	amend(`{`, 2, "--server", s.url)
	amend(`{"n":2}`, 0, "--server", s.url, "--config", s.config)
	t.Setenv("LEASEHOLD_SERVER", s.url)
	amend(`{"n":3}`, 0, "--config", s.config)
	amend(`{"n":9007199254740993}`, 0)
	if got := s.Text(`SELECT string_agg(actor, ' ' ORDER BY created_at) FROM leasehold.audit_log WHERE action = 'amend'`); got != "otto otto otto" {
		t.Errorf("amended by %s", got)
	}
	if got := s.Text(`SELECT request_body ->> 'n' FROM leasehold.tool_operations WHERE operation_id = $1`, id); got != "9007199254740993" {
		t.Errorf("the number is %s", got)
	}
}

func TestSubmitterSignalsATaskFromTheCLI(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.as("shop", "task", "create", "-f", s.file("own.yaml", "{task_id: own, workflow: w}"))
	if code, _, said := s.as("shop", "run", "signal", "own", "paid", "--data", "7"); code != 0 {
		t.Fatalf("exit code %d: %s", code, said)
	}
	if got := s.Text(`SELECT concat_ws(' ', name, data, to_task, from_submitter) FROM leasehold.run_events`); got != "paid 7 t t" {
		t.Errorf("stored signal: %s", got)
	}
}
