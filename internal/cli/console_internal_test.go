package cli

import "testing"

// Every user of a machine can reach loopback, so a console without a login may serve only a
// development database.
func TestConsoleWithoutLoginRequiresDevDatabase(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]bool{
		"postgres://dev_operator:x@127.0.0.1:5433/leasehold?sslmode=disable":                 true,
		"postgres://dev_operator:x@localhost:5433/leasehold?sslmode=disable":                 true,
		"postgres://operator:x@127.0.0.1:5433/leasehold":                                     false,
		"postgres://dev_operator:x@db.example:5432/leasehold":                                false,
		"postgres://dev_operator@/leasehold?host=db.example":                                 false,
		"host=127.0.0.1 user=dev_operator":                                                   false,
		"postgres://dev_operator:x@127.0.0.1:5433/leasehold?sslmode=disable&host=db.example": false,
		"": false,
	} {
		if got := isDevDSN(dsn); got != want {
			t.Errorf("%q: %t", dsn, got)
		}
	}
}
