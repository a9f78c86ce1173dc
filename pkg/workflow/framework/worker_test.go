package framework_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
)

// scene has one task, which a real worker runs. The test plays the dispatcher.
type scene struct {
	*ledgertest.Scene

	t      *testing.T
	run    protocol.RunID
	config worker.Config
	models agent.Config
}

func newScene(t *testing.T, script func(modeltest.Request) modeltest.Reply) *scene {
	t.Helper()
	s := &scene{Scene: ledgertest.New(t), t: t, config: worker.DefaultConfig()}
	_, s.models = startModel(t, script)
	s.config.PollInterval, s.config.ParkAfter = 50*time.Millisecond, time.Hour
	s.config.RetryBase, s.config.RetryCap, s.config.DrainTimeout = time.Millisecond, time.Millisecond, time.Millisecond
	s.config.Tools = map[string]tools.Capabilities{"pay": {Class: tools.ClassNone, MaxRequestMS: 1}, "unpay": {Class: tools.ClassNone, MaxRequestMS: 1}}
	task := store.NewTask{TaskID: "bills", Workflow: "clerk", Input: []byte(`"a"`), MaxAttempts: 2}
	created, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test", Reason: "a test"}, []store.NewTask{task})
	if err != nil || created[0].Err != nil {
		t.Fatal(created, err)
	}
	s.run = created[0].RunID
	return s
}

type runner func(context.Context) error

func (r runner) Run(ctx context.Context) error { return r(ctx) }

func (s *scene) start(workflows ...workflow.Workflow) (stop func() error) {
	s.t.Helper()
	w, err := worker.New(s.config, s.Worker, workflows, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		s.t.Fatal(err)
	}
	return ledgertest.Run(s.t, runner(func(ctx context.Context) error { return w.Run(agent.WithConfig(ctx, s.models)) }))
}

func (s *scene) awaitCall() {
	s.t.Helper()
	s.Until("the call is registered", func() bool { return s.Text(`SELECT count(*) FROM leasehold.tool_operations`) == "1" })
}

// succeed waits for a call of a tool, and gives it the result "a".
func (s *scene) succeed(tool string) {
	s.t.Helper()
	var claims []store.ClaimedOperation
	s.Until("a call of "+tool, func() bool {
		var err error
		claims, err = s.Dispatcher.ClaimOperations(s.t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{tool: 1}, TTL: time.Minute})
		if err != nil {
			s.t.Fatal(err)
		}
		return len(claims) > 0
	})
	outcomes, err := s.Dispatcher.CompleteOperations(s.t.Context(), []store.OperationResult{{
		Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest,
		Status: protocol.OperationSucceeded, Result: []byte(`"a"`), Basis: string(tools.Succeeded), Evidence: []byte(`{}`),
	}})
	if err != nil || outcomes[0].Err != nil {
		s.t.Fatal(outcomes, err)
	}
}

// outcome waits until the run has ended or is blocked, and returns its status or the journal entry of the block.
func (s *scene) outcome() (outcome string) {
	s.t.Helper()
	s.Until("the run ends or is blocked", func() bool {
		outcome = s.Text(`SELECT coalesce((SELECT min(payload::text) FROM leasehold.run_journal WHERE payload::jsonb ? 'blocked'),
			(SELECT min(status::text) FROM leasehold.agent_runs WHERE task_id = 'bills' AND finished_at IS NOT NULL), '')`)
		return outcome != ""
	})
	return outcome
}

// The second worker journals nothing before its timeout, and still gets further in a replay.
func TestAgentsOwnTimeoutAfterATakeoverDoesNotBlockTheRun(t *testing.T) {
	t.Parallel()
	s := newScene(t, payBills)
	var first, second impatient
	stop := s.start(first.workflow())
	s.awaitCall()
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	s.config.ParkAfter = time.Millisecond
	s.start(second.workflow())
	s.Until("the second worker waits for the call", func() bool {
		return second.timer.Load() != nil && s.Text(`SELECT count(*) FROM leasehold.run_waits`) == "1"
	})
	second.expire()
	s.succeed("pay")
	if got := s.outcome(); got != "succeeded" {
		t.Errorf("the outcome is %s", got)
	}
}

