// Package reconciler resolves operations whose outcome is unknown. It also marks operations with
// expired claims as unknown, requeues runs with expired leases, fires schedules, archives old
// tasks, and disconnects stalled clients that hold locks. After a restore, it looks up the writes
// of surviving tasks before they are sent.
//
// An unknown operation goes through rounds until it is resolved. [tools.Converge] decides each
// step:
//
//	claim -> decide -> query | resend | cancel | wait | manual review
//
// The package guarantees that:
//   - An operation is resolved only on evidence: a confirmed effect, a rejection or proof of
//     non-execution that covers every attempt, or an absence that the tool's stored capabilities
//     accept as proof. A read-only operation also fails when its run has ended.
//   - The number of inconclusive attempts never resolves an operation.
//   - A resend needs a grant that the database has journaled and confirmed. It starts before
//     the grant's deadline, even if the process was frozen in between.
//   - Backoff is stored in the ledger, so a restart does not reset it.
//   - Only operations of this process's tools are claimed.
//   - An operation that needs manual review is marked with the reason.
//   - Each tick of a schedule creates at most one task.
//
// It does not guarantee that every operation is resolved without an operator. It elects no leader:
// any number of reconcilers share the work. It never writes a run's steps or result.
package reconciler
