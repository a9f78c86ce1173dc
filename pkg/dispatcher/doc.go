// Package dispatcher sends prepared operations to their tools and stores the results.
//
//	claim (one short call) -> send (no transaction, no lock) -> result (batched)
//
// It guarantees that:
//   - A tool is called only under a confirmed claim of this process, before the claim's send
//     deadline, and at most once per claim.
//   - No database transaction is open during a call.
//   - A result is retried until the database accepts or refuses it, or the drain times out.
//     If its claim was lost, it is stored as evidence.
//   - Only operations of this process's tools are claimed, and only as many as slots and rate
//     limits allow to start at once. The rest stay prepared, so they can still be cancelled.
//   - Claiming pauses for a tool that is unreachable or requests a delay.
//
// It does not guarantee that an effect happens. An inconclusive response makes the operation
// unknown, and only the reconciler or an operator resolves it. The dispatcher never resends: one
// claim is one attempt. Results that are still in memory when the process dies are lost, and their
// operations become unknown when the claims expire.
package dispatcher
