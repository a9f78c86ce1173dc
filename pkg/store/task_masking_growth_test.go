//go:build ci

package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const chatIsMasked = `SELECT EXISTS (SELECT FROM leasehold.hidden_tasks('{chat}', '{}'))::text`

// continuedOften continues the task "chat" as new, and returns its last run.
func (b *bundle) continuedOften(h *held, times int) *held {
	b.t.Helper()
	for range times {
		h = b.continued(h, "chat")
	}
	return h
}

// reuse lets once_within stop a call of h. It returns the call of another task whose result h gets.
func (b *bundle) reuse(h *held) refund {
	b.t.Helper()
	holder := b.refunded("")
	h.refund(h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`), "").wantStopped(holder)
	return holder
}

func (b *bundle) markHiddenPurged(h *held) {
	b.t.Helper()
	_, err := b.probe.Exec(b.ctx, `SELECT leasehold.allow_deletes();
	  UPDATE leasehold.agent_tasks SET hidden_purged = true WHERE active_run_id = '`+h.lease.RunID.String()+`'`)
	b.noError(err)
}

// archiveEarlierRuns archives every run that has continued as new.
func (b *bundle) archiveEarlierRuns() {
	b.t.Helper()
	b.age("2 hours")
	b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.agent_tasks SET created_at = created_at - interval '2 hours'; COMMIT`)
	b.archive(afterAnHour)
	if b.text(`SELECT count(*)::text FROM leasehold.archived_runs`) == "0" {
		b.t.Fatal("no run is archived")
	}
}

// runningWithID is runningAs with a chosen run id, which is an SQL expression.
func (b *bundle) runningWithID(task protocol.TaskID, id string) *held {
	b.t.Helper()
	b.replaceRunID(b.task(func(n *store.NewTask) { n.TaskID = task }), id)
	return b.acquire(b.activeRun(task), ttl)
}

// replaceRunID changes the id of a run that has not started. id is an SQL expression.
func (b *bundle) replaceRunID(run protocol.RunID, id string) {
	b.t.Helper()
	b.asSuperuser(fmt.Sprintf(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.agent_runs SET run_id = '%[2]s' WHERE run_id = '%[1]s';
	  UPDATE leasehold.worker_leases SET run_id = '%[2]s' WHERE run_id = '%[1]s';
	  UPDATE leasehold.run_queue SET run_id = '%[2]s' WHERE run_id = '%[1]s';
	  UPDATE leasehold.agent_tasks SET active_run_id = '%[2]s' WHERE active_run_id = '%[1]s'; COMMIT`, run, b.text(`SELECT (`+id+`)::text`)))
}

func TestMaskingCostsTheSameInALongChat(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, c := range map[string]struct {
		first, last func(*bundle, *held)
		masked      string
	}{
		"plain":    {masked: "false"},
		"archived": {masked: "false", last: func(b *bundle, _ *held) { b.archiveEarlierRuns() }},
		"repeat":   {masked: "false", first: func(b *bundle, h *held) { b.reuse(h) }},
		"purged":   {masked: "true", last: (*bundle).markHiddenPurged},
		"same millisecond": {masked: "false", first: func(b *bundle, h *held) {
			b.runningWithID("other", `leasehold.lineage_of('`+h.lease.RunID.String()+`')`).plan("look", "crm", hidesCard)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantGrowth(t, 30, 2, func(runs int) int {
				b := setup(t)
				b.running().plan("look", "crm", hidesCard)
				h := b.runningAs("chat")
				if c.first != nil {
					c.first(b, h)
				}
				h = b.continuedOften(h, runs)
				if c.last != nil {
					c.last(b, h)
				}
				if got := b.text(chatIsMasked); got != c.masked {
					t.Errorf("masked: %s", got)
				}
				return b.buffers(chatIsMasked)
			})
		})
	}
}

func TestMaskingReachesEveryRunOfALongChat(t *testing.T) {
	t.Parallel()
	hide := func(b *bundle, h *held) {
		h.plan("look", "crm", hidesCard)
		b.finish(b.claim("crm", 1, ttl)[0], protocol.OperationSucceeded)
	}
	// Releases up to 0.3 gave a retry a random id.
	continueWithRandomID := func(b *bundle, h *held) *held {
		h.record(store.WriteComplete, store.ContinueAsNew, `{"continued_with": 1}`)
		b.replaceRunID(b.activeRun("chat"), `gen_random_uuid()`)
		return b.acquire(b.activeRun("chat"), ttl)
	}
	// Each case prepares the first run. It returns the run that hidden_tasks must reach, and the chat's current run.
	for name, prepare := range map[string]func(*bundle, *held) (source, current *held){
		"its own": func(b *bundle, h *held) (*held, *held) {
			hide(b, h)
			return h, h
		},
		"reused": func(b *bundle, h *held) (*held, *held) {
			holder := b.reuse(h)
			hide(b, holder.held)
			return holder.held, h
		},
		"reused by a grandchild": func(b *bundle, h *held) (*held, *held) {
			_, child := b.child(h, "child")
			_, grandchild := b.child(child, "grandchild")
			holder := b.reuse(grandchild)
			hide(b, holder.held)
			return holder.held, h
		},
		"purged in a child": func(b *bundle, h *held) (*held, *held) {
			_, child := b.child(h, "child")
			b.markHiddenPurged(child)
			return child, h
		},
		"in an older child with a random id": func(b *bundle, h *held) (*held, *held) {
			task := protocol.ChildTaskID(h.lease.RunID, "child")
			h.must(store.WriteEvent, startingChild(task))
			b.replaceRunID(b.activeRun(task), `gen_random_uuid()`)
			b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica; UPDATE leasehold.child_tasks SET in_lineage = NULL; COMMIT`)
			child := b.acquire(b.activeRun(task), ttl)
			hide(b, child)
			return child, h
		},
		"before a random id": func(b *bundle, h *held) (*held, *held) {
			hide(b, h)
			return h, continueWithRandomID(b, h)
		},
		"archived before a random id": func(b *bundle, h *held) (*held, *held) {
			hide(b, h)
			next := continueWithRandomID(b, h)
			b.archiveEarlierRuns()
			return h, next
		},
		"before a random id and a clock that was set back": func(b *bundle, h *held) (*held, *held) {
			hide(b, h)
			next := continueWithRandomID(b, h)
			b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica;
			  UPDATE leasehold.agent_runs SET created_at = created_at - interval '1 day' WHERE finished_at IS NULL; COMMIT`)
			return h, next
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			source, current := prepare(b, b.runningAs("chat"))
			b.continuedOften(current, 20)
			if b.text(chatIsMasked) != "true" {
				t.Error("the chat is not masked")
			}
			if b.text(`SELECT ($1::uuid IN (SELECT leasehold.value_sources('chat')))::text`, source.lease.RunID.String()) != "true" {
				t.Error("the run with the hidden value is not among the chat's sources")
			}
		})
	}
}
