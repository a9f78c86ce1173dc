// Package sending holds the code that the dispatcher and the reconciler share for claiming work and
// calling tools.
//
// It guarantees that:
//   - No adapter is called after the send deadline, however long the process was paused ([Deadline]).
//   - Each adapter call that returns or panics yields exactly one [Verdict] ([Call], [Query]).
//   - The text and JSON in a Verdict are encoded so that PostgreSQL accepts them.
//   - No more operations are requested than there are free slots ([Slots]).
//   - A drain ends within its time limits ([CallGroup]).
//
// It does not guarantee that a request stays unsent if the deadline passes inside the adapter. The
// adapter must check its context immediately before it sends the first byte. The package stores no
// verdicts; that is the caller's job.
package sending
