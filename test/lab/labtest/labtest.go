// Package labtest connects package lab to tests. It provides a TestMain, and worlds on pgtest
// databases.
package labtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"

	// The programs are built when a test runs, which `go test` does not see:
	// without these, a cached result would outlive a change of what the programs
	// are made of. See also readMains.
	_ "github.com/leasehold/leasehold/internal/cli"
	_ "github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/test/lab"
)

// New returns a world on a new database.
func New(t *testing.T, programs *lab.Programs) *lab.World {
	t.Helper()
	return On(t, pgtest.New(t), programs)
}

// On returns a world on the given database.
func On(t *testing.T, db lab.Database, programs *lab.Programs) *lab.World {
	t.Helper()
	readMains(t, programs)
	return lab.NewWorld(t, db, programs)
}

// RunClient runs a client program of PostgreSQL, such as pg_dump, on db as the superuser.
func RunClient(t *testing.T, db lab.Database, name string, args ...string) {
	t.Helper()
	bin, err := localpg.Find(t.Context(), localpg.FindOptions{})
	if err != nil {
		t.Fatal(err)
	}
	args = append([]string{"--dbname", db.DSN("superuser")}, args...)
	if out, err := exec.CommandContext(t.Context(), filepath.Join(bin.Dir, name), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// readMains reads the source of the main packages, which tests cannot import. That makes `go test`
// invalidate a cached result when they change.
func readMains(t *testing.T, programs *lab.Programs) {
	t.Helper()
	for _, folder := range append([]string{"cmd/*"}, programs.Extra...) {
		files, err := filepath.Glob(filepath.Join(programs.Root, folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no program in %s (%v)", folder, err)
		}
		for _, file := range files {
			if _, err := os.ReadFile(file); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Run runs the tests, checks for leaked goroutines, and returns the exit code for TestMain.
//
// It starts the shared server itself, because pgtest.Main would exit before the caller could write
// a report.
func Run(m *testing.M, programs *lab.Programs) (code int) {
	root, err := lab.ModuleRoot()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	programs.Root = root
	pgtest.KeepHeartbeatsInMemory() // a World gives its processes a folder

	if os.Getenv(pgtest.EnvClusterDSN) == "" {
		cluster, err := pgtest.StartServer(context.Background(), nil)
		if err != nil {
			fmt.Fprintln(os.Stderr, "start test server:", err)
			return 1
		}
		defer func() {
			if err := cluster.Stop(context.Background()); err != nil {
				fmt.Fprintln(os.Stderr, "stop test server:", err)
				code = max(code, 1)
			}
		}()
		if err := os.Setenv(pgtest.EnvClusterDSN, cluster.DSN("postgres", localpg.Superuser)); err != nil {
			fmt.Fprintln(os.Stderr, "name test server:", err)
			return 1
		}
	}
	code = m.Run()
	if code != 0 {
		return code
	}
	// The goroutine that waits for the server runs until the deferred Stop.
	if err := goleak.Find(goleak.IgnoreAnyFunction("github.com/leasehold/leasehold/internal/db/localpg.(*server).wait")); err != nil {
		fmt.Fprintln(os.Stderr, "goroutines leaked:", err)
		return 1
	}
	return 0
}