func TestAgentThatCannotUseAReplyUndoesNothing(t *testing.T) {
	t.Parallel()
	broken := errors.New(`cannot read "hunter2"`)
	for name, c := range map[string]struct {
		err    error
		hidden *tools.Hidden
		want   string
	}{
		"error":           {broken, nil, `"retrying": true`},
		"data rule":       {broken, &tools.Hidden{Request: []string{"/secret"}}, "its text is not stored"},
		"permanent error": {workflow.Fail(broken), nil, "failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, l := newScene(t, payBills), newLoop("", pay)
			s.config.Tools["pay"] = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Hidden: c.hidden}
			s.start(workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, bills string) (json.RawMessage, error) {
				if _, err := pay.Call(ctx, run, "fee", bill{"f"}); err != nil {
					return nil, err
				}
				return framework.Run(ctx, run, "bills", func(ctx context.Context) (json.RawMessage, error) {
					if _, err := l.send(ctx, []modeltest.Message{{Role: "user", Content: bills}}); err != nil {
						return nil, err
					}
					return nil, c.err
				})
			}))
			s.succeed("pay")
			if got := s.outcome(); !strings.Contains(got, c.want) || c.want == "failed" && got != c.want {
				t.Errorf("the outcome is %s", got)
			}
			quoted := s.Text(`SELECT (count(*) > 0)::text FROM leasehold.run_journal WHERE payload::text LIKE '%hunter2%'`)
			if (quoted == "true") != (c.hidden == nil) {
				t.Errorf("that the journal has the error's text is %s", quoted)
			}
		})
	}
}

func TestAnyFailureOfAnAgentUndoesNothing(t *testing.T) {
	t.Parallel()
	prose := errors.New("the reply is prose")
	for name, c := range map[string]struct {
		fail func() error
		// handle gets the error of framework.Run, and returns that of the workflow.
		handle func(context.Context, *workflow.Run, error) error
	}{
		"last reply":     {func() error { return prose }, nil},
		"panic":          {func() error { panic(prose) }, nil},
		"reworded error": {func() error { return prose }, func(context.Context, *workflow.Run, error) error { return errors.New("no data") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, payBills)
			s.start(workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
				if _, err := pay.Call(ctx, run, "fee", bill{"f"}); err != nil {
					return "", err
				}
				_, err := framework.Run(ctx, run, "bills", func(context.Context) (string, error) { return "", c.fail() })
				if c.handle != nil {
					err = c.handle(ctx, run, err)
				}
				return "", err
			}))
			s.succeed("pay")
			if got := s.outcome(); !strings.Contains(got, "retrying") {
				t.Errorf("the outcome is %s", got)
			}
		})
	}
}

// plainSource is a runcheck.Source without data rules, stored requests or types.
type plainSource struct{ runcheck.Source }

func (plainSource) ProtectedFields(context.Context, string) ([]string, error) { return nil, nil }
func (plainSource) WriterShape(context.Context, protocol.RunID) ([]string, error) {
	return nil, nil
}

func (plainSource) Request(context.Context, protocol.OperationID) (json.RawMessage, error) {
	return nil, nil
}

func TestRunCheckAllowsAChangedPromptButNotAChangedRequest(t *testing.T) {
	t.Parallel()
	s := newScene(t, payBills)
	s.start(clerk(newLoop("", pay)))
	s.awaitCall()
	var recorded runcheck.Recorded
	live, err := dbquery.ReadLiveRun(t.Context(), s.Operator.Pool(), s.run)
	if err != nil || json.Unmarshal(live.Export, &recorded.Export) != nil {
		t.Fatal(live, err)
	}
	same, changed := newLoop("", pay), newLoop("", pay)
	inner := changed.pay
	changed.pay = func(ctx context.Context, b bill) (string, error) { return inner(ctx, bill{"new " + b.Name}) }
	for blocking, l := range []loop{same, changed} {
		wf := workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
			return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) { return l.ask(ctx, "another prompt") })
		})
		synctest.Test(t, func(t *testing.T) {
			checker, began := runcheck.New(runcheck.Code{Workflows: []workflow.Workflow{wf}}, plainSource{}), time.Now()
			err := checker.Check(t.Context(), recorded)
			checker.Close()
			if report := checker.Report(); err != nil || report.Blocking() != blocking || report.Fit != 1-blocking || time.Since(began) > 0 {
				t.Errorf("error %v, report %+v after %s", err, report, time.Since(began))
			}
		})
	}
}
