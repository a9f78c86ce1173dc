package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"

	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// endAs ends in the way that its input names.
var endAs = workflow.Define("order", func(ctx context.Context, run *workflow.Run, end string) (string, error) {
	switch end {
	case "undo":
		refundable := workflow.Tool[struct{}, json.RawMessage]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: struct{}{}}}
		if _, err := refundable.Call(ctx, run, "charge", struct{}{}); err != nil {
			return "", err
		}
		return "", workflow.Fail(errors.New("out of stock"))
	case "fail":
		return "", workflow.Fail(errors.New("declined"))
	case "error":
		return "", errors.New("a service is down")
	}
	return "done", nil
})

func createTasks(t *testing.T, s *ledgertest.Scene, tasks ...store.NewTask) (runs []protocol.RunID) {
	t.Helper()
	for _, task := range tasks {
		task.TaskID = protocol.TaskID(protocol.NewOwner().String())
		created, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{task})
		if err != nil || created[0].Err != nil {
			t.Fatalf("create task: %v %+v", err, created)
		}
		runs = append(runs, created[0].RunID)
	}
	return runs
}

// awaitSurvey waits until a reconciler's metrics meet a condition. One slow survey of stuck runs delays the next by minutes.
func awaitSurvey(t *testing.T, url string, met func(page string) bool) {
	t.Helper()
	limit, tick := time.After(2*maxSurveyRest), time.Tick(50*time.Millisecond)
	for _, page := get(t, url); !met(page); _, page = get(t, url) {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("the metrics lack the survey's result:\n%s", page)
		}
	}
}

func TestEachEndOfARunIsCountedOnceByWorkflow(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	s := ledgertest.New(t)
	s.Worker.Close() // its connection looks like a worker that does not report, and which could serve any workflow
	start := func(role Role) string {
		file := configFile(t, s.DB.DSN(string(role.Name)), "worker: {retry_base: 10ms}", "reconciler: {stats_interval: 100ms}")
		p := inProcess(t, role, "--config", file)
		t.Cleanup(func() {
			p.signal(syscall.SIGTERM)
			p.exit(t)
		})
		return p.url(t) + "/metrics"
	}
	expect := func(url string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			until(t, url, http.StatusOK, "\nleasehold_"+line+"\n")
		}
	}
	linked := append(factories(), named("pay", "paid", functool.Options{}))
	worker := start(Worker([]workflow.Workflow{endAs, compensation.New()}, linked, nil))
	start(Dispatcher(linked))
	first := start(Reconciler(linked))
	expect(first, `runs_failed_total{workflow="order"} 0`)
	expect(worker, `runs_succeeded_total{workflow="order"} 0`)

	order := func(end string) store.NewTask {
		return store.NewTask{Workflow: "order", Input: fmt.Appendf(nil, "%q", end), MaxAttempts: 2}
	}
	notification := func(end string) store.NewTask {
		task := order(end)
		task.Tenant = vocab.NotificationTenant
		return task
	}
	waiting, overdue := order("succeed"), order("succeed")
	waiting.Queue, overdue.Queue, overdue.Deadline = "unserved", "unserved", time.Now().Add(time.Second)
	runs := createTasks(t, s, waiting, store.NewTask{Workflow: "typo-1"}, store.NewTask{Workflow: "typo-2"}, overdue,
		order("succeed"), order("succeed"), order("fail"), order("error"), order("undo"), notification("succeed"), notification("fail"))
	awaitSurvey(t, first, func(page string) bool {
		return strings.Contains(page, `leasehold_workflow_runs_stuck{cause="no_worker",workflow="other"} 2`+"\n")
	})
	for _, run := range runs[:3] {
		if err := s.Operator.CancelRun(t.Context(), run, store.Actor{Name: "test", Reason: "a test"}); err != nil {
			t.Fatal(err)
		}
	}
	s.Until("all runs have ended, and are summed", func() bool {
		return s.Text(`SELECT (NOT EXISTS (SELECT FROM leasehold.worker_leases) AND NOT EXISTS (SELECT FROM leasehold.recent_outcomes))::text`) == "true"
	})

	expect(worker, `runs_succeeded_total{workflow="order"} 2`, `run_duration_seconds_count{workflow="order"} 2`,
		`runs_succeeded_total{workflow="compensation"} 1`, `attempts_failed_total{workflow="order"} 2`)
	for _, reconciler := range []string{first, start(Reconciler(linked))} {
		expect(reconciler, `runs_failed_total{workflow="order"} 4`, `runs_undone_total{workflow="order"} 1`,
			`runs_cancelled_total{workflow="order"} 1`, `runs_cancelled_total{workflow="other"} 2`)
		awaitSurvey(t, reconciler, func(page string) bool {
			// runs_ready names any workflow while it has a ready run. A loop of its own reads it, which may lag behind the survey.
			for line := range strings.Lines(page) {
				if strings.Contains(line, "typo") && !strings.HasPrefix(line, "leasehold_runs_ready{") {
					t.Fatalf("a submitter's name has become a label: %s", line)
				}
			}
			return !strings.Contains(page, "leasehold_workflow_runs_stuck{") && !strings.Contains(page, "leasehold_runs_ready{")
		})
	}
}

func TestOutcomesAreReadBehindAClosedGateAndNeverFall(t *testing.T) {
	t.Parallel()
	s, registry := ledgertest.New(t), prometheus.NewRegistry()
	m := telemetry.NewOutcomes(registry)
	s.Exec(`UPDATE leasehold.outcome_totals SET failed = 50; INSERT INTO leasehold.recent_outcomes (workflow, outcome, runs) SELECT 'x', 'failed', 1 FROM generate_series(1, 10002)`)
	setGate := func(state string) {
		if err := s.Operator.SetGate(t.Context(), state, store.Actor{Name: "test", Reason: "a test"}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(wantMore, wantErr bool, failed int) {
		t.Helper()
		if more, err := measureOutcomes(t.Context(), s.Reconciler, m); more != wantMore || (err != nil) != wantErr {
			t.Errorf("more: %t, error: %v", more, err)
		}
		page, err := testutil.CollectAndFormat(registry, expfmt.TypeTextPlain, "leasehold_runs_failed_total")
		if want := fmt.Sprintf("{workflow=\"other\"} %d\n", failed); err != nil || !strings.Contains(string(page), want) {
			t.Errorf("%v, want %s%s", err, want, page)
		}
	}
	setGate("closed")
	expect(false, true, 50)
	setGate("open")
	expect(true, false, 10050)
	expect(false, false, 10052)
	s.Exec(`UPDATE leasehold.outcome_totals SET failed = 40`) // as a restore would
	expect(false, false, 10052)
	s.Exec(`UPDATE leasehold.outcome_totals SET failed = 41`)
	expect(false, false, 10053)
}
