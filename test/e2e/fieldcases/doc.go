// Package fieldcases tests Leasehold against publicly reported failures of other queues, leases,
// outboxes and agents.
//
// Each test file is named after a failure and cites its reports. Most tests use real processes,
// signals and PostgreSQL, through package lab. A test says where it scales durations down.
//
// A test covers the scenario as it was reported, not every way to reach the same failure. Reports
// that the acceptance experiments or a package's own tests cover are not repeated here.
package fieldcases
