// Package sizing computes timeouts and process counts from a workload. Its inputs include the
// database's worst latency, the longest process pause and the required takeover time. It also
// estimates the disk space of the run history.
//
// Every result is a valid configuration. A lease survives the given pause plus the given number of
// failed renewals, and a dead worker's runs are taken over within the given time. If the
// requirements conflict, the error gives the shortest feasible takeover time.
//
// The package measures nothing. Compare the computed load with the results of `make bench` on
// similar hardware (docs/operations/scaling.md).
package sizing
