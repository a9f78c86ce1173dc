//go:build ci

package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestPurgeEndsWhileMoreTasksBecomeDue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	steps := 0
	finishTasks := func(store.Purged) error {
		steps++
		if steps > 30 {
			return errors.New("the pass follows new tasks")
		}
		for range 3 {
			b.running().must(store.WriteComplete, nil)
		}
		return nil
	}
	b.noError(finishTasks(store.Purged{}))
	if done := b.purge(store.Retention{{PurgeAfter: time.Millisecond}}, func(p *store.Purge) { p.Batch, p.Step = 1, finishTasks }); done.Tasks == 0 {
		t.Errorf("purged %+v", done)
	}
}
