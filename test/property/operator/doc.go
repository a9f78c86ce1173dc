// Package operator tests Leasehold with generated work and generated operators, who also restore
// backups and follow the recovery runbook. test/README.md describes it.
//
// A trial is judged by its history: what the remote service saw, what the operator allowed, and what
// callers were told. The judge never reads the ledger.
//
// It does not test the detection of a failover, which test/e2e/failover does with real servers.
package operator
