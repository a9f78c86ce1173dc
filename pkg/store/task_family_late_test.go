package store_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestChildThatOutlastsItsParentIsUndoneFirst(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	own := parent.effect("own", compensated)
	_, child := b.child(parent, "c")
	_, grandchild := b.child(child, "g")
	below := grandchild.effect("a", inherited)
	grandchild.must(store.WriteComplete, nil)
	late, plain := child.effect("a", inherited), child.effect("b", compensated)
	parent.must(store.WriteFail, nil)
	child.must(store.WriteComplete, nil)

	undoing := b.compensation(parent)
	statuses := b.originals(undoing)
	b.wantStanding(parent, plain) // an operator who saw the others here would undo them by hand
	b.relay()
	b.wantUndoing(parent, own)
	b.wantUndoing(child, late, below)
	b.wantStanding(parent, plain)
	statuses = append(statuses, b.originals(undoing)...)
	b.compensation(child).must(store.WriteComplete, nil)
	// "unknown" makes the parent's compensation wait: for the relay, and then for the child's undos.
	if statuses = append(statuses, b.originals(undoing)...); !slices.Equal(statuses, []string{"unknown", "unknown", "succeeded"}) {
		t.Errorf("the parent's own effect reads as %q", statuses)
	}
}

func TestNoRetryReusesALateChildThatWasUndone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	child.effect("a", inherited)
	parent.must(store.WriteFail, nil)
	child.must(store.WriteComplete, nil)
	b.relay()
	b.wantRefusal(store.RetryTask{TaskID: "t"}, "compensated")
	b.compensation(child).must(store.WriteComplete, nil)
	b.wantRefusal(store.RetryTask{TaskID: "t"}, "compensated")
}

func TestLateChildKeepsWhatItsParentWouldNotUndo(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(parent *held, child protocol.TaskID){
		"the parent has discharged it": func(parent *held, child protocol.TaskID) {
			parent.record(store.WriteEvent, "c/discharge", `{"discharge": "c", "discharged_child": "`+string(child)+`"}`)
			parent.must(store.WriteFail, nil)
		},
		"the parent has succeeded": func(parent *held, _ protocol.TaskID) { parent.must(store.WriteComplete, nil) },
		"a live parent has cancelled it": func(parent *held, child protocol.TaskID) {
			parent.record(store.WriteEvent, "c/cancel", `{"cancel": {"child": "`+string(child)+`"}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			parent := b.runningAs("t")
			task, child := b.child(parent, "c")
			child.effect("a", inherited)
			end(parent, task)
			child.must(store.WriteComplete, nil)
			b.relay()
			b.wantUndoing(child)
			if left := b.text(`SELECT count(*)::text FROM leasehold.child_updates`); left != "0" {
				t.Errorf("%s updates are left", left)
			}
		})
	}
}

// The child commits after the parent has chosen its undos, and before the parent looks for live children.
func TestChildThatSucceedsDuringItsParentsEndIsUndone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	parent.effect("own", compensated)
	_, child := b.child(parent, "c")
	late := child.effect("a", inherited)
	b.asSuperuser(`CREATE FUNCTION public.wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(54); RETURN NEW; END $$;
		CREATE TRIGGER wait BEFORE INSERT ON leasehold.agent_tasks FOR EACH ROW EXECUTE FUNCTION public.wait()`)
	barrier := b.db.Conn(t, "superuser")
	_, err := barrier.Exec(b.ctx, `SELECT pg_advisory_lock(54)`)
	b.noError(err)
	cancelled := make(chan error, 1)
	go func() {
		_, err := b.operator.CancelTask(b.ctx, "t", administrator)
		cancelled <- err
	}()
	b.until("the parent creates its compensation", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_locks WHERE locktype = 'advisory' AND objid = 54 AND NOT granted`) != "0"
	})
	child.must(store.WriteComplete, nil)
	_, err = barrier.Exec(b.ctx, `SELECT pg_advisory_unlock(54)`)
	b.noError(err)
	b.noError(<-cancelled)
	b.relay()
	b.wantUndoing(child, late)
}

func TestLateChildWaitsForALockedParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	late := child.effect("a", inherited)
	parent.must(store.WriteFail, nil)
	child.must(store.WriteComplete, nil)
	tx, err := b.db.Conn(t, "superuser").Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SELECT FROM leasehold.agent_tasks WHERE task_id = 't' FOR NO KEY UPDATE`)
	b.noError(err)
	b.relay()
	b.wantUndoing(child)
	b.noError(tx.Rollback(b.ctx))
	b.relay()
	b.wantUndoing(child, late)
}

func TestLateChildIsKeptForAResumedParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	task, parent := b.child(root, "p")
	_, child := b.child(parent, "c")
	child.effect("a", inherited)
	root = b.continued(root, "t")
	parent.must(store.WriteFail, nil)
	child.must(store.WriteComplete, nil)
	// A later run of the root resumes the parent, as its replay would after a retry.
	b.asSuperuser(`SELECT leasehold.move_child('` + string(task) + `', '` + root.lease.RunID.String() + `', true, now())`)
	b.relay()
	b.wantUndoing(child)
}

// Each seed gives a tree of runs, which succeed at random moments while their root is cancelled.
func TestEveryInheritedEffectOfACancelledTreeIsUndoneOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			b, random := setup(t), rand.New(rand.NewPCG(seed, 0))
			root := b.runningAs("t")
			moves := []func(){func() {
				if _, err := b.operator.CancelTask(b.ctx, "t", administrator); err != nil {
					t.Error(err)
				}
			}}
			var effects []string
			for i := range 6 {
				// A run succeeds only after its child, which would otherwise be detached and keep its effect.
				var branch []*held
				for parent := root; len(branch) == 0 || len(branch) < 3 && random.IntN(2) == 0; parent = branch[len(branch)-1] {
					_, child := b.child(parent, protocol.StepID(fmt.Sprint("c", i)))
					branch, effects = append(branch, child), append(effects, string(child.effect("a", inherited)))
				}
				moves = append(moves, func() {
					for _, run := range slices.Backward(branch) {
						if run.write(store.WriteComplete, nil).Err != nil { // it has been cancelled
							return
						}
					}
				})
			}
			moves = append(moves, b.relay)
			var all sync.WaitGroup
			for _, i := range random.Perm(len(moves)) {
				all.Go(moves[i])
			}
			all.Wait()
			b.until("the relay has finished", func() bool { b.relay(); return b.text(`SELECT count(*)::text FROM leasehold.child_updates`) == "0" })

			undone := b.column(`SELECT jsonb_array_elements(input -> 'steps') ->> 'operation_id' FROM leasehold.agent_runs WHERE workflow = 'compensation'`)
			if slices.Sort(undone); !slices.Equal(undone, slices.Sorted(slices.Values(effects))) {
				t.Errorf("%d undos for %d effects: %q", len(undone), len(effects), undone)
			}
		})
	}
}
