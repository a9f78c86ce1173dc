//go:build ci

package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestGetRunReadsOneRunUnderAGenericPlan(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	run := b.task(nil)
	b.queue(1000)
	b.asSuperuser(`ANALYZE`)
	b.asSuperuser(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET plan_cache_mode = force_generic_plan', current_database()); END $$`)
	var e explained
	if _, err := e.open(b).GetRun(b.ctx, run); err != nil {
		t.Fatal(err)
	}
	e.read(t, 1)
}

func TestReadUnreadReadsOnlyItsConversation(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.queue(300)
	chat := store.NewTask{TaskID: "chat", Workflow: "agent", Input: []byte(`{"model":"main","conversation":true}`)}
	message := store.Signal{TaskID: chat.TaskID, Name: "message", Data: []byte(`{"text":"Stop"}`), Start: &chat}
	if _, err := b.operator.SendSignal(b.ctx, message, store.Actor{Name: "ann"}); err != nil {
		t.Fatal(err)
	}
	b.asSuperuser(`INSERT INTO leasehold.run_events (run_id, task_id, name, data, created_at)
	  SELECT run_id, task_id, 'message', '{}', now() FROM leasehold.agent_runs`)
	b.asSuperuser(`ANALYZE`)
	var e explained
	if found, err := dbquery.ReadUnread(b.ctx, e.open(b).Pool(), []protocol.TaskID{chat.TaskID}); err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	e.read(t, 2)
}
