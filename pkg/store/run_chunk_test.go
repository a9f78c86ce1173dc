//go:build ci

package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// chunk reports whether a chunk was accepted.
func (h *held) chunk(step protocol.StepID, start int, text string) bool {
	h.b.t.Helper()
	accepted, err := h.b.worker.WriteChunks(h.b.ctx, []store.Chunk{{Lease: h.lease, Revision: h.revision, StepID: step, Start: start, Text: text}}, nil)
	h.b.noError(err)
	return len(accepted) == 1
}

const chunksSQL = `SELECT coalesce(string_agg(encode(data, 'escape'), '|' ORDER BY start), '') FROM leasehold.run_chunks`

func TestChunksNeitherLockNorChangeTheRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	tx, err := b.probe.Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SELECT FROM leasehold.worker_leases, leasehold.agent_runs FOR UPDATE`)
	b.noError(err)
	if !h.chunk("a", 0, "x\x00") || !h.chunk("a", 2, "y") || !h.chunk("a", 2, "y") || b.text(chunksSQL) != `x\000|y` {
		t.Errorf("the chunks are %q", b.text(chunksSQL))
	}
	b.noError(tx.Rollback(b.ctx))
	if !h.chunk("b", 0, "z") || b.text(chunksSQL) != "z" {
		t.Errorf("after a step with the same revision, the chunks are %q", b.text(chunksSQL))
	}
	late := *h
	h.must(store.WriteStep, func(w *store.Write) { w.StepID, w.Payload = "b", []byte(`{"do":1}`) })
	if late.chunk("b", 1, "late") {
		t.Error("a chunk was accepted after its step's result")
	}
}

func TestOutdatedChunksAreHiddenAndSwept(t *testing.T) {
	t.Parallel()
	b := setup(t)
	by := store.Actor{Name: "ann", Reason: "a test"}
	if !b.running().chunk("s", 0, "kept") {
		t.Fatal("the chunk was refused")
	}
	for name, end := range map[string]func(*held){
		"stored reply": func(h *held) {
			h.must(store.WriteStep, func(w *store.Write) { w.StepID, w.Payload = "s", []byte(`{"do":1}`) })
		},
		"cancel":   func(h *held) { b.noError(b.operator.CancelRun(b.ctx, h.lease.RunID, by)) },
		"takeover": func(h *held) { h.release(); b.acquire(h.lease.RunID, ttl) },
		"expiry": func(h *held) {
			b.asSuperuser(`UPDATE leasehold.worker_leases SET expires_at = now() - interval '1s' WHERE run_id = $1`, h.lease.RunID.String())
		},
	} {
		h := b.running()
		task := protocol.TaskID(b.text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, h.lease.RunID.String()))
		shown := func() bool {
			records, err := dbquery.StreamRecords[store.JournalEntry](b.ctx, b.operator.Pool(), task, h.lease.RunID, 0, 0, "", 0)
			b.noError(err)
			return records[len(records)-1].Kind == "chunk"
		}
		if !h.chunk("s", 0, "a") || !h.chunk("s", 1, "b") || !shown() {
			t.Fatalf("%s: no chunk is shown", name)
		}
		end(h)
		if due, err := b.reconciler.LookForWork(b.ctx, nil); err != nil || !due.Leases || shown() {
			t.Errorf("%s: shown %v, a sweep is due %v, %v", name, shown(), due.Leases, err)
		}
		b.requeue()
		if b.text(chunksSQL) != "kept" {
			t.Errorf("%s: the sweep left %q", name, b.text(chunksSQL))
		}
	}
}

func TestArchiveAndPurgeDeleteChunks(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for name, remove := range map[string]func(protocol.TaskID){
		"purge":   func(task protocol.TaskID) { b.erase(task) },
		"archive": func(protocol.TaskID) { b.age("2 days"); b.archive(afterAnHour) },
	} {
		h := b.running()
		h.chunk("s", 0, "a")
		b.noError(b.operator.CancelRun(b.ctx, h.lease.RunID, store.Actor{Name: "ann", Reason: "a test"}))
		before := b.text(chunksSQL)
		remove(protocol.TaskID(b.text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, h.lease.RunID.String())))
		if after := b.text(chunksSQL); before != "a" || after != "" {
			t.Errorf("%s: the chunks were %q and are %q", name, before, after)
		}
	}
}

func TestTaskWithHiddenFieldsStoresNoChunk(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.plan("look", "crm", `{"class":"none","max_request_ms":1,"hidden":{"result":["/card"]}}`)
	if h.chunk("s", 0, "4111") || b.text(chunksSQL) != "" {
		t.Errorf("the chunks are %q", b.text(chunksSQL))
	}
}

func TestStreamReadsOnlyNewEntriesAndChunks(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	h := b.running()
	for i := range 100 {
		h.must(store.WriteCheckpoint, func(w *store.Write) { w.Payload = fmt.Append(nil, i) })
	}
	for start := range 100 {
		h.chunk("s", start, "x")
	}
	run := h.lease.RunID.String()
	task := b.text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, run)
	tx, err := b.db.Conn(t, "operator").Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SET LOCAL enable_seqscan = off; SET LOCAL jit = off`)
	b.noError(err)
	result, err := tx.Exec(b.ctx, dbquery.StreamRecordsSQL, task, run, int64(h.revision-1), int64(h.lease.Epoch), "s", 99)
	b.noError(err)
	var read int
	b.noError(tx.QueryRow(b.ctx, `SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_user_tables`).Scan(&read))
	if result.RowsAffected() != 3 || read == 0 || read > 20 {
		t.Errorf("%d records from %d rows", result.RowsAffected(), read)
	}
}

const firstChunksSQL = `SELECT leasehold.write_chunks(array_agg(run_id), array_agg(owner), array_agg(epoch), array_agg(revision),
    array_agg('s'::text), array_agg(0), array_agg(task_id::bytea), '{}') FROM leasehold.worker_leases JOIN leasehold.agent_runs USING (run_id)`

func TestBatchOfChunksReadsEachFamilyOnce(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 10, 12, func(children int) int {
		b := setup(t)
		b.running().plan("look", "crm", `{"class":"none","max_request_ms":1,"hidden":{"result":["/card"]}}`)

		b.queue(1000) // gives the indexes the same depth at both sizes
		parent := b.running()
		for i := range children {
			b.child(parent, protocol.StepID(fmt.Sprint("c", i)))
		}
		return b.buffers(firstChunksSQL + ` WHERE owner IS NOT NULL`)
	})
}

func TestFirstChunkReadsNoFamilyWithoutHiddenFields(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 5, 2, func(children int) int {
		b := setup(t)
		parent := b.running()
		for i := range children {
			b.child(parent, protocol.StepID(fmt.Sprint("c", i)))
		}
		return b.buffers(firstChunksSQL + ` WHERE run_id = '` + parent.lease.RunID.String() + `'`)
	})
}

func TestBatchOfChunksLeavesOutOnlyTheHiddenFamily(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.running()
	parent := b.running()
	b.child(parent, "a")
	_, sibling := b.child(parent, "b")
	sibling.plan("look", "crm", `{"class":"none","max_request_ms":1,"hidden":{"result":["/card"]}}`)
	b.asSuperuser(firstChunksSQL)
	if got := b.text(chunksSQL); got != "task-1" {
		t.Errorf("the chunks are %q", got)
	}
}
