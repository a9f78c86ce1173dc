//go:build ci

package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestFreshRetryFreesTheSignalKeysOfEarlierRuns(t *testing.T) {
	t.Parallel()
	archive := func(b *bundle) { b.archive(afterAnHour) }
	purge := func(b *bundle) { b.purge(purgeAfterAnHour, nil) }
	for name, c := range map[string]struct{ before, after func(*bundle) }{
		"archived":               {archive, func(*bundle) {}},
		"purged":                 {purge, func(*bundle) {}},
		"purged after the retry": {archive, purge},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("t")
			b.receiveKeyed(h, "t", "one")
			h = b.continued(h, "t")
			b.age("3 hours")
			c.before(b)
			h = b.failAndRetry(h, "t", false)
			b.wantKeyUsed("t", "one")
			h = b.failAndRetry(h, "t", true)
			c.after(b)
			b.receiveKeyed(h, "t", "two")
			b.continued(h, "t")
			b.wantKeyUsed("t", "two")
		})
	}
}

func TestParentIsNotToldOfEffectsThatPurgedRunsDidNotHave(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	child = b.continued(child, task)
	b.age("3 hours")
	if done := b.purge(purgeAfterAnHour, nil); done.Runs != 1 {
		t.Fatalf("purged %+v", done)
	}
	child.must(store.WriteFail, nil)
	b.relay()
	b.wantEffects(parent, task)
}

func TestDoctorReportsAStandingEffectOfAnArchivedRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.effect("a", compensated)
	h = b.continued(h, "t")
	b.age("100 hours")
	b.archive(afterAnHour)
	h.must(store.WriteFail, nil)
	b.wantInfo("standing-effect", 1)
}
