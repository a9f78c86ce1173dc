// Package compat tests the working tree against the released commits, which it builds from git
// history. Programs written for a release must keep working, and its stored data must open.
// Run the tests with `make compat`. LEASEHOLD_TEST_RELEASES=newest limits them to the newest release.
//
// Most tests let a release start some work, upgrade, and require that the work finishes with one effect
// for each intent. The users' programs of each release are in testdata.
//
// These are not checked:
//
//   - The Go code of the examples demo, quickstart and receiver, because it imports internal packages.
//   - The application guide's Go program, beyond compiling it.
//   - The lines for each framework in the frameworks guide. Only its example runs.
//   - Ages, WAL positions, and newly created ids and times in the output of commands.
package compat
