//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// receiveKeyed sends a task the signal "go" with the key "k", and lets its run receive it.
func (b *bundle) receiveKeyed(h *held, task protocol.TaskID, data string) {
	b.t.Helper()
	_, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: task, Name: "go", Key: "k", Data: fmt.Appendf(nil, "%q", data)}, store.Actor{Name: "app"})
	b.noError(err)
	h.record(store.WriteEvent, "wait", fmt.Sprintf(`{"received": {"event_id": %d}}`, b.events(h, "go")[0].ID))
}

func (b *bundle) liveRuns() []string {
	return b.column(`SELECT run_id::text FROM leasehold.agent_runs ORDER BY created_at`)
}

func TestLiveChainIsArchivedRunByRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.runningAs("t")
	op := first.effect("a", inherited)
	b.receiveKeyed(first, "t", "one")
	failed := b.continued(first, "t")
	failed.record(store.WriteStep, "s", `1`)
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET status = 'failed_final'`) // keeps the failure from undoing it
	resumed := b.failAndRetry(failed, "t", false)
	lastFailed := b.continued(resumed, "t")
	active := b.failAndRetry(lastFailed, "t", false)
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET status = 'succeeded'`)
	b.age("100 hours")
	before := b.history(true, true)

	if moved := b.archive(afterAnHour); moved.Tasks != 0 || moved.Runs != 3 {
		t.Fatalf("archived %+v", moved)
	}
	if live := b.liveRuns(); !slices.Equal(live, []string{lastFailed.lease.RunID.String(), active.lease.RunID.String()}) {
		t.Errorf("the live tables have %v, want the active line", live)
	}
	if !slices.Equal(b.history(true, true), before) {
		t.Error("rows have changed")
	}
	if v := b.view(first.lease.RunID); v.ArchivedAt == nil || v.ContinuedAs == nil || b.shown(op).ArchivedAt == nil || b.view(lastFailed.lease.RunID).ArchivedAt != nil {
		t.Errorf("shown as %+v", v)
	}
	b.wantKeyUsed("t", "one")

	// A failure still undoes the archived run's inherited effect.
	active.must(store.WriteFail, nil)
	b.wantUndoing(active, op)
	b.compensation(active).must(store.WriteComplete, nil)
	b.age("100 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 2 || moved.Runs != 3 {
		t.Fatalf("archived %+v", moved)
	}
	entries, err := b.operator.ArchiveEntries(b.ctx, store.ArchivedTask{}, 0, 10)
	b.noError(err)
	rows := 0
	for _, e := range entries {
		list, err := b.operator.ArchiveEntryRows(b.ctx, e)
		rows += len(list)
		if err != nil || !strings.HasPrefix(e.Digest, fmt.Sprint(len(list), ":")) {
			t.Errorf("%+v has %d rows: %v", e, len(list), err)
		}
	}
	if all := len(b.history(false, true)) + 1; len(entries) != 5 || rows != all { // history leaves out the signal
		t.Errorf("%d entries cover %d of %d rows", len(entries), rows, all)
	}
	b.plant(spot{run: failed.lease.RunID.String()}, `DELETE FROM leasehold.archived_run_journal WHERE run_id = @run AND revision = 2`)
	_, _, taskFaults, err := b.operator.CheckArchive(b.ctx, "", 10)
	b.noError(err)
	if n, _, faults, err := b.operator.CheckArchivedRuns(b.ctx, protocol.RunID{}, 10); err != nil || n != 3 || len(faults) != 1 || len(taskFaults) != 0 {
		t.Errorf("checked %d runs: %v, %v, %v", n, faults, taskFaults, err)
	}
}

func (b *bundle) wantKeyUsed(task protocol.TaskID, data string) {
	b.t.Helper()
	g := store.Signal{TaskID: task, Name: "go", Key: "k", Data: fmt.Appendf(nil, "%q", data)}
	if sent, err := b.operator.SendSignal(b.ctx, g, ann); err != nil || !sent.Duplicate || !b.signalIn(b.db.Pool(b.t, "submitter"), g).Duplicate {
		b.t.Errorf("the same signal again: %+v, %v", sent, err)
	}
	g.Data = []byte(`"other"`)
	if _, err := b.operator.SendSignal(b.ctx, g, ann); !errors.Is(err, protocol.ErrConflict) {
		b.t.Errorf("its key with other data: %v", err)
	}
}

func TestLongFinishedChainMovesInSmallTransactions(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"archive", "purge"} {
		t.Run(first, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			const runs = 130
			h := b.runningAs("t")
			for range runs - 1 {
				h = b.continued(h, "t")
			}
			h.must(store.WriteComplete, nil)
			b.age("100 hours")
			if first == "archive" {
				if moved := b.archive(afterAnHour); moved.Tasks != 1 || moved.Runs != runs {
					t.Errorf("archived %+v", moved)
				}
			}
			for _, dryRun := range []bool{true, false} {
				if done := b.purge(purgeAfterAnHour, func(p *store.Purge) { p.DryRun = dryRun }); done.Tasks != 1 || done.Runs != runs {
					t.Errorf("dry run %t: purged %+v", dryRun, done)
				}
			}
			// The task takes its last 100 segments along. A batch adds up to seven.
			const sizes = `FROM leasehold.audit_log WHERE action = $1`
			if b.text(`SELECT (max((detail ->> 'runs')::int) <= 108)::text `+sizes, first) != "true" {
				t.Errorf("the transactions were %v", b.column(`SELECT detail::text `+sizes, first))
			}
			b.requireHealthy()
		})
	}
}

