// Package batch combines small database calls into larger ones. The server's fixed cost for a call is about that of
// twenty items, so a busy process waits briefly for more items. An idle one never waits.
//
// A [Batcher] serves callers that bring the items, such as writes and notifications:
//
//	b := batch.New(batch.Config[*write]{Flush: flush, Size: size})
//	err := b.Do(ctx, w) // returns after flush has stored the outcome in w
//
// A [Pacer] serves loops that fetch the items, such as acquiring runs and claiming operations:
//
//	pacer := batch.Pacer{Policy: batch.Runs}
//	for ctx.Err() == nil {
//		began := time.Now()
//		pacer.Record(began, poll(ctx))
//		awaitNotificationOrTimer(ctx)
//		pacer.Wait(ctx, slotFreed, enoughSlotsFree)
//	}
//
// The package keeps items in memory only, and does not retry a failed flush. All its limits and
// delays are in tuning.go.
package batch
