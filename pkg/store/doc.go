// Package store is Leasehold's PostgreSQL client. The roles and the control plane read and write
// all their state through it.
//
// An application should use [github.com/leasehold/leasehold/pkg/client] to submit tasks, send
// signals and read results. From this package it needs only the types that the client mentions.
//
// Every state transition is a call of a function in migrations/functions, in autocommit. Those
// functions check leases and claims under row locks, by the database clock; this package does not.
// No transaction waits for a tool or for workflow code. A method may make several calls, as
// [Store.RequeueExpired] does. Concurrent calls of [Store.Commit] or [Store.CreateTasks] may share
// a transaction, and each keeps its own outcome. Only [Store.Doctor] opens an explicit transaction,
// and [SubmitTask] and [SignalTask] can run inside the application's.
//
// A refusal is an error that wraps a sentinel of package protocol. If a reply is lost, reads and
// idempotent writes are retried, and the database recognises a repeated write by its call id or
// owner. Other writes, which include most operator actions, are not retried. An error that wraps
// protocol.ErrOutcomeUnknown means that the write may have been committed. Renewals are never
// retried, and any failure leaves them unconfirmed.
//
// A nil error does not guarantee that a write survives a failover under asynchronous replication.
// Notifications may be lost, so a caller of [Store.Listen] must also poll.
//
// The database role of the DSN decides which methods work; see pkg/protocol/README.md.
//
// # Files
//
// A file's name starts with its subject. internal/db/dbcall has the retry rules and the classification of
// errors. Protected writes start in run_commit.go, and tool calls in operation_claim.go.
package store
