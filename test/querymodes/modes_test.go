//go:build ci

package querymodes_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

const root = "../.."

// exempt has the reason for each statement that no role sends in the mode of its DSN.
var exempt = map[string]string{
	"dbquery.loginFactsSQL": "the migrator connects directly",
	"dbquery.dropLoginsSQL": "the migrator connects directly",
}

// In this mode, pgx does not know the types of parameters. The release tier checks the other modes.
func TestEveryStatementRunsInModeExec(t *testing.T) {
	t.Parallel()
	checkStatements(t, "exec")
}

func checkStatements(t *testing.T, modes ...string) {
	t.Helper()
	all := statements(t)
	tests := listedTests(t)
	bin := t.TempDir()
	build := append([]string{"test", "-c", "-tags=ci,release", "-vet=off", "-ldflags=-s -w", "-o", bin}, slices.Sorted(maps.Keys(tests))...)
	run(t, ".", nil, "go", build...)

	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			sent := logStatements(t, func(dsn string) {
				environ := []string{pgtest.EnvClusterDSN + "=" + dsn, pgtest.EnvExecMode + "=" + mode}
				for dir, names := range tests {
					run(t, dir, environ, filepath.Join(bin, path.Base(dir)+".test"), "-test.timeout=10m", "-test.run=^("+strings.Join(names, "|")+")$")
				}
			})
			unused := maps.Clone(exempt)
			for _, s := range all {
				delete(unused, s.name)
				if exempt[s.name] == "" && !slices.ContainsFunc(sent, s.isIn) {
					t.Errorf("%s has not run: add a test of it to test/querymodes/tests.txt", s.name)
				}
			}
			for name := range unused {
				t.Errorf("%s is exempt, but was not found in the source", name)
			}
			t.Logf("%d statements", len(all))
		})
	}
}

// listedTests returns the names in tests.txt by their folder.
func listedTests(t *testing.T) map[string][]string {
	t.Helper()
	text, err := os.ReadFile("tests.txt")
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" {
			tests[fields[0]] = append(tests[fields[0]], fields[1:]...)
		}
	}
	return tests
}

func run(t *testing.T, dir string, environ []string, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = filepath.Join(root, dir)
	cmd.Env = append(cmd.Environ(), environ...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", dir, err, out)
	}
}

// logStatements gives use a new server, and returns the statements that the roles' logins completed on it.
func logStatements(t *testing.T, use func(dsn string)) []string {
	t.Helper()
	dir, err := os.MkdirTemp("", "leasehold-log-") // unlike t.TempDir, accessible to the server's user
	if err == nil {
		err = os.Chmod(dir, 0o777)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	server, err := pgtest.StartServer(t.Context(), map[string]string{
		"logging_collector": "on", "log_destination": "jsonlog", "log_directory": dir, "log_filename": "server.log",
		"log_min_duration_statement": "0", "log_parameter_max_length": "0", "log_rotation_size": "0",
	})
	if err != nil {
		t.Fatal(err)
	}
	use(server.DSN("postgres", localpg.Superuser))
	if err := server.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(filepath.Join(dir, "server.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	sent := map[string]bool{}
	for log := json.NewDecoder(file); log.More(); {
		var entry struct{ User, Message string }
		if err := log.Decode(&entry); err != nil {
			t.Fatal(err)
		}
		// An entry is like "duration: 1.2 ms  execute <unnamed>: SELECT 1". Parsing and binding have their own.
		_, sql, _ := strings.Cut(entry.Message, " ms  ")
		if entry.User != localpg.Superuser && (strings.HasPrefix(sql, "execute ") || strings.HasPrefix(sql, "statement: ")) {
			sent[sql] = true
		}
	}
	return slices.Collect(maps.Keys(sent))
}
