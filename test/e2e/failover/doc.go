// Package failover has the ledger's server taken away, promoted, restored and
// brought back, on real clusters with real replication: what was acknowledged and
// is gone must be noticed, and nothing may be sent before somebody has looked.
package failover
