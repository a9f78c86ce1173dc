// Chaos runs Leasehold under injected faults, and then compares its ledger with a remote service's.
//
// Workers, dispatchers and reconcilers run as separate processes. They call a service that
// misbehaves on command and keeps its own ledger. A seeded schedule kills and freezes processes,
// crashes the database, disturbs and exhausts connections, and sets clocks. Then all faults are
// lifted, and all work must finish within a limit. A simulated operator decides only the operations
// that need manual review. Finished work is archived, purged and erased throughout, and then
// submitted again.
//
// Triggers copy every row that leaves the live tables. The test runs doctor on the purged database,
// and restores those rows for the comparison. It ignores latencies and findings that depend on
// timestamps around a jump of the clock.
//
// The report lists the faults, their results and the verdict. The test fails on a duplicate, lost
// or falsely failed effect, on an illegal state, or if it exercised too little. After a failure,
// the output folder has the journals and logs. A seed reproduces the schedule and the plans, but
// not the timing.
//
// `make chaos` writes to artifacts/chaos, and CHAOS=-plan prints the schedule of faults. `make chaos-managed`
// uses the settings of a managed server, where each crash is a failover.
package main
