//go:build ci

package cli_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// runsOf returns the runs that run list prints, by task. It goes through the API.
func (s *served) runsOf(flags ...string) map[protocol.TaskID]store.RunView {
	s.t.Helper()
	code, out, said := s.as("vera", append([]string{"run", "list", "-o", "json"}, flags...)...)
	var list []store.RunView
	if err := json.Unmarshal([]byte(out), &list); code != 0 || err != nil || strings.Contains(out, runtest.Secret) {
		s.t.Fatalf("run list %v: %d %s %s", flags, code, out, said)
	}
	runs := map[protocol.TaskID]store.RunView{}
	for _, r := range list {
		runs[r.TaskID] = r
	}
	return runs
}

func TestCommandsSayWhyRunsAreStuck(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t) // the causes depend on the sessions of workers
	s := serve(t)
	planted := runtest.Stuck(t, s.Scene)
	all, stuck := s.runsOf(), s.runsOf("--stuck")
	for _, want := range planted {
		for _, c := range []*store.Cause{all[want.Task].Cause, stuck[want.Task].Cause} {
			if c == nil || c.Kind != want.Kind || !strings.Contains(c.Summary, want.Summary) || c.Advice == "" {
				t.Errorf("%s: cause %+v, want %s: %s", want.Task, c, want.Kind, want.Summary)
			}
		}
	}
	if len(stuck) != len(planted)+1 { // the child of "batch"
		t.Errorf("%d runs are stuck, want %d", len(stuck), len(planted)+1)
	}
	if got := s.runsOf("--cause", "approval"); len(got) != 2 {
		t.Errorf("approvals: %v", got)
	}
	for tenant, want := range map[string]int{"acme": 1, "other": 0} {
		if got := s.runsOf("--stuck", "--tenant", tenant); len(got) != want {
			t.Errorf("tenant %s: %v", tenant, got)
		}
	}

	tasks := s.file("tasks.yaml", "{task_id: a, workflow: jbo}\n")
	for _, c := range []struct {
		command, want string
		code          int
	}{
		{"run list -o table", `(?m)^broken +failed +order 4711 does not exist +\d\S*s *$`, 0},
		{"run list -o table --task refund", `(?m)^[-0-9a-f]{36} +running +call to wire needs approval`, 0},
		{"run list -o tsv --task refund", `^\S{36}\trefund\trunning\t\d+\t1\twaiting for 1 operation\(s\)\t\S+\tapproval\tcall to wire`, 0},
		{"run list --stuck --status failed", "--status cannot be used with --stuck", 2},
		{"run list --cause aproval", "approval", 2},
		{"run show batch", `cause +child job: .*\nadvice +Approve or deny the operation.\n +leasehold operation show default/`, 0},
		{"run show support --status failed", `model call failed \(unavailable\): .*503`, 0},
		// One review, two approvals, a question and a blocked run.
		{"top -o tsv", `(?s)need a person\t5\n.*stuck no_worker\t3\n`, 0},
		{"queue pause defualt --reason test", "", 0},
		{"top -o tsv", `stuck no_worker\t3\n`, 0},
		{"queue list", "warning: no worker serves queue defualt", 0},
		{"task create -f " + tasks, `warning: no worker serves workflow jbo\. .* agent, job\.`, 0},
		{"task create -f " + s.file("good.yaml", "{task_id: b, workflow: job, queue: bulk}\n"), `^b\t\S+\tcreated\n$`, 0},
		{"schedule create s --cron @daily -f " + s.file("agent.yaml", "{workflow: agent, input: {model: mian, prompt: x}}\n"), "warning: no worker serves model mian", 0},
	} {
		code, out, said := s.as("otto", strings.Fields(c.command)...)
		if code != c.code || !regexp.MustCompile(c.want).MatchString(out+said) {
			t.Errorf("%s: exit code %d, want %d and %s:\n%s%s", c.command, code, c.code, c.want, out, said)
		}
	}
}

