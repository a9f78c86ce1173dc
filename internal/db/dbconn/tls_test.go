package dbconn_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// The strings are only parsed.
func TestAnotherHostNeedsAStatedSSLMode(t *testing.T) {
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[bare]\nhost=db.example\n[stated]\nhost=db.example\nsslmode=prefer\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dsn, variable, value string
		refused              bool
	}{
		{dsn: "postgres://w@db.example/l", refused: true},
		{dsn: "postgres://w@db.example/l?sslmode=", variable: "PGSSLMODE", value: "require", refused: true},
		{dsn: "postgres://w@127.0.0.1,db.example/l", refused: true},
		{dsn: "postgres://w@localhost/l?host=db.example", refused: true},
		{dsn: "host=192.0.2.1 password='a sslmode=disable'", refused: true},
		{dsn: "user=w", variable: "PGHOST", value: "db.example", refused: true},
		{dsn: "service=bare servicefile=" + services, refused: true},
		{dsn: "service=stated servicefile=" + services},
		{dsn: "service=stated", variable: "PGSERVICEFILE", value: services},
		{dsn: "servicefile=" + services, variable: "PGSERVICE", value: "stated"},
		{dsn: "host=db.example", variable: "PGSSLMODE", value: "disable"},
		{dsn: "host=db.example sslmode = 'prefer'"},
		{dsn: "postgres://w@db.example/l?sslmode=disable\n"},
		{dsn: "postgres://w@db.example?sslmode=verify-full"},
		{dsn: "postgres://w@db.example/l?sslrootcert=system"},
		{dsn: "postgres://w@localhost,127.0.0.2,[::1]/l"},
		{dsn: "host=/run/postgresql"},
	} {
		t.Run(c.dsn, func(t *testing.T) {
			t.Setenv("PGSSLMODE", "")
			if c.variable != "" {
				t.Setenv(c.variable, c.value)
			}
			var want error
			if c.refused {
				want = dbconn.ErrNoSSLMode
			}
			_, single := dbconn.Parse(c.dsn)
			_, pool := dbconn.ParsePool(c.dsn)
			if !errors.Is(single, want) || !errors.Is(pool, want) {
				t.Errorf("%v and %v, want %v", single, pool, want)
			}
		})
	}
}
