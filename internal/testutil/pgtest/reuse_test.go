package pgtest

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// borrower returns a function like New, which shares its database with no other test.
func borrower(t *testing.T) func(*testing.T) *DB {
	t.Helper()
	s, free := sharedSite(t), make(chan *reusable, 1)
	t.Cleanup(func() {
		if err := dropAll(free); err != nil {
			t.Error(err)
		}
	})
	return func(t *testing.T) *DB { return s.borrow(t, free) }
}

func execute(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
}

func TestNextTestSeesNothingOfTheOneBefore(t *testing.T) {
	t.Parallel()
	const stateSQL = `SELECT concat_ws(' ', current_user, current_setting('work_mem'), nextval('leasehold.operation_evidence_seq'),
		(SELECT count(*) FROM leasehold.storage_samples), (SELECT count(*) FROM pg_listening_channels()),
		(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))`
	const insert = `INSERT INTO leasehold.storage_samples VALUES ('epoch', 1)`
	type reuse struct{ database, backend bool }
	borrow := borrower(t)
	for sql, want := range map[string]reuse{
		insert: {true, true},
		`SET work_mem = 99; LISTEN x; SELECT pg_advisory_lock(1); SET ROLE leasehold_worker`: {true, true},
		"BEGIN;" + insert: {true, false},
		`ALTER TABLE leasehold.agent_runs DISABLE TRIGGER USER`:  {},
		`GRANT SELECT (input) ON leasehold.agent_runs TO PUBLIC`: {},
		`DROP FUNCTION leasehold.prepared_tools`:                 {},
		`ANALYZE leasehold.agent_runs`:                           {},
	} {
		var names, states []string
		var pids []uint32
		for _, statement := range []string{sql, "SELECT"} {
			passed := t.Run(statement, func(t *testing.T) {
				db := borrow(t)
				conn := db.Conn(t, "")
				state, err := queryText(t.Context(), conn.PgConn(), stateSQL)
				if err != nil {
					t.Fatal(err)
				}
				names, states, pids = append(names, db.Name), append(states, state), append(pids, conn.PgConn().PID())
				execute(t, conn, statement)
			})
			if !passed {
				return
			}
		}
		if got := (reuse{names[0] == names[1], pids[0] == pids[1]}); got != want || states[0] != states[1] {
			t.Errorf("after %s: reused %+v, want %+v; states %q", sql, got, want, states)
		}
	}
}

func TestIdleBackendAdmitsNoClientThatTheServerWouldRefuse(t *testing.T) {
	t.Parallel()
	borrow := borrower(t)
	t.Run("an earlier test", func(t *testing.T) { borrow(t).Conn(t, "worker") })
	db := borrow(t)
	wantRefusal := func(passwordSuffix, code string) {
		t.Helper()
		config, err := pgx.ParseConfig(db.DSN("worker"))
		if err != nil {
			t.Fatal(err)
		}
		config.Password += passwordSuffix
		conn, err := pgx.ConnectConfig(t.Context(), config)
		if err == nil {
			defer conn.Close(context.Background())
		}
		if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != code {
			t.Errorf("got %v, want SQLSTATE %s", err, code)
		}
	}
	wantRefusal("wrong", "28P01")
	execute(t, db.Conn(t, ""), "REVOKE CONNECT ON DATABASE "+db.Name+" FROM PUBLIC")
	wantRefusal("", "42501")
}
