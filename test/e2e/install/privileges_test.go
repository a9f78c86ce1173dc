//go:build ci

package install_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/e2e/internal/installtest"
)

func TestMigrateUpPrintsTheSQLForMissingPrivileges(t *testing.T) {
	t.Parallel()
	s := installtest.NewServer(t, &programs, "CREATE ROLE migrator LOGIN; CREATE DATABASE leasehold")
	advice := regexp.MustCompile(`as an administrator, run: (.*;)`)
	for range 2 { // CREATEROLE, then all grants at once
		answer := s.Leasehold(t, "migrator", "migrate", "up")
		sql := advice.FindStringSubmatch(answer.Errors)
		if answer.Code != 1 || sql == nil {
			t.Fatalf("migrate up = %+v, want SQL to run", answer)
		}
		installtest.Session(t, s.DSN("superuser"), sql[1])
	}
	s.Leasehold(t, "migrator", "migrate", "up").Must(t)
}

func TestWatchdogEndsOnlyRuntimeConnections(t *testing.T) {
	t.Parallel()
	s := installtest.NewServer(t, &programs, installtest.GuideSQL(t))
	w := s.Install(t)
	reconciler := w.Open("reconciler", nil)
	const dump = "LOCK leasehold.agent_runs IN ACCESS SHARE MODE"
	for _, c := range []struct {
		login, application, sql string
		ended                   bool
	}{
		{"migrator", "pg_dump", dump, false},
		{"auditor", "pg_dump", dump, false},
		{"migrator", "psql", "SELECT FROM leasehold.agent_runs FOR UPDATE", false},
		{"operator", "psql", "SELECT FROM leasehold.agent_runs", false},
		{"migrator", "leasehold migrate host 1", "LOCK leasehold.audit_log", false},
		{"worker", "leasehold worker", "SELECT 1", false}, // a reader gets a minute
		{"worker", "leasehold worker", "SELECT pg_current_xact_id()", true},
		{"worker", "a program of the user's", "SELECT leasehold.acquire_lease(gen_random_uuid(), 'me', 1000, 'w', 100, 6)", true},
	} {
		conn := installtest.Session(t, s.DSN(c.login), `SET application_name = "`+c.application+`"; BEGIN; `+c.sql)
		w.Until("the session is silent", func() bool {
			return w.Number(`SELECT count(*) FROM pg_stat_activity WHERE pid = $1 AND wait_event = 'ClientRead'
				AND xact_start < clock_timestamp() - interval '10 ms'`, conn.PgConn().PID()) == 1
		})
		fleet, err := w.Operator.FleetSessions(t.Context())
		if err != nil || c.login == "migrator" && strings.Contains(fmt.Sprint(fleet), c.application) {
			t.Errorf("fleet = %v, %v; want it without the migrator's %s", fleet, err, c.application)
		}
		if n, err := reconciler.TerminateStuck(t.Context(), time.Millisecond); err != nil || (n > 0) != c.ended {
			t.Errorf("%s as %s: ended %d sessions, %v", c.application, c.login, n, err)
		}
		conn.Close(t.Context())
		w.Until("the session is gone", func() bool {
			return w.Number(`SELECT count(*) FROM pg_stat_activity WHERE pid = $1`, conn.PgConn().PID()) == 0
		})
	}
}
