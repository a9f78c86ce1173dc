//go:build ci

package store_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// createAsync starts a CreateTasks call of one task. wait returns its outcome.
func (b *bundle) createAsync(ctx context.Context, actor string, task store.NewTask) (wait func() store.CreatedTask) {
	done := make(chan store.CreatedTask, 1)
	go func() {
		out, err := b.operator.CreateTasks(ctx, store.Actor{Name: actor}, []store.NewTask{task})
		if err != nil {
			out = []store.CreatedTask{{Err: err}}
		}
		done <- out[0]
	}()
	return func() store.CreatedTask { return <-done }
}

// holdTaskID submits a task in an application transaction, which stays open until commit is called.
func (b *bundle) holdTaskID(id string) (commit func()) {
	app := b.db.Conn(b.t, "submitter")
	_, err := app.Exec(b.ctx, `BEGIN; SELECT leasehold.submit_task('`+id+`', 'wf')`)
	b.noError(err)
	return func() {
		_, err := app.Exec(b.ctx, `COMMIT`)
		b.noError(err)
	}
}

// blockCreations starts a call of the actor "test" that waits for a lock until release is called.
func (b *bundle) blockCreations() (release func()) {
	commit := b.holdTaskID("blocker")
	wait := b.createAsync(b.ctx, "test", store.NewTask{TaskID: "blocker", Workflow: "wf"})
	b.until("the lock wait", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'`) == "1"
	})
	return func() {
		commit()
		b.noError(wait().Err)
	}
}

// joinGroup starts a call and returns when it waits for its group.
func (b *bundle) joinGroup(ctx context.Context, task store.NewTask) (wait func() store.CreatedTask) {
	before := b.operator.WaitingCreations("test")
	wait = b.createAsync(ctx, "test", task)
	b.until("joining the group", func() bool { return b.operator.WaitingCreations("test") > before })
	return wait
}

func TestConcurrentCreationsShareBoundedCalls(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, c := range map[string]struct {
		tasks, inputBytes int
		want              string
	}{
		"by count": {130, 1, "100 30"},
		"by size":  {12, 100 << 10, "10 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.operator.SetCreationOverlap(time.Hour)
			release := b.blockCreations()
			waits := make([]func() store.CreatedTask, c.tasks)
			for i := range waits {
				waits[i] = b.createAsync(b.ctx, "test", store.NewTask{
					TaskID: protocol.TaskID(fmt.Sprint("t", i)), Workflow: "grouped", Input: json.RawMessage(`"` + strings.Repeat("x", c.inputBytes) + `"`),
				})
			}
			b.until("all calls waiting", func() bool { return b.operator.WaitingCreations("test") == c.tasks })
			b.noError(b.createAsync(b.ctx, "another actor", store.NewTask{TaskID: "other", Workflow: "wf"})().Err)
			release()
			for i, wait := range waits {
				got := wait()
				if want := b.text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = $1`, fmt.Sprint("t", i)); got.Err != nil || got.Existed || got.RunID.String() != want {
					t.Errorf("task %d: %+v, want run %s", i, got, want)
				}
			}
			// The tasks of one call have the same creation time.
			if got := b.text(`SELECT string_agg(n::text, ' ' ORDER BY n DESC)
				FROM (SELECT count(*) AS n FROM leasehold.agent_tasks WHERE workflow = 'grouped' GROUP BY created_at) calls`); got != c.want {
				t.Errorf("calls of %s tasks, want %s", got, c.want)
			}
		})
	}
}

func TestGroupedCreationsKeepTheirOwnOutcomes(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.operator.SetCreationOverlap(time.Hour)
	release := b.blockCreations()
	ctx, cancel := context.WithCancel(b.ctx)
	first := b.joinGroup(b.ctx, store.NewTask{TaskID: "a", Workflow: "wf"})
	cancelled := b.joinGroup(ctx, store.NewTask{TaskID: "cancelled", Workflow: "wf"})
	same := b.joinGroup(b.ctx, store.NewTask{TaskID: "a", Workflow: "wf"})
	different := b.joinGroup(b.ctx, store.NewTask{TaskID: "a", Workflow: "another"})
	cancel()
	if err := cancelled().Err; !errors.Is(err, context.Canceled) || errors.Is(err, protocol.ErrOutcomeUnknown) {
		t.Errorf("cancelled before it was sent: %v", err)
	}
	release()
	if a, again := first(), same(); a.Err != nil || a.Existed || !again.Existed || again.RunID != a.RunID {
		t.Errorf("the same task twice: %+v, %+v", a, again)
	}
	if err := different().Err; !errors.Is(err, protocol.ErrTaskConflict) {
		t.Errorf("another definition: %v", err)
	}
	if got := b.text(`SELECT string_agg(task_id, ' ' ORDER BY task_id) FROM leasehold.agent_tasks`); got != "a blocker" {
		t.Errorf("tasks: %s", got)
	}
}

func TestRefusedTaskDoesNotFailItsBatch(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.asSuperuser(`ALTER TABLE leasehold.agent_tasks ADD CHECK (task_id <> 'bad')`)
	b.operator.SetCreationOverlap(time.Hour)
	release := b.blockCreations()
	bad := b.joinGroup(b.ctx, store.NewTask{TaskID: "bad", Workflow: "wf"})
	good := b.joinGroup(b.ctx, store.NewTask{TaskID: "good", Workflow: "wf"})
	release()
	b.noError(good().Err)
	if err := bad().Err; !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("the refused task: %v", err)
	}
}

func TestLockedTaskIDDoesNotBlockItsBatch(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.operator.SetCreationOverlap(time.Hour)
	release, commit := b.blockCreations(), b.holdTaskID("held")
	held := b.joinGroup(b.ctx, store.NewTask{TaskID: "held", Workflow: "wf"})
	free := b.joinGroup(b.ctx, store.NewTask{TaskID: "free", Workflow: "wf"})
	release()
	b.noError(free().Err)
	commit()
	if got := held(); got.Err != nil || !got.Existed {
		t.Errorf("the held task: %+v", got)
	}
}

func TestSlowCreationDoesNotBlockLaterOnes(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	release := b.blockCreations()
	b.task(nil)
	release()
}
