// Package contract monitors the database's identity, writability and durability. It detects
// failovers, restores and lost commits.
//
// Every process runs a [Watcher]. About once a second, it polls the database and the witness, if
// one is configured. It reports problems through /readyz and metrics, and makes the store reject
// databases of an earlier incarnation. It closes the gate of a new database whose witness has the heartbeats of another.
//
// A reconciler also runs a [Keeper]. It commits heartbeats and records each acknowledged one in the
// witness, or else in a file of its own. It reopens the gate after a plain restart. It closes the gate of a database
// that lacks such a heartbeat, and of an old primary that comes back. If configured to, it acknowledges a failover that lost no data.
//
// The package does not authorize writes. Every SQL function checks the gate itself, even when no
// Watcher or Keeper is running. It does not fence the old primary either; the database's
// administrator must do that.
package contract
