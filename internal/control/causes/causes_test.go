package causes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

type scene struct {
	*ledgertest.Scene

	t *testing.T
}

func (s scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// backdate moves a column an hour into the past.
func (s scene) backdate(table, column string) {
	s.Exec(fmt.Sprintf(`SET LOCAL session_replication_role = replica; UPDATE leasehold.%s SET %s = %[2]s - interval '1 hour'`, table, column))
}

func (s scene) until(condition string) {
	s.t.Helper()
	s.Until(condition, func() bool { return s.Text(`SELECT (`+condition+`)::text`) == "true" })
}

// list returns the causes as an operator reads them.
func (s scene) list() (list []store.Cause) {
	facts, err := dbquery.LiveRunFacts(s.t.Context(), s.Operator.Pool(), nil, "", "")
	s.must(err)
	workers, err := s.Operator.LiveWorkers(s.t.Context())
	s.must(err)
	for _, f := range facts {
		if c := causes.NewDiagnosis(facts, workers, false).CauseOf(f); c != nil {
			list = append(list, *c)
		}
	}
	return list
}

func (s scene) survey() causes.Survey {
	var (
		facts   []dbquery.RunFacts
		workers store.LiveWorkers
	)
	s.must(s.Reconciler.Pool().QueryRow(s.t.Context(), `SELECT facts, workers FROM leasehold.survey_runs()`).Scan(&facts, &workers))
	return causes.NewSurvey(facts, workers)
}

func TestSurveyAgreesWithTheListAndReadsNoDocument(t *testing.T) {
	t.Parallel()
	s := scene{ledgertest.New(t), t}
	runtest.Stuck(t, s.Scene)
	s.Until("the survey to have the counts of the list", func() bool {
		listed := map[store.CauseKind]causes.Count{}
		for _, c := range s.list() {
			listed[c.Kind] = causes.Count{Stuck: listed[c.Kind].Stuck + 1}
		}
		return len(listed) >= 12 && maps.Equal(s.survey().Counts, listed)
	})
	for _, text := range []string{"declined", "Refund 49", "out of boxes", "Service Unavailable", "was skipped"} {
		if strings.Contains(s.Text(`SELECT facts::text FROM leasehold.survey_runs()`), text) {
			t.Errorf("a reconciler reads %q", text)
		}
	}
}

type downModel struct{}

func (downModel) Complete(context.Context, agent.Request) (agent.Response, error) {
	return agent.Response{}, &agent.ModelError{Kind: agent.Unavailable, Message: "gateway responded with 502"}
}

func job(ctx context.Context, run *workflow.Run, does string) (out string, err error) {
	switch does {
	case "hang":
		return workflow.Do(ctx, run, "render", func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() })
	case "signal":
		return workflow.Signal[string]("paid").Receive(ctx, run, "wait")
	case "child":
		return workflow.Child[string, string]("job").StartWith(ctx, run, "c", "signal", workflow.ChildOptions{ConcurrencyKey: "k"}).Get(ctx)
	case "policy":
		policy := workflow.Policy{Attempts: 99, Backoff: 2 * time.Second, MaxBackoff: 2 * time.Second}
		return workflow.Step(ctx, run, "pack", policy, func(context.Context) (string, error) { return "", errors.New("no box") })
	}
	_, err = workflow.Tool[any, json.RawMessage]{Name: does}.Call(ctx, run, "call", protocol.DescribeRequest{Tool: "b.*"})
	return "", err
}

func (s scene) startWorker() {
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter, cfg.DrainTimeout = 50*time.Millisecond, time.Millisecond, time.Millisecond
	cfg.Tools = map[string]tools.Capabilities{"vm": tools.DescribeCapabilities(), protocol.DescribeTool: tools.DescribeCapabilities()}
	flows := []workflow.Workflow{workflow.Define("job", job), agent.New(agent.Config{Models: map[string]agent.Model{"main": downModel{}}})}
	w, err := worker.New(cfg, s.Worker, flows, slog.New(slog.DiscardHandler), worker.Metrics{})
	s.must(err)
	ledgertest.Run(s.t, w)
}

var ann = store.Actor{Name: "ann", Reason: "test"}

func (s scene) submit(workflow, input string) {
	created, err := s.Operator.CreateTasks(s.t.Context(), ann, []store.NewTask{{TaskID: "t", Workflow: workflow, Input: []byte(input), ConcurrencyKey: "k"}})
	s.must(err)
	s.must(created[0].Err)
}

const parked = `EXISTS (SELECT FROM leasehold.run_waits)`

// calls leaves a call unknown with the given basis, or without one claimed.
func calls(tool, basis string) func(scene) {
	return func(s scene) {
		s.submit("job", `"`+tool+`"`)
		s.until(parked)
		claims, err := s.Dispatcher.ClaimOperations(s.t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{tool: 1}, TTL: time.Minute})
		s.must(err)
		if basis != "" {
			_, err = s.Dispatcher.CompleteOperations(s.t.Context(), []store.OperationResult{{
				Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest, Status: protocol.OperationUnknown,
				Basis: basis, Evidence: []byte(`{"status":502}`), NextAttempt: time.Minute,
			}})
			s.must(err)
		}
	}
}

func retries(workflow, input string) func(scene) {
	return func(s scene) {
		s.submit(workflow, input)
		s.until(`SELECT count(*) >= 2 FROM leasehold.run_journal WHERE step_id LIKE '%backoff'`)
	}
}

func hangs(s scene) {
	s.submit("job", `"hang"`)
	s.until(`EXISTS (SELECT FROM leasehold.running_steps)`)
}

