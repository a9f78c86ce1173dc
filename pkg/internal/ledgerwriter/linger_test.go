package ledgerwriter

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWriterLingersUntilHalfABatchIsWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, &ledger{})
		synctest.Wait()
		b.w.cfg.Linger = func(int) time.Duration { return time.Second }
		half := b.w.cfg.MaxItems / 2
		for i := range half + 2 {
			b.w.Add(string(rune('a' + i)))
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		var sizes []int
		for _, batch := range b.batches {
			sizes = append(sizes, len(batch))
		}
		if want := []int{1, half, 1}; !slices.Equal(sizes, want) {
			t.Errorf("batches of %v, want %v", sizes, want)
		}
		b.w.Drain(time.Second)
	})
}
