//go:build ci && !race

package cli_test

import (
	"context"
	"os/exec"
	"path"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Each script in testdata runs the real binary on its own database, and checks output, exit codes
// and the audit log.
func TestCommandScripts(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t) // migrate down looks at the sessions
	bin := buildLeasehold(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			tt := env.T().(interface{ FailNow() }).(testing.TB)
			var db *pgtest.DB
			if path.Base(tt.Name()) == "roles" { // a new login is refused while it could reach the databases of other tests
				db = pgtest.NewPrivate(tt, nil)
			} else {
				db = pgtest.New(tt)
			}
			env.Setenv("PATH", bin+":"+env.Getenv("PATH"))
			env.Setenv("LEASEHOLD_DATABASE_DSN", db.DSN("operator"))
			env.Setenv("LEASEHOLD_DATABASE_ROLES_MIGRATOR_DSN", db.DSN(""))
			env.Values["db"] = db
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits":  exits,
			"doubt":  doubt,
			"held":   held,
			"finish": finish,
			"pause":  pause,
			"age":    age,

			"audited": audited,
			"runid":   runID,
			"break":   breakRun,
			"sql":     sql,
		},
	})
}

// exits runs a command and checks its exit code: exits 4 leasehold …
func exits(ts *testscript.TestScript, _ bool, args []string) {
	err := ts.Exec(args[1], args[2:]...)
	code := "0"
	if err != nil {
		code = "1"
	}
	var exit *exec.ExitError
	if ok := asExit(err, &exit); ok {
		code = exit.ProcessState.String()[len("exit status "):]
	}
	if code != args[0] {
		ts.Fatalf("exit code %s, want %s", code, args[0])
	}
}

func asExit(err error, target **exec.ExitError) bool {
	e, ok := err.(*exec.ExitError) //nolint:errorlint // Exec returns it bare
	*target = e
	return ok
}

// sql runs one statement as superuser.
func sql(ts *testscript.TestScript, _ bool, args []string) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, ts.Value("db").(*pgtest.DB).DSN("superuser"))
	ts.Check(err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, args[0])
	ts.Check(err)
}

// open opens a store for a role and closes it when the script ends.
func open(ts *testscript.TestScript, role string) *store.Store {
	db := ts.Value("db").(*pgtest.DB)
	st, err := store.Open(context.Background(), store.Config{DSN: db.DSN(role)})
	ts.Check(err)
	ts.Defer(st.Close)
	return st
}

// lease takes the lease of the one queued run.
func lease(ts *testscript.TestScript) store.Acquired {
	got, err := open(ts, "worker").AcquireRuns(context.Background(), store.AcquireRequest{
		Owners: []protocol.Owner{protocol.NewOwner()}, Workflows: []string{"plan"}, Queues: []string{"default"}, TTL: time.Minute,
	})
	ts.Check(err)
	if len(got) != 1 {
		ts.Fatalf("%d runs are queued", len(got))
	}
	return got[0]
}

// plan makes the queued run plan one operation and returns it.
func plan(ts *testscript.TestScript, step protocol.StepID, capabilities string) store.NewOperation {
	a := lease(ts)
	id, err := protocol.NewOperationID(a.Tenant, a.Lease.RunID, step, 1)
	ts.Check(err)
	body, digest, err := protocol.DigestRequest([]byte(`{"to":"ann"}`))
	ts.Check(err)
	op := store.NewOperation{
		ID: id, StepID: step, EffectVersion: 1, Tool: "mail", Digest: digest, Body: body, Capabilities: []byte(capabilities),
	}
	_, err = open(ts, "worker").PlanStep(context.Background(), a.Lease, a.Revision, step, nil,
		[]store.NewOperation{op}, store.WriteOptions{TTL: time.Minute})
	ts.Check(err)
	return op
}

// held makes the queued run plan one operation that needs approval: held NAME
// sets $NAME to its id.
func held(ts *testscript.TestScript, _ bool, args []string) {
	op := plan(ts, "ask", `{"class":"none","max_request_ms":0,"approval":true}`)
	ts.Setenv(args[0], string(op.ID))
}

// doubt makes the queued run plan one operation that becomes unknown:
// doubt NAME sets $NAME to its id.
func doubt(ts *testscript.TestScript, _ bool, args []string) {
	ctx := context.Background()
	op := plan(ts, "notify", `{"class":"none","max_request_ms":0}`)
	d := open(ts, "dispatcher")
	claims, err := d.ClaimOperations(ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{"mail": 1}, TTL: 10 * time.Millisecond,
	})
	ts.Check(err)
	out, err := d.CompleteOperations(ctx, []store.OperationResult{{
		Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: op.Digest, Status: protocol.OperationUnknown,
		Basis: "unknown", Evidence: []byte(`{"error":"connection reset"}`), Attention: "nobody can ask this tool",
	}})
	ts.Check(err)
	ts.Check(out[0].Err)
	ts.Setenv(args[0], string(op.ID))
}

// runID sets a variable to the id of a task's run: runid NAME TASK.
func runID(ts *testscript.TestScript, _ bool, args []string) {
	task, err := open(ts, "operator").GetTask(context.Background(), protocol.TaskID(args[1]))
	ts.Check(err)
	ts.Setenv(args[0], task.ActiveRunID.String())
}

// breakRun fails the queued run.
func breakRun(ts *testscript.TestScript, _ bool, _ []string) {
	a := lease(ts)
	_, err := open(ts, "worker").FailRun(context.Background(), a.Lease, a.Revision, []byte(`"no such order"`), store.WriteOptions{TTL: time.Minute})
	ts.Check(err)
}

// pause stops the claims of a tool for an hour: pause TOOL.
func pause(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(open(ts, "dispatcher").PauseTool(context.Background(), args[0], time.Hour, "throttled"))
}

// finish completes the queued run, and optionally sets a variable to its id: finish RUN
func finish(ts *testscript.TestScript, _ bool, args []string) {
	a := lease(ts)
	for _, name := range args {
		ts.Setenv(name, a.Lease.RunID.String())
	}
	_, err := open(ts, "worker").CompleteRun(context.Background(), a.Lease, a.Revision, []byte(`{"ok":true}`), store.WriteOptions{TTL: time.Minute})
	ts.Check(err)
}

// age makes all runs three hours older.
func age(ts *testscript.TestScript, _ bool, _ []string) {
	conn, err := pgx.Connect(context.Background(), ts.Value("db").(*pgtest.DB).DSN(""))
	ts.Check(err)
	defer func() { _ = conn.Close(context.Background()) }()
	_, err = conn.Exec(context.Background(), `SET session_replication_role = replica;
		UPDATE leasehold.agent_runs SET created_at = created_at - interval '3 h', finished_at = finished_at - interval '3 h'`)
	ts.Check(err)
}

// audited checks that the audit log has each actor's action once: audited 'ann cancel' …
func audited(ts *testscript.TestScript, _ bool, args []string) {
	conn, err := pgx.Connect(context.Background(), ts.Value("db").(*pgtest.DB).DSN(""))
	ts.Check(err)
	defer func() { _ = conn.Close(context.Background()) }()
	for _, arg := range args {
		var n int
		ts.Check(conn.QueryRow(context.Background(), `SELECT count(*) FROM leasehold.audit_log WHERE actor || ' ' || action = $1 AND reason <> ''`, arg).Scan(&n))
		if n != 1 {
			ts.Fatalf("the audit log has %d of %s", n, arg)
		}
	}
}
