package cli_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// checkSite has a worker whose runs are checked. Calls to "pay" and "card" succeed, and those to "slow" stay open.
type checkSite struct {
	*ledgertest.Scene

	t    *testing.T
	stop func() error
}

func newCheckSite(t *testing.T, workflows ...workflow.Workflow) *checkSite {
	t.Helper()
	s := &checkSite{Scene: ledgertest.New(t), t: t, stop: func() error { return nil }}
	s.deploy(workflows...)
	return s
}

func (s *checkSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *checkSite) deploy(workflows ...workflow.Workflow) {
	s.t.Helper()
	s.must(s.stop())
	cfg := worker.DefaultConfig()
	cfg.PollInterval = 50 * time.Millisecond
	cfg.ParkAfter = time.Millisecond
	plain := tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	card := plain
	card.Hidden = &tools.Hidden{Request: []string{"/number"}}
	cfg.Tools = map[string]tools.Capabilities{"pay": plain, "slow": plain, "card": card}
	cfg.Seal = sealNumber
	w, err := worker.New(cfg, s.Worker, workflows, slog.New(slog.DiscardHandler), worker.Metrics{})
	s.must(err)
	s.stop = ledgertest.Run(s.t, w)
}

// sealNumber stands in for a rule that encrypts the field "number" of the tool "card".
func sealNumber(tool, document, _ string, request json.RawMessage, _ *protocol.Sealing, _ bool) (json.RawMessage, *protocol.Sealing, error) {
	if tool != "card" {
		return request, nil, nil
	}
	request, err := protocol.Replace(request, "/number", func(json.RawMessage) (json.RawMessage, error) {
		sealed, err := protocol.NewSealed("Ym94Ym94Ym94Ym94", "purpose", fmt.Sprintf("1.%x", sha256.Sum256([]byte(document))))
		return sealed.Encode(), err
	})
	return request, &protocol.Sealing{Fields: []string{"/number"}, Key: 1}, err
}

func (s *checkSite) submit(task, name, input string) protocol.RunID {
	s.t.Helper()
	created, err := s.Operator.CreateTasks(s.t.Context(), store.Actor{Name: "test"},
		[]store.NewTask{{TaskID: protocol.TaskID(task), Workflow: name, Input: json.RawMessage(input)}})
	s.must(err)
	s.must(created[0].Err)
	return created[0].RunID
}

// until completes calls until an SQL condition holds.
func (s *checkSite) until(condition string) {
	s.t.Helper()
	s.Until(condition, func() bool {
		s.Succeed("pay")
		s.Succeed("card")
		return s.Text(`SELECT (`+condition+`)::text`) == "true"
	})
}

// park stops the worker once each run that has started waits for something other than a quick call.
func (s *checkSite) park() {
	s.t.Helper()
	s.until(`NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.workflow NOT LIKE 'idle%'
	  AND NOT EXISTS (SELECT FROM leasehold.run_journal j WHERE j.run_id = r.run_id AND (j.payload ? 'sleep' OR j.kind = 'park' AND j.payload ? 'events'))
	  AND NOT EXISTS (SELECT FROM leasehold.tool_operations o WHERE o.run_id = r.run_id AND o.tool_name = 'slow'))`)
	s.must(s.stop())
}

// run runs the command with the auditor's login.
func (s *checkSite) run(workflows []workflow.Workflow, args ...string) (out string, code int) {
	var text strings.Builder
	args = append([]string{"run", "check", "--set", "database.dsn=" + s.DB.DSN("auditor")}, args...)
	code = cli.Main(s.t.Context(), args, cli.Streams{Out: &text, Err: &text}, runner.Program{Workflows: workflows})
	return text.String(), code
}

func (s *checkSite) check(workflows []workflow.Workflow, args ...string) (report runcheck.Report) {
	s.t.Helper()
	out, code := s.run(workflows, append(args, "-o", "json")...)
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&report); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	if blocks := report.Blocking() > 0; blocks && code != cli.ExitConflict || !blocks && code != cli.ExitOK {
		s.t.Errorf("exit code %d for %s", code, out)
	}
	return report
}

func findingsOf(report runcheck.Report, name string) (text string) {
	for _, g := range report.Groups {
		if g.Workflow == name {
			text += fmt.Sprintf("%s %d: %s | %s | %s", g.Verdict, g.Count, g.Reason, g.Recorded, g.Requested)
		}
	}
	return text
}

