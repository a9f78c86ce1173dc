//go:build ci

package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// history returns the history rows as sorted text, from the live tables, the archive or both.
func (b *bundle) history(live, archived bool) []string {
	b.t.Helper()
	return b.column(`SELECT x.line FROM (
	  SELECT 'run ' || r::text, $1::boolean FROM leasehold.agent_runs r UNION ALL SELECT 'run ' || r::text, $2::boolean FROM leasehold.archived_runs r
	  UNION ALL SELECT 'step ' || j::text, $1::boolean FROM leasehold.run_journal j UNION ALL SELECT 'step ' || j::text, $2::boolean FROM leasehold.archived_run_journal j
	  UNION ALL SELECT 'term ' || l::text, $1::boolean FROM leasehold.lease_journal l UNION ALL SELECT 'term ' || l::text, $2::boolean FROM leasehold.archived_lease_journal l
	  UNION ALL SELECT 'operation ' || o::text, $1::boolean FROM leasehold.tool_operations o UNION ALL SELECT 'operation ' || o::text, $2::boolean FROM leasehold.archived_operations o
	  UNION ALL SELECT 'event ' || e::text, $1::boolean FROM leasehold.operation_journal e UNION ALL SELECT 'event ' || e::text, $2::boolean FROM leasehold.archived_operation_journal e
	  UNION ALL SELECT 'desk ' || d::text, $1::boolean FROM leasehold.operation_desk d UNION ALL SELECT 'desk ' || d::text, $2::boolean FROM leasehold.archived_operation_desk d
	) AS x(line, wanted) WHERE x.wanted ORDER BY 1`, live, archived)
}

