// Package pgtest gives each test its own PostgreSQL database with Leasehold's schema.
//
// Tests connect with logins that belong to exactly one group role, as deployed processes do.
//
// Most of a test's cost would be a new database and its new backends. So [New] empties the database
// of an earlier test, and a proxy hands out that test's backends. A database whose schema, settings or
// statistics have changed is dropped instead. [UseFresh] and LEASEHOLD_TEST_FRESH=1 turn that off.
//
// The shared server is not durable (fsync is off), and its roles and settings are common to all
// tests. Use [NewPrivate] to change those or to crash the server.
//
// If LEASEHOLD_TEST_CLUSTER_DSN holds a superuser's connection string, tests use that server. The
// testcluster command sets it, so that all test binaries share one. Otherwise the first test starts
// a server for its binary. LEASEHOLD_TEST_PG_BIN selects the directory of the server binaries and
// LEASEHOLD_TEST_PG_VERSION the major version. LEASEHOLD_TEST_PG_SETTINGS adds settings as
// "name=value;name=value".
package pgtest