// steps is a short way to write workflows. An error that ends the execution is returned again by its last step.
type steps struct {
	ctx context.Context
	run *workflow.Run
	// edited is set in the second release.
	edited bool
}

func (s steps) call(tool string, id workflow.StepID, cents int) {
	_, _ = workflow.Tool[map[string]int, json.RawMessage]{Name: tool}.Call(s.ctx, s.run, id, map[string]int{"cents": cents})
}

func (s steps) do(id workflow.StepID) {
	_, _ = workflow.Do(s.ctx, s.run, id, func(context.Context) (int, error) {
		if s.edited {
			panic("a check has run a step")
		}
		return 1, nil
	})
}

func (s steps) wait() error {
	_, err := workflow.Signal[int]("go").Receive(s.ctx, s.run, "go")
	return err
}

func (s steps) either(before, after int) int {
	return map[bool]int{false: before, true: after}[s.edited]
}

type cardRequest struct {
	Number string `json:"number"`
	Cents  int    `json:"cents"`
}

func (s steps) card(cents, refund int) {
	undo := &workflow.Compensation{Tool: "card", Request: cardRequest{"4111", refund}}
	_, _ = workflow.Tool[cardRequest, json.RawMessage]{Name: "card", Compensate: undo}.Call(s.ctx, s.run, "charge", cardRequest{"4111", cents})
}

// edits has a workflow for each kind of change, and the start of the finding for its two runs.
var edits = map[string]struct {
	code func(s steps) error
	want string
}{
	"after-the-wait": {func(s steps) error {
		s.do("quote")
		s.call("pay", "charge", 5)
		err := s.wait()
		s.call("pay", "later", s.either(1, 2))
		return err
	}, ""},
	"request": {func(s steps) error {
		s.call("pay", workflow.StepID("charge-"+s.run.TaskID()), s.either(5, 6)*int(s.run.TaskID()[len("request-")]))
		return s.wait()
	}, `misfit 2: the request changed | Call "charge-request-*" to pay | Call "charge-request-*" to pay`},
	"removed-call": {func(s steps) error {
		if !s.edited {
			s.call("pay", "charge", 5)
		}
		return s.wait()
	}, `misfit 2: a recorded call was skipped before the wait | Call "charge" to pay | the wait of step "go"`},
	"removed-before-sleep": {func(s steps) error {
		if !s.edited {
			s.call("pay", "charge", 5)
		}
		return s.run.Sleep(s.ctx, "cool", time.Hour)
	}, `misfit 2: a recorded call was skipped | Call "charge" to pay | the end of the workflow`},
	"new-do": {func(s steps) error {
		if s.edited {
			s.do("tax")
		}
		s.call("pay", "charge", 5)
		return s.wait()
	}, `cannot_tell 2: the code stops before it has reached a recorded step | Call "charge" to pay | the new step "tax"`},
	"removed-do": {func(s steps) error {
		if !s.edited {
			s.do("quote")
		}
		return s.wait()
	}, `cannot_tell 2: the code stops before it has reached a recorded step | step "quote"`},
	"bug-before-do": {func(s steps) error {
		if s.edited {
			panic("oops")
		}
		s.do("quote")
		return s.run.Sleep(s.ctx, "cool", time.Hour)
	}, `misfit 2: the code fails before the end of the journal | step "quote"`},
	"fails-after-sleep": {func(s steps) error {
		_ = s.run.Sleep(s.ctx, "cool", time.Hour)
		return workflow.Fail(errors.New("too late"))
	}, ""},
	"timeout": {func(s steps) error {
		var cancel func()
		s.ctx, cancel = workflow.WithTimeout(s.ctx, s.run, "limit", time.Hour)
		defer cancel()
		s.call("slow", "ship", 5)
		return s.wait()
	}, ""},
	"child": {func(s steps) error {
		_, err := workflow.Child[int, int]("idle-child").Call(s.ctx, s.run, "ship", s.either(1, 2))
		return err
	}, `misfit 2: the child changed | Child "ship" of workflow idle-child`},
	"open-result": {func(s steps) (err error) {
		if s.edited {
			_, err = workflow.Tool[int, struct{ Total int }]{Name: "slow"}.Call(s.ctx, s.run, "quote", 1)
		} else {
			_, err = workflow.Tool[int, struct{ Cents int }]{Name: "slow"}.Call(s.ctx, s.run, "quote", 1)
		}
		return err
	}, `cannot_tell 2: a result that is still to be read may not fit its type | step "quote" with field Cents | step "quote" with field Total`},
	"beside-encrypted": {func(s steps) error {
		s.card(s.either(5, 6), 5)
		return s.wait()
	}, "misfit 2: the request changed"},
	"encrypted-undo": {func(s steps) error {
		s.card(5, s.either(5, 6))
		return s.wait()
	}, "misfit 2: the compensation changed"},
	"private-bug": {func(s steps) error {
		s.card(5, 5)
		if s.edited {
			return errors.New("card 4111 is bad")
		}
		return s.wait()
	}, `misfit 2: the code fails before the end of the journal | Signal "go"`},
}

