// Package compat checks that users can upgrade to the working tree. Run its tests with `make compat`.
//
// # Stored data
//
// Each release has a fixture in testdata/releases, which that release's own programs have made. It has databases with finished,
// archived and in-flight work. Each comes with its archive export, exported runs, witness, keysets and the effects so far. The
// tests load a database, migrate it, check it, and finish its work with the working tree's programs. They require exactly the
// expected outcomes and effects. They also replay the exported runs, and open the folder of `leasehold dev`.
//
// A YAML file beside each database has its scenarios: what the release did, what to do after the upgrade, and what to expect.
// The workflows are in testdata/shop. If a command or an API changes, adapt the steps under "after" and the workflows, as a user
// would. Never make a stored database again.
//
// To make the fixture of a new release, add scenarios for its features to testdata/next, and run this on its commit:
//
//	make compat FIXTURE=0.10
//
// # The previous release
//
// Only the commit previousCommit is built, from git history. A fleet of it is upgraded under load, and then rolled back. Its
// README, guides and examples run against the working tree. The list "exceptions" has each change that they need, with its step
// in CHANGELOG.md. After a release, move previousCommit, and empty that list.
//
// # Not checked
//
//   - Exported names and output that the previous release's documentation does not use.
//   - The examples that import internal packages, and those of agent frameworks.
//   - Most shell commands of the guides. The pages that run as written are listed in documented_test.go.
package compat
