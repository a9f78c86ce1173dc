// Package ledgertest provides fixtures for tests of the roles that call tools. A [Scene] is a
// database with a store for each role, and plans operations with real protected writes. [Tool]
// configures an HTTP tool for the mock service of test/lab.
//
// Only tests may import this package.
package ledgertest
