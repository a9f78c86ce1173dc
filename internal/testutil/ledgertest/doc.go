// Package ledgertest provides fixtures for tests of the roles that call tools. A [Scene] is a
// database with a store for each role, and plans operations with real protected writes. A [Remote]
// is a service on loopback that records its effects.
//
// Nothing is mocked: the database is PostgreSQL, and the remote serves HTTP. Only tests may import
// this package.
package ledgertest
