package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func undosAtStakeSQL(h *held) string {
	return `SELECT leasehold.has_undos_at_stake('` + h.lease.RunID.String() + `', '')::text`
}

// sibling starts a child that makes one call with the given members, and succeeds unless it stays live.
func (b *bundle) sibling(parent *held, step protocol.StepID, members string, live bool) protocol.TaskID {
	b.t.Helper()
	task, child := b.child(parent, step)
	child.effect("a", members)
	if !live {
		child.must(store.WriteComplete, nil)
	}
	return task
}

func TestChildSeesTheUndosOfItsFamily(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(b *bundle, root *held)
		want    string
	}{
		"none":                            {func(_ *bundle, root *held) { root.effect("a", "") }, "false"},
		"the root's, before any child":    {func(_ *bundle, root *held) { root.effect("a", compensated) }, "true"},
		"the root's, after a child":       {func(b *bundle, root *held) { b.child(root, "s"); root.effect("a", compensated) }, "true"},
		"a live sibling's":                {func(b *bundle, root *held) { b.sibling(root, "s", compensated, true) }, "true"},
		"a finished sibling's":            {func(b *bundle, root *held) { b.sibling(root, "s", compensated, false) }, "false"},
		"a finished sibling's, inherited": {func(b *bundle, root *held) { b.sibling(root, "s", inherited, false) }, "true"},
		"the root's, discharged": {func(b *bundle, root *held) {
			b.child(root, "s")
			root.effect("a", compensated)
			root.record(store.WriteEvent, "a/discharge", `{"discharge": "a"}`)
		}, "false"},
		"a discharged sibling's": {func(b *bundle, root *held) {
			root.record(store.WriteEvent, "s/discharge", fmt.Sprintf(`{"discharge": "s", "discharged_child": %q}`, b.sibling(root, "s", inherited, false)))
		}, "false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			root := b.running()
			c.prepare(b, root)
			_, child := b.child(root, "c")
			if got := b.text(undosAtStakeSQL(child)); got != c.want {
				t.Errorf("undos are at stake: %s", got)
			}
		})
	}
}

func TestLookingForUndosCostsTheSameInALargeFamily(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, rootUndo := range map[string]string{"nothing at stake": "", "the root's undo": compensated} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantGrowth(t, 5, 2, func(children int) int {
				b := setup(t)
				root := b.running()
				root.effect("a", rootUndo)
				for i := range children {
					b.sibling(root, protocol.StepID(fmt.Sprint("done-", i)), compensated, false)
					b.child(root, protocol.StepID(fmt.Sprint("live-", i)))
				}
				_, child := b.child(root, "c")
				return b.buffers(undosAtStakeSQL(child))
			})
		})
	}
}