func defineSteps(name string, edited bool, code func(steps) error) workflow.Workflow {
	return workflow.Define(name, func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (int, error) {
		return 0, code(steps{ctx, run, edited})
	})
}

func release(edited bool) (workflows []workflow.Workflow) {
	for name, edit := range edits {
		workflows = append(workflows, defineSteps(name, edited, edit.code))
	}
	return workflows
}

func TestCheckJudgesEachEdit(t *testing.T) {
	t.Parallel()
	s := newCheckSite(t, release(false)...)
	for name := range edits {
		s.submit(name+"-1", name, "null")
		s.submit(name+"-2", name, "null")
	}
	s.park()
	s.submit("built-in", "plan", "{}")
	const written = `SELECT (SELECT count(*) FROM leasehold.run_journal) || ' ' || (SELECT count(*) FROM leasehold.tool_operations)`
	before := s.Text(written)

	child := defineSteps("idle-child", false, steps.wait)
	if got := s.check(append(release(false), child)); len(got.Groups) > 0 || got.Fit != 2*len(edits)+2 || got.BuiltIn != 1 {
		t.Errorf("unchanged code: %+v", got)
	}
	report := s.check(release(true))
	for name, edit := range edits {
		if got := findingsOf(report, name); !strings.HasPrefix(got, edit.want) || edit.want == "" && got != "" {
			t.Errorf("%s:\n got %s\nwant %s", name, got, edit.want)
		}
	}
	if got := findingsOf(report, "idle-child"); !strings.HasPrefix(got, "missing_workflow 2") {
		t.Errorf("a workflow that the program lacks: %s", got)
	}
	if after := s.Text(written); after != before {
		t.Errorf("the journal and the ledger had %s rows, and now have %s", before, after)
	}

	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"--workflow removed-call", "  effect   pay default/", 4},
		{"--task bug-before-do-1", "  error    panic: oops\n", 4},
		{"--workflow private-bug", "  error    " + control.HiddenText, 4},
		{"--workflow new-do", "checked 2 runs: 0 fit, 0 would block, 2 cannot tell", 0},
		{"--status pending --workflow request", "checked 0 runs", 0},
		{"--cause blocked", "checked 0 runs", 0},
		{"--status failed", "--status must be one of", 2},
		{"--since -1h", "--since must be above zero", 2},
		{"--app=", "--app is empty", 2},
		{"--server http://127.0.0.1:1", "needs a direct database connection", 2},
	} {
		if out, code := s.run(release(true), strings.Fields(c.args)...); code != c.code || !strings.Contains(out, c.want) || strings.Contains(out, "card 4111") {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s", c.args, code, c.code, c.want, out)
		}
	}
}

func TestCheckReadsTheInputOfPendingRuns(t *testing.T) {
	t.Parallel()
	type before struct{ Cents int }
	type renamed struct{ Total int }
	s := newCheckSite(t, defineSteps("parent", false, func(s steps) error {
		_, err := workflow.Child[before, int]("idle").Call(s.ctx, s.run, "child", before{5})
		return err
	}))
	s.submit("parent", "parent", "null")
	s.park()
	s.submit("submitted", "idle", `{"Cents": 5, "Total": "five"}`)
	report := s.check([]workflow.Workflow{workflow.Define("idle", func(context.Context, *workflow.Run, renamed) (int, error) { return 0, nil })},
		"--workflow", "idle")
	if got := findingsOf(report, "idle"); !strings.Contains(got, "misfit 1: the input does not fit its type") ||
		!strings.Contains(got, "misfit 1: the recorded input does not fit its type | the input with field Cents") {
		t.Errorf("got %s", got)
	}
}

