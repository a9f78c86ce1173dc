//go:build ci && !race

package cli_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

const laterReleaseSQL = "UPDATE leasehold.schema_digest SET protocol = protocol + 1, min_protocol = protocol + 1"

func TestServersExitOnceALaterReleaseShutsThemOut(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	program := filepath.Join(buildLeasehold(t), "leasehold")
	for _, test := range []struct {
		name, ready string
		args        []string
	}{
		{"serve", "serving;", []string{"serve", "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"}},
		{"console", "Console ", []string{
			"console", "--read-only", "--listen", "127.0.0.1:0", "--set", "http.listen=127.0.0.1:0", "--set", "console.tokens=ci viewer " + strings.Repeat("0", 64),
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var db *pgtest.DB
			if test.name == "serve" { // its logins are refused while they could reach the databases of other tests
				db = pgtest.NewPrivate(t, nil)
			} else {
				db = pgtest.New(t)
			}
			ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
			defer stop()
			for _, when := range []string{"running", "starting"} {
				cmd := exec.CommandContext(ctx, program, test.args...)
				cmd.Dir = t.TempDir()
				cmd.Env = append(os.Environ(), "LEASEHOLD_DATABASE_DSN="+db.DSN("superuser"), "LEASEHOLD_SECRET=a-secret-of-more-than-thirty-two-characters")
				if test.name == "console" {
					cmd.Env = append(os.Environ(), "LEASEHOLD_DATABASE_DSN="+db.DSN("operator"))
				}
				stderr, err := cmd.StderrPipe()
				if err != nil {
					t.Fatal(err)
				}
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				var last string
				var served bool
				for lines := bufio.NewScanner(stderr); lines.Scan(); {
					if last = lines.Text(); strings.Contains(last, test.ready) {
						served = true
						if _, err := db.Conn(t, "superuser").Exec(ctx, laterReleaseSQL); err != nil {
							t.Error(err)
						}
					}
				}
				_ = cmd.Wait() // the exit code is checked
				if code := cmd.ProcessState.ExitCode(); code != cli.ExitUsage || !strings.Contains(last, "too old") || served != (when == "running") {
					t.Fatalf("%s: served %v, exit code %d, last line %q", when, served, code, last)
				}
			}
		})
	}
}

func TestServeDoesNotUpgradeWithAConfigurationThatARoleRefuses(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	db := pgtest.New(t)
	root := db.Conn(t, "superuser")
	if _, err := root.Exec(t.Context(), "UPDATE leasehold.schema_digest SET protocol = protocol - 1, digest = 'earlier'"); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	cmd := exec.CommandContext(ctx, filepath.Join(buildLeasehold(t), "leasehold"),
		"serve", "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0", "--set", "worker.workflows=missing")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "LEASEHOLD_DATABASE_DSN="+db.DSN("superuser"), "LEASEHOLD_SECRET=a-secret-of-more-than-thirty-two-characters")
	said, _ := cmd.CombinedOutput() // the exit code is checked
	var digest string
	if err := root.QueryRow(ctx, "SELECT digest FROM leasehold.schema_digest").Scan(&digest); err != nil {
		t.Fatal(err)
	}
	if code := cmd.ProcessState.ExitCode(); code != cli.ExitUsage || digest != "earlier" || !strings.Contains(string(said), `"missing"`) {
		t.Errorf("exit code %d, digest %q, output:\n%s", code, digest, said)
	}
}
