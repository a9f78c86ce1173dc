//go:build ci

package store_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestBrowseRunsPagesWithoutGapsOrDuplicates(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var want []string
	for i := range 23 {
		run := b.task(func(n *store.NewTask) { n.Workflow = fmt.Sprintf("wf-%d", i%2) })
		want = append(want, run.String())
		if i%5 == 0 {
			b.cancel(run)
		}
	}
	// All runs get the same creation time, so the id breaks the tie.
	b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.agent_runs SET created_at = date_trunc('minute', now()); COMMIT`)
	slices.Sort(want)
	slices.Reverse(want)
	var got []string
	q := store.RunQuery{Limit: 4}
	for range 10 {
		page, err := b.operator.BrowseRuns(b.ctx, q)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Runs {
			got = append(got, r.RunID.String())
		}
		q.After = page.Next
		if page.Next.IsZero() {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("paged\n%v\nwant\n%v", got, want)
	}
	for name, c := range map[string]struct {
		q    store.RunQuery
		want int
	}{
		"of a workflow": {store.RunQuery{Workflow: "wf-1"}, 11},
		"live":          {store.RunQuery{Status: "live"}, 18},
		"cancelled":     {store.RunQuery{Status: "cancelled"}, 5},
		"of no tenant":  {store.RunQuery{Tenant: "other"}, 0},
		"of a queue":    {store.RunQuery{Queue: "default"}, 23},
		"recent":        {store.RunQuery{Since: time.Hour}, 23},
		"just now":      {store.RunQuery{Since: time.Millisecond}, 0},
		"no status":     {store.RunQuery{Status: "x"}, 0},
	} {
		if page, err := b.operator.BrowseRuns(b.ctx, c.q); err != nil || len(page.Runs) != c.want {
			t.Errorf("%s: %d runs, %v; want %d", name, len(page.Runs), err, c.want)
		}
	}
}

func TestBrowseOperationsPagesByWholeRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	want := map[string]bool{}
	for i := range 5 {
		h := b.running()
		for j := range 3 {
			want[string(h.plan(fmt.Sprintf("s-%d", j), fmt.Sprintf("tool-%d", i%2), keyed).ID)] = true
		}
	}
	for name, status := range map[string]protocol.OperationStatus{"all": "", "prepared": protocol.OperationPrepared} {
		got := map[string]bool{}
		q := store.OperationQuery{Status: status, Limit: 4}
		for range 10 {
			page, err := b.operator.BrowseOperations(b.ctx, q)
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range page.Operations {
				if got[string(o.OperationID)] {
					t.Errorf("%s: %s twice", name, o.OperationID)
				}
				got[string(o.OperationID)] = true
			}
			q.After = page.Next
			if page.Next.IsZero() {
				break
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s: %d operations, want %d", name, len(got), len(want))
		}
	}
	page, err := b.operator.BrowseOperations(b.ctx, store.OperationQuery{Tool: "tool-1"})
	if err != nil || len(page.Operations) != 6 {
		t.Errorf("of a tool: %d, %v", len(page.Operations), err)
	}
}

func TestInboxListsOperationsWithTheirReason(t *testing.T) {
	t.Parallel()
	b := setup(t)
	waiting := b.running().plan("pay", "pay", approved)
	doubt, _, _ := b.forPerson(promiseless, true)
	b.running().plan("free", "free", keyed)
	inbox := func(asleep bool) map[protocol.OperationID]store.Waiting {
		list, err := b.operator.BrowseInbox(b.ctx, asleep)
		if err != nil {
			t.Fatal(err)
		}
		got := map[protocol.OperationID]store.Waiting{}
		for _, i := range list {
			got[i.OperationID] = i.Waiting
		}
		return got
	}
	got := inbox(false)
	if len(got) != 2 || got[waiting.ID] != store.WaitingApproval || got[doubt.Claim.OperationID] != store.WaitingDecision {
		t.Fatalf("inbox: %v", got)
	}
	if _, err := b.operator.SnoozeOperation(b.ctx, store.Snooze{OperationID: waiting.ID, For: time.Hour, Actor: ada}); err != nil {
		t.Fatal(err)
	}
	if got := inbox(false); len(got) != 1 {
		t.Errorf("with one put off: %v", got)
	}
	if got := inbox(true); len(got) != 2 {
		t.Errorf("with those that are put off: %v", got)
	}
}

func TestOverviewCountsRunsLeasesAndOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.task(nil)
	b.running().plan("a", "pay", keyed)
	b.forPerson(promiseless, true)
	o, err := b.operator.BrowseOverview(b.ctx)
	if err != nil {
		t.Fatal(err)
	}
	if o.Queued != 1 || o.Leases != 2 || o.Prepared != 1 || o.Unknown != 1 || o.NeedsPerson != 1 || o.ByTool["pay"].Prepared != 1 ||
		o.NextExpiry <= 0 || o.At.IsZero() {
		t.Errorf("overview: %+v", o)
	}
	minutes, err := dbquery.Throughput(b.ctx, b.operator.Pool())
	if err != nil || len(minutes) != 60 {
		t.Fatalf("throughput: %d minutes, %v", len(minutes), err)
	}
	var live int64
	for _, m := range minutes {
		live += m.Live
	}
	if live != 3 {
		t.Errorf("%d live runs in the last hour", live)
	}
	loads, err := b.operator.WorkerLoads(b.ctx)
	if err != nil || len(loads) != 1 || loads[0].Worker != "test" || loads[0].Leases != 2 {
		t.Errorf("workers: %+v, %v", loads, err)
	}
	activity, err := dbquery.ReadToolActivity(b.ctx, b.operator.Pool())
	if err != nil || len(activity) != 2 {
		t.Errorf("tools: %+v, %v", activity, err)
	}
	sessions, err := b.operator.FleetSessions(b.ctx)
	if err != nil || !slices.ContainsFunc(sessions, func(s store.Session) bool {
		return s.Role == "worker" && s.Program == "test worker" && s.Connections >= 1 && !s.Since.IsZero()
	}) {
		t.Errorf("sessions: %+v, %v", sessions, err)
	}
}

func TestSearchMatchesEveryKindOfIdentifier(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("a", "pay", keyed)
	b.complete(result(b.claim("pay", 1, ttl)[0], protocol.OperationSucceeded))
	run := h.lease.RunID.String()
	for _, c := range []struct{ text, kind, id string }{
		{run, "run", run},
		{strings.ReplaceAll(run, "-", ""), "run", run},
		{h.lease.Owner.String(), "run", run},
		{string(op.ID), "operation", string(op.ID)},
		{"r-1", "operation", string(op.ID)},
		{" task- ", "task", "task-1"},
	} {
		hits, err := dbquery.Search(b.ctx, b.operator.Pool(), c.text)
		if err != nil || !slices.ContainsFunc(hits, func(f dbquery.Hit) bool { return f.Kind == c.kind && f.ID == c.id }) {
			t.Errorf("%q: %+v, %v", c.text, hits, err)
		}
	}
	if hits, err := dbquery.Search(b.ctx, b.operator.Pool(), "no such thing"); err != nil || len(hits) != 0 {
		t.Errorf("%+v, %v", hits, err)
	}
}

func TestHoldToolStopsClaimsUntilReleased(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.running().plan("a", "pay", keyed)
	if _, err := b.operator.HoldTool(b.ctx, store.ToolHold{Tool: "pay", For: time.Hour, Actor: store.Actor{Name: "ada"}}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("without a reason: %v", err)
	}
	if _, err := b.operator.HoldTool(b.ctx, store.ToolHold{Tool: "pay", For: 31 * 24 * time.Hour, Actor: ada}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("for 31 days: %v", err)
	}
	until, err := b.operator.HoldTool(b.ctx, store.ToolHold{Tool: "pay", For: time.Hour, Actor: ada})
	if err != nil || until.IsZero() {
		t.Fatalf("held until %s: %v", until, err)
	}
	if got := b.claim("pay", 1, ttl); len(got) != 0 {
		t.Errorf("claimed %v of a paused tool", got)
	}
	// A dispatcher's shorter pause does not replace the operator's.
	if err := b.dispatcher.PauseTool(b.ctx, "pay", time.Second, "refused"); err != nil {
		t.Fatal(err)
	}
	if list, err := b.operator.ToolPauses(b.ctx); err != nil || len(list) != 1 || list[0].Reason != "ada: looked at the provider" {
		t.Errorf("pauses: %+v, %v", list, err)
	}
	if err := b.operator.ReleaseTool(b.ctx, "pay", ada); err != nil {
		t.Fatal(err)
	}
	if err := b.operator.ReleaseTool(b.ctx, "pay", ada); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("released twice: %v", err)
	}
	if got := b.claim("pay", 1, ttl); len(got) != 1 {
		t.Errorf("claimed %v of a tool that goes on", got)
	}
	page, err := b.operator.BrowseAudit(b.ctx, store.AuditQuery{Actor: "ada"})
	if err != nil || len(page.Entries) != 2 || page.Entries[0].Action != "resume_tool" || page.Entries[1].Action != "pause_tool" {
		t.Errorf("audit log: %+v, %v", page, err)
	}
	if page, err = b.operator.BrowseAudit(b.ctx, store.AuditQuery{Limit: 1}); err != nil || len(page.Entries) != 1 || page.Next == 0 {
		t.Errorf("first page: %+v, %v", page, err)
	}
}

// seen records the statements that a store sends.
type seen struct {
	mu   sync.Mutex // guards list
	list []pgx.TraceQueryStartData
}

func (s *seen) TraceQueryStart(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryStartData) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, d)
	return ctx
}

func (s *seen) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// With 5,000 final operations and no planner statistics, the queries must still read only the rows
// that they display.
func TestBrowseQueriesAvoidSequentialScans(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.crowd(5000)
	waiting := b.running().plan("pay", "pay", approved)
	var s seen
	auditor := b.open("auditor", func(c *store.Config) { c.Tracer = &s })
	for name, f := range map[string]func() error{
		"inbox": func() error { _, err := auditor.BrowseInbox(b.ctx, false); return err },
		"requests": func() error {
			got, err := auditor.BrowseRequests(b.ctx, []protocol.OperationID{waiting.ID})
			if len(got) != 1 || len(got[waiting.ID].Request) == 0 {
				t.Errorf("requests: %+v", got)
			}
			return err
		},
		"overview": func() error { _, err := auditor.BrowseOverview(b.ctx); return err },
		"unknown": func() error {
			_, err := auditor.BrowseOperations(b.ctx, store.OperationQuery{Status: protocol.OperationUnknown})
			return err
		},
		"throughput": func() error { _, err := dbquery.Throughput(b.ctx, auditor.Pool()); return err },
	} {
		s.list = nil
		if err := f(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, table := range []string{"tool_operations", "operation_journal"} {
			rows, _ := b.reads("auditor", table, func(tx pgx.Tx) {
				for _, q := range s.list {
					if _, err := tx.Exec(b.ctx, q.SQL, q.Args...); err != nil {
						t.Fatalf("%s: %v", name, err)
					}
				}
			})
			if rows > 100 {
				t.Errorf("%s reads %d rows of %s by walking it", name, rows, table)
			}
		}
	}
	if list, err := auditor.BrowseInbox(b.ctx, false); err != nil || len(list) != 1 || list[0].OperationID != waiting.ID {
		t.Errorf("inbox: %+v, %v", list, err)
	}
}
