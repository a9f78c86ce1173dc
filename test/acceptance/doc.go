// Package acceptance holds the experiments A to H of the protocol. The first letter of a file name
// is its experiment. The tests use real processes, PostgreSQL, and a remote service with its own
// ledger. They pause processes with SIGSTOP, and every wait has a limit. Locks, triggers or a proxy
// catch calls in flight. An experiment also fails if its race or data loss never occurred.
//
// `make accept` runs them and prints what was injected, asserted and observed. See
// test/README.md.
package acceptance