func TestCausesThatNeedTimeOrAnIncompleteFleet(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t) // the causes depend on the sessions of workers
	s := serve(t)
	ctx := t.Context()
	wantCause := func(task protocol.TaskID, kind store.CauseKind, summary string) {
		t.Helper()
		got := s.runsOf()[task].Cause
		if (got == nil) != (kind == "") || got != nil && (got.Kind != kind || !strings.Contains(got.Summary, summary)) {
			t.Errorf("%s: cause %+v, want %q: %s", task, got, kind, summary)
		}
	}
	// The scene's worker holds a lease and does not report, like one that is draining.
	s.Plan("mail", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{}`)
	report := store.WorkerReport{ID: uuid.New(), Name: "new", Workflows: []string{"known"}, Queues: []string{"default"}}
	if err := s.Worker.ReportWorker(ctx, report, time.Hour); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"known", "unknown"} {
		if code, _, said := s.as("otto", "task", "create", "-f", s.file("t.yaml", "{task_id: "+name+", workflow: "+name+"}\n")); code != 0 || said != "" {
			t.Errorf("create %s: %d %s", name, code, said)
		}
	}
	if stuck := s.runsOf("--stuck"); len(stuck) > 0 {
		t.Errorf("new runs are stuck: %v", stuck)
	}
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.run_queue SET available_at = available_at - interval '1 h';
	  UPDATE leasehold.tool_operations SET updated_at = updated_at - interval '1 h'; COMMIT`)
	wantCause("known", store.CauseLimit, "waiting for a free worker")
	wantCause("unknown", store.CauseNoWorker, "none reports workflow unknown")
	wantCause("task-1", store.CauseNoDispatcher, "mail")
	if cause := s.runsOf()["task-1"].Cause; cause == nil || !strings.Contains(cause.Advice, "senders.except_tools") {
		t.Errorf("the advice does not name the setting that leaves tools out: %+v", cause)
	}
	if err := s.Dispatcher.PauseTool(ctx, "mail", time.Hour, "connection refused"); err != nil {
		t.Fatal(err)
	}
	wantCause("task-1", store.CauseToolDown, "connection refused")
	if err := s.Operator.ReleaseTool(ctx, "mail", store.Actor{Name: "ann", Reason: "it is back"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Operator.SetGate(ctx, "no_dispatch", store.Actor{Name: "ann", Reason: "a test"}); err != nil {
		t.Fatal(err)
	}
	wantCause("task-1", store.CausePaused, "the gate")
}

func TestManySleepingRunsDoNotHideAStuckOne(t *testing.T) {
	t.Parallel()
	s := serve(t)
	sleepers := func(prefix string) {
		tasks := make([]store.NewTask, 1001)
		for i := range tasks {
			tasks[i] = store.NewTask{TaskID: protocol.TaskID(prefix + uuid.NewString()), Workflow: "w", AvailableAt: time.Now().Add(time.Hour)}
		}
		for batch := range slices.Chunk(tasks, 500) {
			if _, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, batch); err != nil {
				t.Fatal(err)
			}
		}
	}
	sleepers("old-")
	s.Plan("wire", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Approval: true}, `{}`)
	sleepers("new-")
	service, began := control.New(s.Operator, control.Options{}), time.Now()
	got, err := service.StuckRuns(t.Context(), store.StuckQuery{})
	t.Logf("took %s", time.Since(began))
	if err != nil || !got.Partial || len(got.Groups) != 1 || got.Groups[0].Cause != store.CauseApproval {
		t.Errorf("stuck runs: %+v, %v", got, err)
	}
	if got, err := service.StuckRuns(t.Context(), store.StuckQuery{Tenants: []string{}}); err != nil || len(got.Groups) > 0 {
		t.Errorf("an empty list of tenants: %+v, %v", got, err)
	}
}

func TestCausesFitATerminalOf120Columns(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t) // the causes depend on the sessions of workers
	bin, s := buildLeasehold(t), ledgertest.New(t)
	runtest.Stuck(t, s)
	// The id of a child task, which is never cut, takes 49 of the columns.
	list := onTerminal(t, bin, s.DB, "run", "list")
	for _, text := range []string{"second-in-line", "model main is unavailable: 503", "no worker serves workflow jbo", "order 4711 does not exist"} {
		list.waitFor(text)
	}
	if err := list.cmd.Wait(); err != nil {
		t.Error(err)
	}
	top := onTerminal(t, bin, s.DB, "top")
	top.waitFor("5 in the inbox")
	top.waitFor("is unavailable: 503") // of either run with that cause
	if _, err := top.file.Write([]byte("q")); err != nil {
		t.Fatal(err)
	}
	if err := top.cmd.Wait(); err != nil {
		t.Error(err)
	}
}
