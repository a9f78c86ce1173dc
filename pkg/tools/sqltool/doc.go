// Package sqltool provides the adapter for PostgreSQL statements.
//
// A statement takes effect at most once per operation, because a unique record commits with it. A resend waits for the
// first attempt and returns the stored result. A failure before COMMIT is sent proves that the attempt had no effect.
// After a later failure, a query for the record determines the outcome. Server-side timeouts keep a frozen sender from
// committing late. The adapter refuses standbys and transaction control statements, and enforces a minimum durability.
//
// These guarantees do not hold for effects outside the transaction (dblink, foreign servers, untrusted languages),
// records deleted within the retention period, or a server that loses commits.
package sqltool