func TestArchivingNeitherLosesNorDuplicatesRows(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.scene()
	undone := b.undone()
	b.settled()
	h := b.acquire(parse(t, b.compensationRun(undone.run)), ttl)
	h.must(store.WriteComplete, nil)
	b.age("100 hours")
	before, findings := b.history(true, true), b.found()

	moved := b.archive(afterAnHour)
	if moved.Tasks < 8 || moved.Runs < 8 || moved.Entries < 50 {
		t.Errorf("moved %+v", moved)
	}
	if after := b.history(true, true); !slices.Equal(after, before) {
		t.Errorf("%d rows before, %d after", len(before), len(after))
	}
	if n := len(b.history(false, true)); int64(n) != moved.Entries {
		t.Errorf("%d rows are in the archive, %d were said to be moved", n, moved.Entries)
	}
	if again := b.archive(afterAnHour); again.Tasks != 0 {
		t.Errorf("moved again: %+v", again)
	}
	for sql, want := range map[string]string{
		// A compensation is archived together with the task that it compensates.
		`SELECT count(*)::text FROM leasehold.archived_tasks a JOIN leasehold.agent_tasks t USING (task_id) WHERE t.compensates IS NOT NULL`: "1",
		`SELECT count(*)::text FROM leasehold.archived_runs WHERE status NOT IN ('succeeded','failed','cancelled')`:                          "0",
		`SELECT count(*)::text FROM leasehold.archived_operations WHERE status NOT IN ('succeeded','failed_final','cancelled')`:              "0",
		`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'archive' AND actor = 'test'`:                                         b.text(`SELECT count(DISTINCT archived_at)::text FROM leasehold.archived_tasks`),
	} {
		if got := b.text(sql); got != want {
			t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
	if now := b.found(); !slices.Equal(now, findings) {
		t.Errorf("the doctor finds %v, and found %v", now, findings)
	}

	check := func() []store.ArchiveFault {
		n, _, faults, err := b.operator.CheckArchive(b.ctx, "", 1000)
		if err != nil || n != moved.Tasks {
			t.Fatalf("checked %d: %v", n, err)
		}
		return faults
	}
	if faults := check(); len(faults) != 0 {
		t.Errorf("faults: %v", faults)
	}
	b.plant(spot{run: undone.run}, `DELETE FROM leasehold.archived_run_journal WHERE run_id = @run AND revision = 2`)
	if faults := check(); len(faults) != 1 || string(faults[0].TaskID) != undone.task {
		t.Errorf("a step is gone, and the faults are %v", faults)
	}
}

// compensationRun returns the run that compensates run.
func (b *bundle) compensationRun(run string) string {
	return b.text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE compensates = $1`, run)
}

func TestArchiveKeepsUnfinishedTasksAndGivesTheReason(t *testing.T) {
	t.Parallel()
	b := setup(t)
	over := func() spot { h := b.stepped(); s := h.spot(""); h.must(store.WriteComplete, nil); return s }
	sent := func(capabilities string) spot {
		h, c, s := b.claimed(capabilities, ttl)
		b.complete(result(c, protocol.OperationSucceeded))
		h.must(store.WriteComplete, nil)
		return s
	}
	cases := []struct {
		because string
		make    func() spot
		plant   string
	}{
		{"", over, ""},
		{"", func() spot { return sent(promiseless) }, ""},
		{"the task or its compensation has not finished", func() spot { return b.stepped().spot("") }, ""},
		{"the task or its compensation has not finished", func() spot { _, s := b.retried(); return s }, ""},
		{"the task or its compensation has not finished", b.undone, ""},
		{"its retention period has not passed", over, `UPDATE leasehold.agent_runs SET finished_at = clock_timestamp() WHERE run_id = @run`},
		{"its retention period has not passed", over, `UPDATE leasehold.agent_runs SET finished_at = NULL WHERE run_id = @run`},
		{"its compensation is incomplete", func() spot {
			s := b.undone()
			b.cancel(parse(t, b.compensationRun(s.run)))
			return s
		}, ""},
		{"a run of another task reads its journal", over, `UPDATE leasehold.agent_runs SET resumed_from = @run WHERE run_id = (SELECT min(run_id::text)::uuid FROM leasehold.agent_runs WHERE status = 'running')`},
		{"one of its runs is still leased, waiting or queued", over, `INSERT INTO leasehold.run_queue VALUES (@run, 'other', 'default', 0, clock_timestamp(), true)`},
		{"one of its runs is still leased, waiting or queued", over, `INSERT INTO leasehold.run_waits VALUES (@run, '{x}', 1)`},
		{"one of its operations is open or unknown", func() spot { h, _, s := b.claimed(promiseless, ttl); b.cancel(h.lease.RunID); return s }, ""},
		{"one of its operations is open or unknown", func() spot { h, _, s := b.expiredClaim(promiseless); b.cancel(h.lease.RunID); return s }, ""},
		{"one of its operations is open or unknown", func() spot { _, _, s := b.forPerson(promiseless, false); return s }, ""},
		{"a tool may still respond, or still retains an idempotency key", func() spot { return sent(keyed) }, ""},
		{"a tool may still respond, or still retains an idempotency key", func() spot { return sent(`{"class":"none","max_request_ms":36000000}`) }, ""},
		{"one of its operations has an unacknowledged contradiction", func() spot {
			c, s := b.decided()
			b.cancel(parse(t, s.run))
			b.complete(result(c, protocol.OperationSucceeded))
			return s
		}, ""},
	}
	spots := make([]spot, len(cases))
	for i, c := range cases {
		spots[i] = c.make()
	}
	b.age("3 hours")
	for i, c := range cases {
		if c.plant != "" {
			b.plant(spots[i], c.plant)
		}
	}
	for i, c := range cases {
		place, err := b.operator.ArchivePlace(b.ctx, protocol.TaskID(spots[i].task), afterAnHour)
		if err != nil || place.KeptBecause != c.because {
			t.Errorf("case %d: kept because %q, want %q: %v", i, place.KeptBecause, c.because, err)
		}
	}
	b.archive(store.Retention{{Workflow: "wf"}, {After: time.Hour}}) // the first matching rule wins, and it never archives
	for i, c := range cases {
		if b.text(`SELECT count(*)::text FROM leasehold.archived_tasks WHERE task_id = $1`, spots[i].task) != "0" {
			t.Errorf("case %d (%s): archived against the rules", i, c.because)
		}
	}
	b.archive(store.Retention{{Queue: "other"}, {Tenant: "default", Workflow: "wf", Queue: "default", After: time.Hour}})
	for i, c := range cases {
		place, err := b.operator.ArchivePlace(b.ctx, protocol.TaskID(spots[i].task), afterAnHour)
		if err != nil || (place.ArchivedAt != nil) != (c.because == "") {
			t.Errorf("case %d (%s): archived at %v: %v", i, c.because, place.ArchivedAt, err)
		}
	}
}

func TestArchivedTaskStaysReadableAndAcceptsLateEvidence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c, s := b.decided() // decided as failed_final
	run := parse(t, s.run)
	b.cancel(run)
	b.age("3 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 1 {
		t.Fatalf("moved %+v", moved)
	}
	by := store.Actor{Name: "ann", Reason: "refunded by hand"}

	// Creating the task again returns its old run and starts nothing.
	same := store.NewTask{TaskID: protocol.TaskID(s.task), Workflow: "wf", Input: json.RawMessage(`{"order":1}`)}
	other := same
	other.Input = json.RawMessage(`{"order":2}`)
	for _, nt := range []store.NewTask{same, other} {
		out, err := b.operator.CreateTasks(b.ctx, by, []store.NewTask{nt})
		if err != nil {
			t.Fatal(err)
		}
		if string(nt.Input) == `{"order":1}` {
			if !out[0].Existed || out[0].RunID != run {
				t.Errorf("created again: %+v", out[0])
			}
		} else if !errors.Is(out[0].Err, protocol.ErrTaskConflict) {
			t.Errorf("created as another: %+v", out[0])
		}
	}
	if _, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: same.TaskID, Actor: by}); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("retried: %v", err)
	}
	if err := b.operator.CancelRun(b.ctx, run, by); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("cancelled: %v", err)
	}

	// Reads still find the archived rows.
	view, err := b.operator.GetRun(b.ctx, run)
	if err != nil || view.ArchivedAt == nil || view.Status != protocol.RunCancelled || view.Epoch != 1 {
		t.Errorf("shown as %+v: %v", view, err)
	}
	op, err := b.operator.GetOperation(b.ctx, c.Claim.OperationID)
	if err != nil || op.ArchivedAt == nil || string(op.TaskID) != s.task || op.ResolvedBy != "operator" {
		t.Errorf("shown as %+v: %v", op, err)
	}
	task, err := b.operator.GetTask(b.ctx, same.TaskID)
	if err != nil || task.ArchivedAt == nil || task.Runs != 1 || task.Status != protocol.RunCancelled {
		t.Errorf("shown as %+v: %v", task, err)
	}
	journal, err := b.operator.RunJournal(b.ctx, run, 0, 10)
	terms, err2 := b.operator.LeaseTerms(b.ctx, run)
	if err != nil || err2 != nil || len(journal) != 4 || len(terms) != 1 {
		t.Errorf("journal %v, terms %v: %v %v", journal, terms, err, err2)
	}

	// A late response is stored as trusted evidence and raises a contradiction.
	late := result(c, protocol.OperationSucceeded)
	for range 2 {
		if o := b.complete(late); !errors.Is(o.Err, protocol.ErrClaimLost) {
			t.Errorf("a late response: %v", o.Err)
		}
	}
	message := b.callbackFor(c, protocol.OperationSucceeded)
	if a := b.receive(message); a.Outcome != store.CallbackContradiction {
		t.Errorf("a late callback: %+v", a)
	}
	if a := b.receive(message); a.Outcome != store.CallbackDuplicate {
		t.Errorf("and once more: %+v", a)
	}
	events, err := b.operator.OperationEvents(b.ctx, c.Claim.OperationID)
	if err != nil {
		t.Fatal(err)
	}
	raised := 0
	for _, e := range events {
		if e.Kind == "contradiction" && e.Trusted && e.From == "failed_final" {
			raised++
		}
	}
	if raised != 2 || events[0].Kind != "claim" {
		t.Errorf("%d are raised among %+v", raised, events)
	}
	if n := b.listed(store.OperationFilter{Contradicted: true}); n != 1 {
		t.Errorf("%d are listed", n)
	}
	if codes := b.found(); !slices.Equal(codes, []string{"contradiction"}) {
		t.Errorf("the doctor finds %v", codes)
	}
	if _, err := b.operator.AcknowledgeContradiction(b.ctx, c.Claim.OperationID, by); err != nil {
		t.Errorf("acknowledge: %v", err)
	}
	if codes := b.found(); len(codes) != 0 {
		t.Errorf("the doctor finds %v", codes)
	}
}

func TestDeletingHistoryRequiresAnArchiveCopyInTheSameTransaction(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, s := b.ended(protocol.OperationSucceeded)
	live, sent := b.prepared()
	for _, table := range []struct{ from, to, where, column string }{
		{"agent_runs", "archived_runs", "run_id = '" + s.run + "'", "priority = priority + 1"},
		{"run_journal", "archived_run_journal", "run_id = '" + s.run + "'", "step_id = 'other'"},
		{"lease_journal", "archived_lease_journal", "run_id = '" + s.run + "'", "worker = worker || 'x'"},
		{"tool_operations", "archived_operations", "operation_id = '" + s.op + "'", "attempts = attempts + 1"},
		{"operation_journal", "archived_operation_journal", "operation_id = '" + s.op + "'", "basis = 'other'"},
	} {
		move := func(before, copied string) error {
			tx, err := b.probe.Begin(b.ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = tx.Rollback(b.ctx) }()
			for _, sql := range []string{"SET LOCAL search_path = leasehold", before, copied, "DELETE FROM " + table.from + " WHERE " + table.where} {
				if sql == "" {
					continue
				}
				if _, err := tx.Exec(b.ctx, sql); err != nil {
					return err
				}
			}
			return nil
		}
		refused := func(what string, err error) {
			t.Helper()
			var pg *pgconn.PgError
			if !errors.As(err, &pg) || pg.Code != "LH004" {
				t.Errorf("%s: %s: %v", table.from, what, err)
			}
		}
		copied := "INSERT INTO " + table.to + " SELECT * FROM " + table.from + " WHERE " + table.where
		refused("deleted without a copy", move("", ""))
		altered := "ALTER TABLE " + table.to + " DISABLE TRIGGER USER; " + copied + "; UPDATE " + table.to + " SET " + table.column
		refused("deleted with another copy", move("", altered))
		if err := move("", copied); table.from == "agent_runs" {
			refused("deleted before what belongs to it", err)
		} else if err != nil {
			t.Errorf("%s: deleted with its copy: %v", table.from, err)
		}
		b.asSuperuser("SET search_path = leasehold; " + copied)
		refused("deleted with an older copy", move("", ""))
	}
	for table, where := range map[string]string{
		"agent_runs": "run_id = '" + live.lease.RunID.String() + "'", "tool_operations": "operation_id = '" + sent.op + "'",
	} {
		_, err := b.probe.Exec(b.ctx, "BEGIN; SET LOCAL search_path = leasehold; INSERT INTO "+
			map[string]string{"agent_runs": "archived_runs", "tool_operations": "archived_operations"}[table]+
			" SELECT * FROM "+table+" WHERE "+where+"; DELETE FROM "+table+" WHERE "+where+"; COMMIT")
		var pg *pgconn.PgError
		if !errors.As(err, &pg) || pg.Code != "LH004" {
			t.Errorf("an unfinished row was deleted from %s: %v", table, err)
		}
	}
}

func TestArchivingDoesNotBlockRenewals(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const finished, live, steps = 200, 30, 40
	for range finished {
		b.cancel(b.task(nil))
	}
	b.plant(spot{},
		`INSERT INTO leasehold.run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id)
		 SELECT r.run_id, n, 'step', 's' || n, to_jsonb(repeat('x', 200)), 'somebody', 1, gen_random_uuid()
		 FROM leasehold.agent_runs r, generate_series(2, `+fmt.Sprint(steps)+`) n`,
		`UPDATE leasehold.agent_runs SET revision = `+fmt.Sprint(steps))
	b.age("3 hours")
	leases := make([]protocol.Lease, live)
	for i := range leases {
		leases[i] = b.running().lease
	}

	done := make(chan store.Archived, 1)
	failed := make(chan error, 1)
	go func() {
		var moved store.Archived
		for from, over := (protocol.RunID{}), false; !over; over = from.IsZero() {
			step, next, err := b.reconciler.ArchiveTasks(b.ctx, from, 50, afterAnHour, "test")
			if err != nil {
				failed <- err
				return
			}
			moved.Add(step)
			from = next
		}
		done <- moved
	}()
	var longest time.Duration
	for renewals := 0; ; renewals++ {
		select {
		case err := <-failed:
			t.Fatal(err)
		case moved := <-done:
			if moved.Tasks != finished || moved.Entries < finished*steps || renewals < 10 {
				t.Errorf("moved %+v during %d renewals of %d leases", moved, renewals, live)
			}
			t.Logf("moved %+v during %d renewals of %d leases, the longest of %s", moved, renewals, live, longest)
			return
		default:
		}
		began := time.Now()
		out, err := b.worker.RenewLeases(b.ctx, leases, ttl)
		longest = max(longest, time.Since(began))
		if err != nil || len(out) != live {
			t.Fatalf("%d renewed: %v", len(out), err)
		}
		for _, o := range out {
			if o.Err != nil {
				t.Fatalf("renewal %d of %s: %v", renewals, o.Lease, o.Err)
			}
		}
	}
}
