package store_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// canary sends a share of the default queue's new tasks to "next".
func (b *bundle) canary(share int) {
	b.t.Helper()
	if _, err := b.operator.SetCanary(b.ctx, store.Canary{Queue: "default", To: "next", Share: share}, ada); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bundle) queueOf(run protocol.RunID) string {
	return b.text(`SELECT r.queue || CASE WHEN q.queue = r.queue THEN '' ELSE ' but not in the queue' END
		FROM leasehold.agent_runs r JOIN leasehold.run_queue q USING (run_id) WHERE run_id = $1`, run.String())
}

func TestACanaryTakesItsShareOfNewTasksAndATaskKeepsItsQueue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	create := func(n int, prefix string) map[string]int {
		t.Helper()
		list := make([]store.NewTask, n)
		for i := range list {
			list[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(prefix, i)), Workflow: "wf"}
		}
		out, err := b.operator.CreateTasks(b.ctx, ada, list)
		if err != nil {
			t.Fatal(err)
		}
		queues := map[string]int{}
		for _, o := range out {
			if o.Err != nil {
				t.Fatal(o.Err)
			}
			queues[b.queueOf(o.RunID)]++
		}
		return queues
	}
	if got := create(50, "before-"); got["default"] != 50 {
		t.Errorf("without a canary: %v", got)
	}
	b.canary(3000)
	first := create(200, "a-")
	if n := first["next"]; n < 40 || n > 80 || n+first["default"] != 200 {
		t.Errorf("with a share of 30 %%: %v", first)
	}
	// Existing tasks keep their queue when they are created again, even after the share changes.
	b.canary(10000)
	if again := create(200, "a-"); fmt.Sprint(again) != fmt.Sprint(first) {
		t.Errorf("created again: %v, at first %v", again, first)
	}
	if got := create(20, "b-"); got["next"] != 20 {
		t.Errorf("with all: %v", got)
	}
	b.canary(0)
	if got := create(20, "d-"); got["default"] != 20 {
		t.Errorf("after its end: %v", got)
	}
	if s := b.text(`SELECT string_agg(actor || ' ' || (detail ->> 'share'), ', ' ORDER BY audit_id) FROM leasehold.audit_log WHERE action = 'canary'`); s != "ada 3000, ada 10000, ada 0" {
		t.Errorf("audit log: %s", s)
	}
}

func TestRaisingTheCanaryShareKeepsTheSelectedTasks(t *testing.T) {
	t.Parallel()
	b := setup(t)
	in := func(share int) string {
		b.canary(share)
		return b.text(`SELECT coalesce(string_agg(i::text, ' ' ORDER BY i), '') FROM generate_series(1, 400) AS g(i)
			WHERE leasehold.canaried(ARRAY['default'], ARRAY['c-' || i]) = ARRAY['next']`)
	}
	small, large := in(500), in(5000)
	if missing := b.text(`SELECT count(*)::text FROM unnest(string_to_array($1, ' ')) AS s(i) WHERE NOT i = ANY (string_to_array($2, ' '))`, small, large); missing != "0" || small == "" {
		t.Errorf("%s of %q are not in %q", missing, small, large)
	}
	// Selection uses a digest of the task id, so it is the same on every server.
	b.canary(5000)
	if got := b.text(`SELECT array_to_string(leasehold.canaried(ARRAY['default','default','other'], ARRAY['task-2','task-1','task-2']), ' ')`); got != "next default other" {
		t.Errorf("three at once: %s", got)
	}
}

func TestSetCanaryRejectsInvalidSettings(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, c := range []store.Canary{
		{Queue: "", To: "next", Share: 1},
		{Queue: "default", To: "", Share: 1},
		{Queue: "default", To: "default", Share: 1},
		{Queue: "default", To: "next", Share: -1},
		{Queue: "default", To: "next", Share: 10001},
	} {
		if _, err := b.operator.SetCanary(b.ctx, c, ada); !errors.Is(err, protocol.ErrInvalid) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, want := range []bool{true, false} {
		if changed, err := b.operator.SetCanary(b.ctx, store.Canary{Queue: "default", To: "next", Share: 100}, ada); err != nil || changed != want {
			t.Errorf("changed %v, %v; want %v", changed, err, want)
		}
	}
	if list, err := b.operator.ListCanaries(b.ctx); err != nil || len(list) != 1 || list[0].To != "next" || list[0].Share != 100 || list[0].Since.IsZero() {
		t.Errorf("%+v, %v", list, err)
	}
	if _, err := b.worker.SetCanary(b.ctx, store.Canary{Queue: "default"}, ada); err == nil {
		t.Error("a worker ends a canary")
	}
}
