package lab

import "context"

// T is the part of testing.TB that the harness uses.
type T interface {
	Helper()
	Cleanup(func())
	Context() context.Context
	TempDir() string
	Failed() bool
	Logf(format string, args ...any)
	// Errorf records a failure and continues. Fatalf also ends the calling goroutine.
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Fatal(args ...any)
}

// Database provides connection strings. *pgtest.DB implements it.
type Database interface {
	// DSN returns the connection string of a role: worker, dispatcher, reconciler, operator,
	// callback, auditor or superuser.
	DSN(role string) string
}
