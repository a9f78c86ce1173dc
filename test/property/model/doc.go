// Package model tests the store against a model of tasks, runs and leases. Package spec models the ledger.
//
// The model implements pkg/protocol/README.md in memory, without clocks or locks. The model and
// the store on PostgreSQL get the same random commands, including stale, repeated and forged ones.
// They must agree on the outcome and the state after each command, and the doctor must find no
// error after each sequence. A failing sequence is shrunk.
//
// A second test records the calls of concurrent clients while their sessions are killed, and checks
// that the history is linearizable under the lease rules.
//
// The tests do not cover tools, failovers or frozen processes.
//
// LEASEHOLD_TEST_MODEL_RUNS sets the number of sequences. The default is 40, and coverage is not
// checked for fewer. LEASEHOLD_TEST_HISTORY sets how long the concurrent clients run.
package model
