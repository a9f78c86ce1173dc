// Package client lets an application submit tasks, signal them and wait for their results.
//
// [Submit] creates a task, and [SendSignal] signals one, in the application's own
// database transaction. [Wait] returns its result, from the [Database] or over HTTP.
// [Request] sends a signal and waits for the workflow's reply.
//
// A [Client] calls the HTTP API (/api/v1).
// Its methods mirror those of [store.Store] and return the same protocol errors.
// The token identifies the operator, so only the reason of a [store.Actor] is
// sent. To protect the token, plain HTTP is allowed only on loopback or with [WithPlainHTTP].
//
// To list runs, use [Client.Runs], which fetches pages as you iterate. Use [Client.ListRuns] only
// for the runs of one task. [Client.BrowseRuns] returns just the first page of [Client.Runs].
//
// A write that gets no response returns [ErrOutcomeUnknown] and may have been applied. The client retries only
// idempotent requests: reads, bulk dry runs, signals with a key, task creation, and the creation or triggering of a
// schedule. Writes that carry an expected revision or digest are also safe to repeat: a duplicate is a conflict.
package client
