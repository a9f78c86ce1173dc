package console_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// addRuns inserts n finished runs of a workflow. Run i was created i seconds before age, and took i seconds.
func (s *scene) addRuns(workflow, status, age, n string) {
	s.t.Helper()
	s.rewrite(`INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, checkpoint, created_at, updated_at, finished_at,
	    tenant_id, workflow, queue, priority, input, attempts, max_attempts, journal_format, result, failure)
	  SELECT gen_random_uuid(), gen_random_uuid(), status, 1, '{}', at, at, at + i * interval '1 s', 'default', '` + workflow + `', 'default', 0,
	    '{}', 0, 10, 1, CASE status WHEN 'succeeded' THEN '{}'::jsonb END, CASE status WHEN 'failed' THEN '{}'::jsonb END
	  FROM generate_series(1, ` + n + `) i, LATERAL (SELECT '` + status + `', now() - interval '` + age + `' - i * interval '1 s') r(status, at)`)
}

func TestOverviewSummarisesWorkflowsInItsWindow(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.expect("vera", "/overview", "No live or recent runs")
	s.Plan("mail", mail, `{}`)
	s.addRuns("order", "succeeded", "5 min", "21")
	s.addRuns("order", "failed", "2 h", "3")
	s.addRuns("order", "cancelled", "5 min", "2")
	s.addRuns("report", "failed", "2 days", "1")
	s.expect("vera", "/overview", "order 0 0 21 3 2 12.5 % 11.00 s 20.00 s", "test 0 1 0 0 0", "in the last 24 hours.", "!report")
	s.expect("vera", "/overview?since=1h", "order 0 0 21 0 2 0 %", "in the last 1 hour.")
	s.expect("vera", "/overview?since=168h", "report 0 0 0 1 0 100 %")
	s.expect("vera", "/overview?since=soon", "Since must be a duration")

	// The limit shortens the window for all statuses, so the older failures leave the rate.
	s.addRuns("import", "succeeded", "10 min", "5000")
	s.expect("vera", "/overview", "import 0 0 4,977 0 0", "order 0 0 21 0 2 0 %", "in the last 1 h", "limit of 5,000")
}

func TestTabsCountTheFilteredList(t *testing.T) {
	t.Parallel()
	s := setup(t)
	unknown := s.Doubt("mail", mail, `{}`)
	s.Plan("wire", wire, `{"iban":"DE1"}`)
	s.Plan("charge", charge, `{"n":1}`, `{"n":2}`)
	s.Succeed("charge")
	s.Plan("charge", charge, `{"n":3}`)
	s.expect("vera", "/operations", "all 5 in progress or unknown 1 prepared 2 dispatching 0 succeeded 2 failed 0 cancelled 0")
	s.expect("vera", "/operations?tool=charge&status=prepared", "all 3 in progress or unknown 0 prepared 1 dispatching 0 succeeded 2")
	s.expect("vera", "/operations?run="+runOf(t, unknown), "all 1 in progress or unknown 1 prepared 0")
	s.expect("vera", "/inbox?show=approval", "all 2 question 0 decision 1 approval 1 undo failed 0 contradiction 0 mine 0 unassigned 2")

	s.addRuns("order", "failed", "2 h", "3")
	s.expect("vera", "/runs?status=cancelled", "all 7 live 4", "pending 0 running 4 succeeded 0 failed 3 cancelled 0")
	s.expect("vera", "/runs?workflow=order", "all 3 live 0", "failed 3")
	s.expect("vera", "/runs?since=1h", "all 4 live 4", "failed 0")
	s.expect("vera", "/runs?label=team=none", "all 0 live 0")
	s.addRuns("import", "succeeded", "2 h", "301")
	s.expect("vera", "/runs?status=cancelled", "all 307+ live 4", "succeeded 300+ failed 3")
	s.expect("vera", "/runs?workflow=order", "all 3+", "succeeded failed 3")
}

func TestCountsAreLimitedToTenants(t *testing.T) {
	t.Parallel()
	s := setup(t)
	run, _ := protocol.ParseRunID(runOf(t, s.Plan("mail", mail, `{}`)[0]))
	for want, lists := range [][][]string{{{}, {"other"}}, {nil, {"other", "default"}}} {
		for _, tenants := range lists {
			expect := func(counts []dbquery.StatusCount, err error) {
				t.Helper()
				if err != nil || len(counts) > 1 || (len(counts) == 1 && counts[0].Count == 1) != (want == 1) {
					t.Errorf("tenants %#v: %+v, %v", tenants, counts, err)
				}
			}
			expect(dbquery.CountRuns(t.Context(), s.Operator.Pool(), dbquery.RunFilter{}, tenants))
			expect(dbquery.CountOperations(t.Context(), s.Operator.Pool(), "", protocol.RunID{}, tenants))
			expect(dbquery.CountOperations(t.Context(), s.Operator.Pool(), "", run, tenants))
			if sum, err := dbquery.Workflows(t.Context(), s.Operator.Pool(), time.Hour, tenants); err != nil || len(sum.Workflows) != want {
				t.Errorf("tenants %#v: %+v, %v", tenants, sum, err)
			}
		}
	}
}
