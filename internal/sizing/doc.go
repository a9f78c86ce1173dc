// Package sizing computes settings and numbers of processes from what was measured
// and what is wanted: how slow the database is at its worst, for how long a process
// may be paused, how soon work must go on after a worker has died.
//
// It promises that what it proposes is a legal configuration, that a lease rides out
// the given pause together with the given number of renewals that failed, and that
// a run whose worker has died is taken over within the given time. It refuses what
// cannot be had together and says which time would do.
//
// It does not measure anything, and it does not know how fast a database is: the
// load that it computes is to be compared with what `make bench` says about a
// machine like yours (docs/operations/scaling.md).
package sizing
