// Package install tests the documented installation on a new PostgreSQL server, also through PgBouncer. It reads the
// migrator's privileges from docs/operations/database.md and from the CloudNativePG manifest, and adds none.
package install
