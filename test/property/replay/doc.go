// Package replay tests workflow features in combination. It generates programs from seeds, and
// runs each in workflowtest and on a real worker and PostgreSQL: with the cache, with a replay after
// every write, with retries and with a deploy. The runs must agree and keep the invariants of
// check_test.go. A failing program is shrunk. A test fails if the grammar lacks an exported step function.
//
// A program is not compared if small random delays change its outcome in workflowtest. mustAgree names the
// modes that are compared at all. Mode purged does not check signals and compensations against the journal.
//
// SEED is the first seed and DURATION the time to go on for, as in `make programs DURATION=30m`.
package replay
