// Package lab is the harness of the system tests, the chaos test and the demo. It runs real
// processes on a real database, and injects faults.
//
//   - A [World] is one database and a tool configuration. [World.Start] starts a program on it,
//     with short timeouts.
//   - A [Tool] is a remote HTTP service that records its requests and effects, for comparison
//     with Leasehold's ledger.
//   - A [Proxy] delays, resets or drops TCP traffic.
//   - A [WallClock] sets the time of some processes, and a [ServerClock] that of PostgreSQL.
//   - A [ManualRun] is a run whose lease the caller holds, to set up short-lived states.
//
// Package labtest adds a database for each test, the control of standbys, and a stand-in for a managed server.
//
// Every wait fails after [Limit]. The caller supplies the [Database], and decides how durable it
// is. The process must be allowed to send signals to its children.
//
// The package depends on [T] instead of package testing. Tests start with package labtest, and
// programs with [NewStandalone].
package lab