func misspellsSignal(s scene) {
	s.submit("job", `"signal"`)
	s.until(parked)
	s.Exec(`SELECT leasehold.signal_task('t', 'payed', '1')`)
	s.until(`EXISTS (SELECT FROM leasehold.run_events)`)
	s.backdate("run_waits", "created_at")
}

func needsParentsKey(s scene) {
	s.submit("job", `"child"`)
	s.until(parked + ` AND EXISTS (SELECT FROM leasehold.run_slots WHERE state = 'waiting')`)
}

func skipsTick(s scene) {
	n := store.NewSchedule{Name: "s", Task: store.NewTask{Workflow: "job", Input: []byte(`"signal"`)}}
	n.Cron, n.Overlap = "@every 1s", "skip"
	s.must(s.Operator.CreateSchedule(s.t.Context(), n, ann))
	s.until(`SELECT leasehold.advance_schedule(schedule_id, handled_until, now(), true, now(), NULL) = 'skipped' FROM leasehold.schedules`)
	s.backdate("agent_tasks", "created_at")
}

func pausesAfterLongQueue(s scene) {
	s.submit("job", `"vm"`)
	s.until(parked)
	s.backdate("tool_operations", "updated_at")
	s.Exec(`INSERT INTO leasehold.tool_state (tool_name, paused_until, reason, down_since) VALUES ('vm', now() - interval '1 h', '', now() - interval '2 h')`)
	s.Exec(`SELECT leasehold.pause_tool('vm', 600000, '503')`)
}

func resumesAfterLongQueue(s scene) {
	pausesAfterLongQueue(s)
	s.Exec(`SELECT leasehold.release_tool('vm', 'ann', 'back')`)
}

func meetsOlderWorker(s scene) {
	s.Exec(`SELECT leasehold.report_worker(gen_random_uuid(), 'old', '{other}', '{default}', NULL, 1, 600000, 6)`)
	s.submit("other", `1`)
	s.Exec(`SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_runs SET journal_format = 7`)
	s.until(`EXISTS (SELECT FROM leasehold.run_queue)`)
}

func TestStandstillIsNamedAndBecomesOverdue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start         func(scene)
		table, column string
		kind          store.CauseKind
		summary       string
	}{
		"hung step":       {hangs, "running_steps", "started_at", store.CauseNoProgress, "step render has been running for 1h0m"},
		"unreported step": {hangs, "agent_runs", "updated_at", store.CauseNoProgress, "has finished no step for 1h0m"},
		"endless job":     {calls("vm", "in_progress"), "tool_operations", "unknown_since", store.CauseNoProgress, "vm has been in progress for 1h0m"},
		"misspelt signal": {misspellsSignal, "run_events", "created_at", store.CauseNoProgress, "signal paid, but was sent payed"},
		"parent's key":    {needsParentsKey, "run_slots", "available_at", store.CauseNoProgress, "key k, which a run that waits for it holds"},
		"unchecked call":  {calls("vm", "in_progress"), "tool_operations", "next_attempt_at", store.CauseNoReconciler, "call to vm"},
		"expired claim":   {calls("vm", ""), "tool_operations", "dispatch_until", store.CauseNoReconciler, "call to vm"},
		"new pause":       {pausesAfterLongQueue, "tool_state", "down_since", store.CauseToolDown, "503"},
		"resumed tool":    {resumesAfterLongQueue, "tool_state", "paused_until", store.CauseNoDispatcher, "vm"},
		"released worker": {meetsOlderWorker, "run_queue", "available_at", store.CauseNoWorker, "too old"},
		"MCP server":      {calls(protocol.DescribeTool, "unknown"), "tool_operations", "unknown_since", store.CauseToolDown, "server of b.*"},
		"skipped tick":    {skipsTick, "schedules", "overlap_since", store.CauseOverlap, "skips"},
		"model":           {retries("agent", `{"model":"main","prompt":"Hi"}`), "run_journal", "created_at", store.CauseModelDown, "gateway responded with 502"},
		"retry policy":    {retries("job", `"policy"`), "run_journal", "created_at", store.CauseRetrying, "no box"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := scene{ledgertest.New(t), t}
			s.startWorker()
			c.start(s)
			if overdue := s.survey().Overdue; len(overdue) > 0 {
				t.Fatalf("overdue at once: %v", overdue)
			}
			s.backdate(c.table, c.column)
			if c.table == "run_journal" { // a further failure must not reset the age
				s.until(`EXISTS (SELECT FROM leasehold.run_journal WHERE step_id LIKE '%backoff' AND created_at > now() - interval '30 min')`)
			}
			if c.column == "down_since" { // nor must a further pause
				s.Exec(`SELECT leasehold.pause_tool('vm', 600000, '503')`)
			}
			defer func() { t.Log(s.list()) }()
			s.Until("the cause", func() bool {
				return s.survey().Counts[c.kind] == causes.Count{Stuck: 1, Overdue: 1} && strings.Contains(fmt.Sprint(s.list()), c.summary)
			})
		})
	}
}

func TestAdviceForAFailedAttemptSaysWhenTheRunIsBlocked(t *testing.T) {
	t.Parallel()
	f := dbquery.RunFacts{Status: protocol.RunRunning, Attempts: 1, MaxAttempts: 3, AttemptError: []byte(`{"error":"no such node"}`)}
	c := causes.NewDiagnosis([]dbquery.RunFacts{f}, store.LiveWorkers{}, false).CauseOf(f)
	for _, want := range []string{"last attempt it fails", "blocked and still retried", "could start an undo"} {
		if c == nil || !strings.Contains(c.Advice, want) {
			t.Errorf("want %q in %+v", want, c)
		}
	}
}
