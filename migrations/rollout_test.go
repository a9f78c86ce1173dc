//go:build ci

package migrations_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ownServer starts a private, migrated server and connects as a superuser. Enforce changes roles,
// which are shared by the whole server.
func ownServer(t *testing.T) (dsn string, root *pgx.Conn) {
	t.Helper()
	dsn = pgtest.NewPrivate(t, nil).DSN("")
	root = connect(t, dsn)
	mustExec(t, root, `SET application_name = 'the test'`)
	return dsn, root
}

// oldWorker is a child process that runs beOldWorker.
type oldWorker struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
}

func startOldWorker(t *testing.T, dsn string) *oldWorker {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
	t.Cleanup(stop)
	w := &oldWorker{t: t, cmd: exec.CommandContext(ctx, program)}
	w.cmd.Env = append(os.Environ(), envOldWorker+"="+dsn)
	w.cmd.Stderr = os.Stderr
	if w.in, err = w.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	w.out = bufio.NewScanner(out)
	if err := w.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.stop)
	if got := w.line(); got != "ready" {
		t.Fatalf("the old worker says %q", got)
	}
	return w
}

func (w *oldWorker) line() string {
	w.out.Scan()
	return w.out.Text()
}

// writes makes the worker write once and returns its output.
func (w *oldWorker) writes() string {
	w.t.Helper()
	if _, err := fmt.Fprintln(w.in, "write"); err != nil {
		w.t.Fatal(err)
	}
	return w.line()
}

func (w *oldWorker) stop() {
	_ = w.in.Close() // stop may be called twice
	_ = w.cmd.Wait()
}

var enforced = migrations.EnforceOptions{Actor: "ada", Reason: "the old workers are stopped", Except: []string{"the test"}}

