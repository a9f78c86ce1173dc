// Package workflow provides durable workflows written as ordinary Go functions.
//
// Create a workflow with [Define]. Its steps are:
//
//   - [Tool] for external effects;
//   - [Do], [Step] and [Map] for local work such as model calls;
//   - [Signal] for messages and for answers from operators;
//   - [Child] for other workflows;
//   - [Run.Sleep], [Timer] and [Now] for time.
//
// Calls, signals, children and timers are also available as a [Future], for [All],
// [First] and [Select]. Package workflowtest tests a workflow without a database.
//
// # Replay
//
// After a crash, a takeover or a long wait, the function runs again from the
// start. Journaled steps return their stored results without executing. Each
// operation is registered once, before it can be sent. An execution that lost its
// lease, was parked or was drained cannot finish the run, even if the code ignores
// the error.
//
// Code between steps can run many times. A function passed to [Do] also runs again
// if the worker dies before storing its result, so it must not have external
// effects.
//
// To change a workflow that has live runs, use [Run.Patched]. To keep the journal of an endless
// workflow short, use [ContinueAsNew].
//
// # Errors
//
// A call returns a [*CallError] if it had no effect, and a [*RepeatError] if an earlier call already
// had its effect. A lost response is not an error: the call waits until its outcome is known. If a
// deadline ends that wait, the error wraps [ErrMayTakeEffect].
//
// Return every error that you do not handle. [Workflow] says which errors are retried, and [Fail]
// decides to fail the run. When a run fails or is cancelled, each effect that has a [Compensation]
// is undone.
//
// # Names that workflow authors do not need
//
// These names are exported for the worker, the built-in workflows and workflowtest:
//
//   - executing a run: [Execute], [Outcome], [OutcomeKind], [Ending], [Backend] and [Awaited];
//   - its stored state: [State], [Entry], [CheckpointEntry] and [Operation];
//   - journal writes: [Record], [RecordKind], [Intent], [Undo] and [Seal];
//   - compensation runs: [FillCompensation] and [Run.Original].
package workflow