func TestCheckComparesContinuedStateWithItsWriter(t *testing.T) {
	t.Parallel()
	type before struct {
		Cents int
		Note  *string
	}
	type renamed struct{ Total int }
	var s *checkSite
	s = newCheckSite(t, workflow.Define("loop", func(ctx context.Context, _ *workflow.Run, _ before) (int, error) {
		// The next run stays pending.
		if _, err := s.Operator.PauseQueue(ctx, "default", store.Actor{Name: "test", Reason: "test"}); err != nil {
			return 0, err
		}
		return 0, workflow.ContinueAsNew(before{Cents: 5})
	}))
	s.submit("loop", "loop", "{}")
	s.until(`(SELECT count(*) FROM leasehold.agent_runs) = 2`)
	s.must(s.stop())
	report := s.check([]workflow.Workflow{workflow.Define("loop", func(context.Context, *workflow.Run, renamed) (int, error) { return 0, nil })})
	if got := findingsOf(report, "loop"); !strings.HasPrefix(got, "misfit 1: the recorded input does not fit its type | the input with field Cents") {
		t.Errorf("got %s", got)
	}
	type narrower struct{ Note *string }
	report = s.check([]workflow.Workflow{workflow.Define("loop", func(context.Context, *workflow.Run, narrower) (int, error) { return 0, nil })})
	if got := findingsOf(report, "loop"); !strings.Contains(got, "without that field") {
		t.Errorf("a dropped field: got %s", got)
	}
}

func TestCheckHonoursAnOperatorsPermission(t *testing.T) {
	t.Parallel()
	code := func(s steps) error {
		s.call("pay", "charge", s.either(5, 6))
		_ = s.run.Sleep(s.ctx, "cool", time.Hour)
		return s.wait()
	}
	edited := []workflow.Workflow{defineSteps("order", true, code)}
	s := newCheckSite(t, defineSteps("order", false, code))
	run := s.submit("order", "order", "null")
	s.park()
	s.Exec(`UPDATE leasehold.run_queue SET available_at = now(), ready = true`)
	s.deploy(edited...)
	s.until(`EXISTS (SELECT FROM leasehold.blocked_runs())`)
	s.must(s.stop())
	if got := s.check(edited, "--cause", "blocked"); got.Blocking() != 1 {
		t.Errorf("a blocked run: %+v", got)
	}
	blocked, err := s.Operator.ListBlockedRuns(t.Context())
	s.must(err)
	s.must(s.Operator.ContinueRun(t.Context(), run, blocked[0].Blocked, store.Actor{Name: "test", Reason: "checked"}))
	if got := s.check(edited); got.Fit != 1 {
		t.Errorf("a run that may continue: %+v", got)
	}
}

func TestCheckSeesTheStepsOfARetriedRun(t *testing.T) {
	t.Parallel()
	code := func(s steps) error {
		s.call("pay", "first", 1)
		if !s.edited {
			s.call("pay", "second", 2)
		}
		return s.wait()
	}
	unchanged := []workflow.Workflow{defineSteps("order", false, code)}
	s := newCheckSite(t, unchanged...)
	run := s.submit("order", "order", "null")
	s.park()
	by := store.Actor{Name: "test", Reason: "test"}
	s.must(s.Operator.CancelRun(t.Context(), run, by))
	_, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "order", Actor: by})
	s.must(err)
	if got := s.check(unchanged); got.Checked != 1 || got.Fit != 1 {
		t.Errorf("unchanged code: %+v", got)
	}
	if got := findingsOf(s.check([]workflow.Workflow{defineSteps("order", true, code)}), "order"); !strings.Contains(got, `| Call "second" to pay`) {
		t.Errorf("got %q", got)
	}
}

func TestCheckLeavesOutRunsThatEndMeanwhile(t *testing.T) {
	t.Parallel()
	s := &checkSite{Scene: ledgertest.New(t), t: t}
	var runs []protocol.RunID
	for i := range 3 * runcheck.Concurrency {
		runs = append(runs, s.submit(fmt.Sprint("order-", i), "order", "null"))
	}
	report := s.check([]workflow.Workflow{defineSteps("order", false, func(code steps) error {
		for _, run := range slices.Backward(runs) {
			_ = s.Operator.CancelRun(t.Context(), run, store.Actor{Name: "test"}) // another replay may have been first
		}
		return code.wait()
	})})
	if report.Checked > runcheck.Concurrency || report.Fit != report.Checked {
		t.Errorf("got %+v", report)
	}
}
