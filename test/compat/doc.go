// Package compat tests the working tree against the released commits, which it builds from git
// history. Programs written for a release must keep working, and its stored data must open.
// Run the tests with `make compat`. LEASEHOLD_TEST_RELEASES=newest limits them to the newest release.
package compat
