// Package ordinary measures the price of Leasehold's guards on a day of routine faults: operator
// decisions, failed runs and delayed calls. Run it with `make ordinary`. A seed takes about three minutes.
// LEASEHOLD_TEST_BIN tests the leasehold program in that folder, with its schema and without Python tools.
//
// One process of each role runs with default settings, and no operator acts. The tools come from
// `tool import` and `tool entries`, with only the settings that a user must add. events_test.go lists the
// faults, and judge_test.go the counts and their limits. The Python tools need Linux and Python 3.15.
//
// The logs of the mock services determine how each task should end. The ledger is read only to
// pace the day, and to see how each task did end.
//
// It does not test crashes or database faults, which test/chaos does.
package ordinary
