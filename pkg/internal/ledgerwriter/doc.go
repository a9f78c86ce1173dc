// Package ledgerwriter stores the results of tool calls for the dispatcher and the reconciler. It
// keeps each result in memory and retries it, under the same call id, until the database accepts
// it or refuses it definitively.
//
// A batch.Batcher forms the batches. An idle Writer writes at once, and a busy one may linger
// between calls (see Config.Linger). A result that fails is retried later, and alone if it may be
// the cause, so it does not block the others. Results are therefore not always stored in the order
// of Add.
//
// The queue is not durable. If the process dies, its operations stay dispatching until their
// claims expire, and then become unknown. The queue is not bounded either: its owner must stop
// taking work while Backlog is large.
package ledgerwriter
