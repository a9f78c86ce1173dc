// Package toolstest is a conformance kit for adapters. It runs a tool against a
// fault-injecting [Remote], such as [HTTP], and checks that each operation ends as
// the tool's capabilities allow.
//
// The kit acts as dispatcher and reconciler, using [tools.Converge] and a
// simulated clock. It counts requests and effects at the remote, so it detects
// hidden retries and wrong outcomes.
//
// For a repeatable tool, it sends a second attempt while the remote still works on the first.
//
// It does not test the database, unlisted faults, or whether the real service
// behaves like the simulation.
package toolstest
