// Package sqltool provides the adapter for PostgreSQL statements.
//
// A statement takes effect at most once per operation, because a unique record
// commits with it. A resend waits for the first attempt and returns the stored
// result. A failure before COMMIT proves that nothing happened; after it, a query
// of the record decides. Server-side timeouts keep a frozen sender from committing
// late. The adapter refuses standbys and transaction control statements, and
// enforces a minimum durability.
//
// This does not hold for effects outside the transaction (dblink, foreign servers,
// untrusted languages), records deleted within the retention period, or a server
// that loses commits.
package sqltool
