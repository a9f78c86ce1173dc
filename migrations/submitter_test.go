package migrations_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/migrations"
)

type logLines func(line string)

func (f logLines) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

func TestUpRequestsLocksOnlyOnceDuringASlowSubmission(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	app := connect(t, dsn)
	mustExec(t, app, "BEGIN; SELECT leasehold.submit_task('t', 'w')")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	attempts, waits := 0, 0
	log := slog.New(slog.NewTextHandler(logLines(func(line string) {
		switch {
		case strings.Contains(line, "waits for an application"):
			waits++
			if waits == 2 {
				mustExec(t, app, "COMMIT")
			}
		case strings.Contains(line, "is blocked") && strings.Contains(line, "9999_more") && waits < 2:
			attempts++
			if attempts > 1 {
				stop()
			}
		}
	}), nil))
	next := nextRelease(t, "schema/9999_more.sql", "-- +goose Up\nALTER TABLE leasehold.agent_runs ADD COLUMN more int;")
	if _, err := migrations.UpFiles(ctx, next, dsn, migrations.Options{Log: log}); err != nil || waits != 2 {
		t.Errorf("Up = %v after %d blocked attempts and %d waits", err, attempts, waits)
	}
}

func TestSubmitterLoginKeepsItsSessionDefaults(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	if _, err := migrations.ApplyRoles(t.Context(), dsn, []migrations.Login{{Name: "shop", Group: "submitter", Password: secret}}); err != nil {
		t.Fatal(err)
	}
	app := connect(t, as(t, dsn, "shop", secret))
	mustExec(t, app, "SELECT leasehold.submit_task('t', 'w')")
	if set := query[[]string](t, app, "SELECT ARRAY(SELECT name FROM pg_settings WHERE source = 'user')"); len(set) > 0 {
		t.Errorf("the login has settings: %v", set)
	}
}
