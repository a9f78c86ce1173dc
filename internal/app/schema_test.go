//go:build ci

package app

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestRunningProcessDrainsAndExitsOnceTheDatabaseStopsSupportingIt(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	const later = "UPDATE leasehold.schema_digest SET protocol = protocol + 1, min_protocol = protocol + 1"
	for _, test := range []struct {
		name, sql, says string
		code            int
	}{
		{"later release", later, "start a newer release", ExitInvalid},
		{
			"later release that admits no new connection",
			later + "; DROP FUNCTION leasehold.database_incarnation; " +
				"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE 'leasehold worker%'",
			"start a newer release", ExitInvalid,
		},
		{"earlier release", "UPDATE leasehold.schema_digest SET protocol = protocol - 1, min_protocol = 1", "leasehold migrate up", ExitFailed},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.New(t)
			drained, finish := context.WithCancel(t.Context())
			defer finish()
			role := stock(config.RoleWorker)
			role.Prepare = func(*config.Config, *slog.Logger) (Prepared, error) {
				return Prepared{Start: func(Env) (func(context.Context) error, error) {
					return func(ctx context.Context) error {
						<-ctx.Done()
						<-drained.Done()
						return nil
					}, nil
				}}, nil
			}
			p := inProcess(t, role, "--config", configFile(t, db.DSN("worker")))
			probe := p.url(t) + "/readyz"
			until(t, probe, 200, `"ready"`)
			if _, err := db.Conn(t, "superuser").Exec(t.Context(), test.sql); err != nil {
				t.Fatal(err)
			}
			until(t, probe, 503, "draining")
			finish()
			code, logged := p.exit(t), fmt.Sprint(p.log.wait(t, "process ended with an error")["error"])
			if code != test.code || !strings.Contains(logged, test.says) {
				t.Errorf("exit code %d after %q, want %d after %q", code, logged, test.code, test.says)
			}
		})
	}
}