func TestFindingASegmentDoesNotReadTheWholeChain(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	const runs = 60
	h := b.runningAs("t")
	for range runs - 1 {
		h = b.continued(h, "t")
	}
	b.continued(h, "t")
	// The planner prefers a sort only in a larger table.
	b.plant(h.spot(""), `INSERT INTO leasehold.agent_runs SELECT x.* FROM leasehold.agent_runs r, generate_series(1, 6000) i,
	  jsonb_populate_record(r, jsonb_build_object('run_id', md5(i::text)::uuid, 'task_id', 'other' || i)) x WHERE r.run_id = @run`)

	tx, err := b.probe.Begin(b.ctx)
	b.noError(err)
	defer tx.Rollback(b.ctx)
	read := func() (rows int) {
		b.noError(tx.QueryRow(b.ctx, `SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'agent_runs'`).Scan(&rows))
		return rows
	}
	before := read()
	// These are the settings of archive_runs.
	_, err = tx.Exec(b.ctx, `SET LOCAL plan_cache_mode = force_generic_plan; SET LOCAL enable_seqscan = off;
	  SELECT leasehold.chain_segment('`+h.lease.RunID.String()+`')`)
	b.noError(err)
	if n := read() - before; n == 0 || n > runs/2 {
		t.Errorf("read %d rows of a chain of %d runs", n, runs)
	}
}

func TestPurgeOfALiveChainKeepsWhatItsLaterRunsNeed(t *testing.T) {
	t.Parallel()
	for name, archived := range map[string]bool{"live tables": false, "archive": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("t")
			b.receiveKeyed(h, "t", "secret")
			_, done := b.child(h, "done")
			done.must(store.WriteComplete, nil)
			b.relay()
			moved, running := b.child(h, "running")
			h = b.continued(h, "t")
			h.effect("discharged", inherited)
			h.record(store.WriteEvent, "discharged/discharge", `{"discharge": "discharged"}`)
			kept := b.continued(h, "t")
			op := kept.effect("reserve", inherited)
			h = b.continued(kept, "t")
			b.age("100 hours")
			if archived {
				b.archive(afterAnHour)
			}
			if done := b.purge(purgeAfterAnHour, nil); done.Tasks != 1 || done.Runs != 3 {
				t.Fatalf("purged %+v", done)
			}
			place, err := b.operator.RunArchivePlace(b.ctx, kept.lease.RunID, purgeAfterAnHour)
			if err != nil || !strings.Contains(place.NotPurgedBecause, "inherited compensation") {
				t.Errorf("%+v, %v", place, err)
			}
			if left := b.tablesWith("secret"); len(left) > 0 {
				t.Errorf("data is left in %v", left)
			}
			b.wantKeyUsed("t", "secret")
			running.must(store.WriteComplete, nil)
			b.relay()
			b.wantEffects(h, moved)
			h.must(store.WriteFail, nil)
			b.wantUndoing(h, op)
			b.requireHealthy()

			b.compensation(h).must(store.WriteComplete, nil)
			b.age("100 hours")
			b.purge(purgeAfterAnHour, nil)
			if left := b.history(true, true); len(left) > 0 {
				t.Errorf("left after its end: %v", left)
			}
		})
	}
}

func TestParentIsToldOfEffectsInPurgedRunsOfItsChild(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	child.effect("charge", "")
	child = b.continued(child, task)
	b.age("100 hours")
	if done := b.purge(purgeAfterAnHour, nil); done.Runs != 1 {
		t.Fatalf("purged %+v", done)
	}
	child.must(store.WriteFail, nil)
	b.relay()
	if events := b.events(parent, string(task)); len(events) != 1 || len(events[0].Effects) != 1 {
		t.Errorf("the parent reads %+v", events)
	}
}

func TestChainStaysMaskedAfterItsHiddenFieldsArePurged(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, plain := b.runningAs("t"), b.runningAs("plain")
	_, child := b.child(h, "c")
	child.plan("lookup", b.tool(), `{"class":"none","hidden":{"request":["/card"]}}`)
	b.cancel(child.lease.RunID)
	b.relay()
	h, plain = b.continued(h, "t"), b.continued(plain, "plain")
	b.age("100 hours")
	if done := b.purge(purgeAfterAnHour, nil); done.Runs != 3 {
		t.Fatalf("purged %+v", done)
	}
	b.wantMaskedWhole(h, "t")
	plain.record(store.WriteComplete, "", `1`)
	if r, err := b.operator.TaskResult(b.ctx, "plain", 0); err != nil || string(r.Result) != "1" {
		t.Errorf("a chain without hidden fields: %s, %v", r.Result, err)
	}
}
