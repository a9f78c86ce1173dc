//go:build ci

package store_test

import (
	"context"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func selectIDs(t *testing.T, s *ledgertest.Scene, sql string) (ids []string) {
	t.Helper()
	if err := s.Probe().QueryRow(t.Context(), `SELECT ARRAY(`+sql+`)::text[]`).Scan(&ids); err != nil || len(ids) == 0 {
		t.Fatalf("%s: %d rows, %v", sql, len(ids), err)
	}
	return ids
}

func TestBrowseOperationsContinuesAfterTheScanLimit(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	s.AddHistory(1, 2600)
	// These runs end the first two scans of 1,000 live runs, or are next to them.
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.tool_operations SET tool_name = 'rare' WHERE run_id IN (SELECT run_id FROM leasehold.agent_runs
	    WHERE task_id IN ('h-1248', 'h-1249', 'h-1251', 'h-2497', 'h-2498', 'h-2499', 'h-2599')); COMMIT`)
	var (
		got     []string
		partial []bool
	)
	for q := (store.OperationQuery{Tool: "rare"}); len(partial) < 10; {
		page, err := s.Operator.BrowseOperations(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range page.Operations {
			got = append(got, string(o.OperationID))
		}
		partial, q.After = append(partial, page.Partial), page.Next
		if page.Next.IsZero() {
			break
		}
	}
	want := selectIDs(t, s, `SELECT operation_id FROM leasehold.tool_operations WHERE tool_name = 'rare' ORDER BY created_at DESC`)
	if !slices.Equal(got, want) || !slices.Equal(partial, []bool{true, true, false}) {
		t.Errorf("pages that ended at the limit: %v\ngot  %v\nwant %v", partial, got, want)
	}
}

// readPages reads a list to its end, 700 rows at a time.
func readPages[F, T any](t *testing.T, list func(context.Context, F, store.Page) ([]T, error), f F, position func(T) store.Cursor) (ids []string) {
	t.Helper()
	for p := (store.Page{Limit: 700}); len(ids) < 10_000; {
		rows, err := list(t.Context(), f, p)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			p.After = position(row)
			ids = append(ids, p.After.ID)
		}
		if len(rows) < p.Limit {
			break
		}
	}
	return ids
}

// The matches lie on both sides of the scan limit, and groups of 64 rows share their creation time.
func TestListsReturnEveryMatchBeyondTheScanLimit(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	s.AddHistory(1, 8300)
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.agent_tasks SET created_at = date_bin('64 s', created_at, 'epoch'), labels = labels || CASE
	    WHEN (labels ->> 'n')::int BETWEEN 4900 AND 5100 OR (labels ->> 'n')::int BETWEEN 6150 AND 6350 THEN '{"era":"old","rare":"y"}'::jsonb ELSE '{}' END;
	  UPDATE leasehold.agent_runs SET created_at = date_bin('64 s', created_at, 'epoch'),
	    workflow = CASE WHEN substr(task_id, 3)::int BETWEEN 6150 AND 6350 THEN 'old' ELSE workflow END;
	  UPDATE leasehold.tool_operations o SET created_at = r.created_at, tool_name = r.workflow FROM leasehold.agent_runs r WHERE r.run_id = o.run_id;
	  COMMIT`)
	s.Plan("old", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{}`)
	s.Exec(`ANALYZE`)
	check := func(got []string, sql string) {
		t.Helper()
		if want := selectIDs(t, s, sql+` ORDER BY x.created_at DESC, 1 DESC`); !slices.Equal(got, want) {
			t.Errorf("%d rows, want %d in the order of %s", len(got), len(want), sql)
		}
	}
	task := func(v store.TaskView) store.Cursor { return store.Cursor{At: v.CreatedAt, ID: string(v.TaskID)} }
	run := func(v store.RunView) store.Cursor { return store.Cursor{At: v.CreatedAt, ID: v.RunID.String()} }
	operation := func(v store.OperationView) store.Cursor {
		return store.Cursor{At: v.CreatedAt, ID: string(v.OperationID)}
	}
	for filter, labels := range map[string]string{"era=old": `'{"era":"old"}'`, "rare=y": `'{"rare":"y"}'`} {
		check(readPages(t, s.Operator.FindTasks, store.TaskFilter{Labels: filter}, task),
			`SELECT task_id FROM leasehold.agent_tasks x WHERE labels @> `+labels)
		check(readPages(t, s.Operator.ListRuns, store.RunFilter{Labels: filter, Status: protocol.RunSucceeded}, run),
			`SELECT run_id FROM leasehold.agent_runs x JOIN leasehold.agent_tasks USING (task_id) WHERE status = 'succeeded' AND labels @> `+labels)
	}
	check(readPages(t, s.Operator.ListRuns, store.RunFilter{Workflow: "old"}, run),
		`SELECT run_id FROM leasehold.agent_runs x WHERE workflow = 'old'`)
	check(readPages(t, s.Operator.ListOperations, store.OperationFilter{Tool: "old"}, operation),
		`SELECT operation_id FROM leasehold.tool_operations x WHERE tool_name = 'old'`)
}

func TestOnlyEvidenceWithoutAnOperationIsAnOrphan(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	s.AddHistory(4, 5)
	// Late responses for a live operation, an archived one and two that were lost.
	for _, n := range []int{4, 5, 6, 7, 7} {
		id, err := protocol.NewOperationID("default", ledgertest.HistoryRun(n), "s", 1)
		if err == nil {
			err = s.Dispatcher.RecordEvidence(t.Context(), []store.OperationResult{{
				Claim: protocol.Claim{OperationID: id, Owner: protocol.NewOwner(), Revision: 1}, Call: protocol.NewCallID(),
				Digest: "x", Status: protocol.OperationSucceeded, Basis: "succeeded", Result: []byte(`{}`),
			}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if view, err := s.Operator.FailoverView(t.Context()); err != nil || view.Orphans != 2 {
		t.Errorf("%+v, %v", view, err)
	}
	found, err := s.Operator.Doctor(t.Context(), store.DoctorOptions{
		Groups: []store.DoctorGroup{store.DoctorLedger}, Window: store.DoctorWindow{From: ledgertest.HistoryRun(4)},
	})
	if err != nil || len(found) != 1 || found[0].Code != "evidence-of-nothing" || found[0].Total != 2 {
		t.Errorf("the doctor's first window: %+v, %v", found, err)
	}
}