func TestEnforceWaitsForADirectWriterAndRevokesItsAccess(t *testing.T) {
	t.Parallel()
	dsn, root := ownServer(t)
	mustExec(t, root, `SELECT leasehold.submit_task('task-' || i, 'wf') FROM generate_series(1, 3) AS g(i)`)
	mustExec(t, root, `CREATE ROLE old_app NOLOGIN`)
	mustExec(t, root, `CREATE ROLE old_worker LOGIN PASSWORD 'old' IN ROLE old_app`)
	mustExec(t, root, `GRANT USAGE ON SCHEMA leasehold TO old_app`)
	mustExec(t, root, `GRANT SELECT, DELETE, UPDATE (ready) ON leasehold.run_queue TO old_app`)
	old := startOldWorker(t, as(t, dsn, "old_worker", "old"))
	if got := old.writes(); got != "1" {
		t.Fatalf("the old worker took %s", got)
	}

	// The inventory lists the worker and the source of its privilege.
	list, err := migrations.ReadInventory(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(list.Writers); got != "[{old_app false old_app [DELETE UPDATE] [run_queue] false} {old_worker true old_app [DELETE UPDATE] [run_queue] false}]" {
		t.Errorf("writers: %s", got)
	}
	found := false
	for _, s := range list.Sessions {
		if s.Application == "old worker 0.9" {
			found = s.As == "writer" && s.Role == "old_worker" && !s.Since.IsZero()
		}
	}
	if !found {
		t.Errorf("sessions: %+v", list.Sessions)
	}
	if _, err := migrations.CheckRollback(t.Context(), dsn, "old_worker"); !errors.Is(err, migrations.ErrOldWriters) || !strings.Contains(err.Error(), "DELETE, UPDATE run_queue (by old_app)") {
		t.Errorf("CheckRollback before Enforce: %v", err)
	}

	// While the worker is connected, Enforce fails and names it.
	dry := enforced
	dry.DryRun = true
	if would, err := migrations.Enforce(t.Context(), dsn, dry); err != nil || len(would.Statements) != 1 {
		t.Errorf("a dry run: %+v, %v", would, err)
	}
	if _, err := migrations.Enforce(t.Context(), dsn, enforced); !errors.Is(err, migrations.ErrOldWriters) || !errors.Is(err, protocol.ErrConflict) || !strings.Contains(err.Error(), "old worker 0.9") {
		t.Errorf("enforced beside a living old worker: %v", err)
	}
	if got := old.writes(); got != "1" {
		t.Fatalf("after a refusal, the old worker took %s", got)
	}

	// With Drain, Enforce waits for the worker. Later sessions of its login cannot write.
	patient := enforced
	patient.Drain = 30 * time.Second
	type outcome struct {
		migrations.Enforced
		err error
	}
	done := make(chan outcome, 1)
	go func() {
		e, err := migrations.Enforce(t.Context(), dsn, patient)
		done <- outcome{e, err}
	}()
	old.stop()
	got := <-done
	if got.err != nil || len(got.Statements) != 1 {
		t.Fatalf("enforced: %+v, %v", got.Enforced, got.err)
	}
	late := startOldWorker(t, as(t, dsn, "old_worker", "old"))
	if got := late.writes(); got != "42501" {
		t.Errorf("after it was enforced, an old worker got %s", got)
	}
	if left := query[int](t, root, `SELECT count(*) FROM leasehold.run_queue`); left != 1 {
		t.Errorf("%d runs are left in the queue", left)
	}
	audit := query[string](t, root, `SELECT actor || ' ' || action || ' ' || (detail -> 'revoked' ->> 0) FROM leasehold.audit_log WHERE action = 'enforce'`)
	if !strings.HasPrefix(audit, "ada enforce REVOKE INSERT") {
		t.Errorf("audit log: %q", audit)
	}
	// A second call has nothing to revoke, although the late worker is still connected.
	if again, err := migrations.Enforce(t.Context(), dsn, enforced); err != nil || len(again.Statements) != 0 {
		t.Errorf("again: %+v, %v", again, err)
	}
	if roles, err := migrations.CheckRollback(t.Context(), dsn, "old_worker"); err != nil || len(roles) != 0 {
		t.Errorf("CheckRollback after Enforce: %v, %v", roles, err)
	}
}

func TestRevocationAppliesToOpenSessions(t *testing.T) {
	t.Parallel()
	dsn, root := ownServer(t)
	mustExec(t, root, `CREATE ROLE lasting_worker LOGIN PASSWORD 'old'`)
	mustExec(t, root, `GRANT USAGE ON SCHEMA leasehold TO lasting_worker`)
	late := connect(t, as(t, dsn, "lasting_worker", "old"))
	mustExec(t, root, `GRANT SELECT, DELETE ON leasehold.run_queue TO lasting_worker`)
	mustExec(t, late, `DELETE FROM leasehold.run_queue`)
	if _, err := migrations.Enforce(t.Context(), dsn, enforced); !errors.Is(err, migrations.ErrOldWriters) {
		t.Fatalf("enforced beside it: %v", err)
	}
	mustExec(t, root, `REVOKE DELETE ON leasehold.run_queue FROM lasting_worker`)
	var refused *pgconn.PgError
	if _, err := late.Exec(t.Context(), `DELETE FROM leasehold.run_queue`); !errors.As(err, &refused) || refused.Code != "42501" {
		t.Errorf("it wrote: %v", err)
	}
}

// Old programs often log in as a superuser or as the database's owner, which has the migrator's
// privileges.
func TestEnforceTreatsOwnerAndSuperuserSessionsAsWriters(t *testing.T) {
	t.Parallel()
	dsn, root := ownServer(t)
	mustExec(t, root, `CREATE ROLE app LOGIN PASSWORD 'old' IN ROLE leasehold_owner`)
	mustExec(t, root, `ALTER DATABASE `+query[string](t, root, `SELECT quote_ident(current_database())`)+` OWNER TO app`)
	asApp := as(t, dsn, "app", "old")
	old := connect(t, asApp)
	mustExec(t, old, `SET application_name = 'old worker'`)
	mustExec(t, old, `DELETE FROM leasehold.run_queue`)
	for who, dsn := range map[string]string{"a superuser": dsn, "the owner itself": asApp} {
		list, err := migrations.ReadInventory(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Writers) != 1 || list.Writers[0].Role != "app" || list.Writers[0].Migrator != (who == "the owner itself") {
			t.Errorf("writers as %s sees them: %+v", who, list.Writers)
		}
		said := map[string]string{}
		for _, s := range list.Sessions {
			said[s.Application] = s.As
		}
		if said["old worker"] != "writer" || said["the test"] != "superuser" {
			t.Errorf("sessions as %s sees them: %v", who, said)
		}
		if _, err := migrations.Enforce(t.Context(), dsn, enforced); !errors.Is(err, migrations.ErrOldWriters) || !strings.Contains(err.Error(), "old worker") {
			t.Errorf("%s enforced beside it: %v", who, err)
		}
		if _, err := migrations.CheckRollback(t.Context(), dsn, "app"); !errors.Is(err, migrations.ErrOldWriters) {
			t.Errorf("CheckRollback as %s: %v", who, err)
		}
	}
	if err := old.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	patient := enforced
	patient.Drain = 30 * time.Second
	if done, err := migrations.Enforce(t.Context(), asApp, patient); err != nil || len(done.Statements) != 0 {
		t.Errorf("the migrator revoked its own access: %+v, %v", done, err)
	}
	alone := enforced
	alone.Except = nil
	if _, err := migrations.Enforce(t.Context(), asApp, alone); !errors.Is(err, migrations.ErrOldWriters) || !strings.Contains(err.Error(), "the test") {
		t.Errorf("enforced beside a superuser: %v", err)
	}
	if done, err := migrations.Enforce(t.Context(), dsn, patient); err != nil || len(done.Statements) != 1 {
		t.Errorf("a superuser left the owner its right: %+v, %v", done, err)
	}
	if _, err := migrations.CheckRollback(t.Context(), dsn, "app"); err != nil {
		t.Errorf("CheckRollback after Enforce: %v", err)
	}
}

func TestEnforceRevokesOrReportsEveryKindOfWriteGrant(t *testing.T) {
	t.Parallel()
	dsn, root := ownServer(t)
	for _, role := range []string{"by_grant", "by_column", "by_owner", "by_everybody", "no_writer", "granter", "granted"} {
		mustExec(t, root, `CREATE ROLE `+role+` LOGIN`)
	}
	mustExec(t, root, `GRANT INSERT ON leasehold.run_waits TO by_grant`)
	mustExec(t, root, `GRANT UPDATE (reason) ON leasehold.tool_state TO by_column`)
	mustExec(t, root, `GRANT leasehold_owner TO by_owner`)
	mustExec(t, root, `GRANT SELECT ON leasehold.run_waits TO no_writer`)
	mustExec(t, root, `GRANT TRUNCATE ON leasehold.run_waits TO granter WITH GRANT OPTION`)
	mustExec(t, root, `GRANT USAGE ON SCHEMA leasehold TO granter`)
	mustExec(t, root, `SET ROLE granter`)
	mustExec(t, root, `GRANT TRUNCATE ON leasehold.run_waits TO granted`)
	mustExec(t, root, `RESET ROLE`)
	ways := map[string]string{}
	look := func() map[string]string {
		t.Helper()
		list, err := migrations.ReadInventory(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		clear(ways)
		for _, w := range list.Writers {
			ways[w.Role] = w.Via
		}
		return ways
	}
	want := map[string]string{"by_grant": "by_grant", "by_column": "by_column", "by_owner": "leasehold_owner", "granter": "granter", "granted": "granted"}
	if got := look(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("writers: %v, want %v", got, want)
	}
	if _, err := migrations.Enforce(t.Context(), dsn, enforced); err != nil {
		t.Fatal(err)
	}
	if got := look(); len(got) != 0 {
		t.Errorf("after it was enforced: %v", got)
	}
	// A server-wide grant is reported, and the other revocations are rolled back.
	mustExec(t, root, `GRANT pg_write_all_data TO by_everybody`)
	mustExec(t, root, `GRANT INSERT ON leasehold.run_waits TO by_grant`)
	if _, err := migrations.Enforce(t.Context(), dsn, enforced); !errors.Is(err, migrations.ErrOldWriters) || !strings.Contains(err.Error(), "by_everybody (by pg_write_all_data)") {
		t.Errorf("enforced though by_everybody writes: %v", err)
	}
	if got := look(); got["by_grant"] == "" {
		t.Errorf("a refused enforcement took away: %v", got)
	}
	mustExec(t, root, `REVOKE pg_write_all_data FROM by_everybody`)
	mustExec(t, root, `GRANT DELETE ON leasehold.run_queue TO PUBLIC`)
	if got := look(); got["no_writer"] != "PUBLIC" {
		t.Errorf("writers after a grant to PUBLIC: %v", got)
	}
	if _, err := migrations.Enforce(t.Context(), dsn, enforced); err != nil || len(look()) != 0 {
		t.Errorf("after revoking from PUBLIC: %v, %v", ways, err)
	}
	if _, err := migrations.Enforce(t.Context(), dsn, migrations.EnforceOptions{Actor: "ada"}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("without a reason: %v", err)
	}
	if _, err := migrations.CheckRollback(t.Context(), dsn, "nobody_at_all"); !errors.Is(err, protocol.ErrNotFound) {
		t.Errorf("a login that is not there: %v", err)
	}
	if _, err := migrations.CheckRollback(t.Context(), dsn, "postgres"); !errors.Is(err, migrations.ErrOldWriters) {
		t.Errorf("a superuser: %v", err)
	}
}
