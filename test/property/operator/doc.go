// Package operator tests Leasehold with generated work and generated operators, who also restore
// backups and follow the recovery runbook. Run it with `make operators`.
//
// A trial is judged by its history: what the remote service saw, what the operator allowed, and what
// callers were told. The judge never reads the ledger. judge_test.go lists its rules. A failure is
// shrunk, and printed as a file for testdata.
//
// In every trial, cause_test.go traces each undo to its decision: Compensate, Fail, the final error of a call, a
// cancellation or a deadline. Running out of attempts is none. cancel_test.go compares the dry
// run of a root's cancellation with the undos that follow, or with the effects that are given up.
//
// A seed gives 60 jobs and one kind of operator, which ONLY can select:
//
//   - By default, the operator uses every command, and restores a backup twice. It remembers its lost
//     decisions, and can read the service's log. One seed in five has a rollout in place of the restores.
//   - "advice" does only what refusals, forms and the recovery's questions say. These seeds have no
//     timeouts, cancellations or amendments.
//   - "idle" only acknowledges a restore. "paste" runs each command that the guide or the product shows.
//   - "inputs" has the operator of "advice", with waits that time out, schedules, and clients that never stop
//     sending signals.
//   - "changes" rolls out changes of the tools' settings, while the service rejects nothing.
//   - "undos" has the default operator, and families with crash loops, outages, independent children and both kinds
//     of cancellation. An odd seed has a restore, and an even one has deadlines. Seeds that end in 3 or 4 run it
//     after their default scenario.
//
// In half of the jobs, the children exchange signals with their parents.
//
// After each acknowledged restore, lost_test.go compares the lists of "failover inputs" with the rows that were lost.
//
// JOB=job7 runs one of the seed's jobs. SHRINK=2m says how long to shrink a seed's first failure; with 0s,
// the test goes on after a failure.
//
// A restore reloads the tables from a snapshot. So the suite does not test the detection of a failover,
// which test/e2e/failover does with real servers. test/docs restores real dumps.
// A crash only expires the run's lease. No worker exits, so the suite does not test what that does to its other runs.
package operator
