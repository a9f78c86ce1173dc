// Package replay tests workflow features in combination. It generates programs from seeds, and
// runs each in workflowtest and on a real worker and PostgreSQL: with the cache, with a replay after
// every write, with retries and with a deploy. The runs must agree and keep the invariants of
// check_test.go. A failing program is shrunk.
//
// SEED is the first seed and DURATION the time to go on for, as in `make programs DURATION=30m`.
package replay
