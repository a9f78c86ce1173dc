//go:build suite

package export_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

const (
	pageRows = 20
	// recoveryLimit bounds each wait for the next attempt, with default settings too.
	recoveryLimit = 6 * time.Minute
)

type fixture struct {
	*lab.World

	t *testing.T
	// source is the exported database. It stays up during an outage of Leasehold's, so that only a lost claim ends an attempt.
	source               *lab.World
	program, config, dir string
	pause                time.Duration
	// replicas has the running processes. Each name is a role, a space and a number.
	replicas []*lab.Process
	started  int
}

// setup starts a worker, a dispatcher and two reconcilers. An export of the table big then works for at least duration.
// Unless defaults is set, claims and drains take seconds.
func setup(t *testing.T, db *pgtest.DB, duration time.Duration, defaults bool) *fixture {
	t.Helper()
	f := &fixture{World: labtest.On(t, db, &programs), t: t, source: labtest.New(t, &programs), dir: t.TempDir()}
	f.program, f.pause = filepath.Join(t.TempDir(), "export"), 100*time.Millisecond
	example := filepath.Join(programs.Root, "examples/export")
	build := exec.CommandContext(f.Ctx, "go", "build", "-C", example, "-buildvcs=false", "-ldflags=-w", "-o", f.program)
	f.config = filepath.Join(example, "leasehold.yaml")
	if !defaults {
		f.config = f.ConfigFile()
		build.Args = append(build.Args, "-overlay", f.shortenHeartbeat(filepath.Join(example, "export.go")))
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	f.source.Exec(`CREATE TABLE public.big (id bigint PRIMARY KEY, note text); CREATE TABLE public.small AS SELECT 1 AS id`)
	f.source.Exec(`INSERT INTO big SELECT 3 * n, md5(n::text) FROM generate_series(1, $1::int) n`, pageRows*int(duration/f.pause))
	for _, role := range []string{"worker", "dispatcher", "reconciler", "reconciler"} {
		f.start(role).Ready()
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// shortenHeartbeat returns a build overlay that changes the tools' options in the file at path. It also makes an export of the
// table "poison" end its process.
func (f *fixture) shortenHeartbeat(path string) string {
	text, err := os.ReadFile(path)
	f.must(err)
	before, after, found := strings.Cut(string(text), "Resumable: true,")
	if !found {
		f.t.Fatalf("%s declares no resumable tool", path)
	}
	after = strings.Replace(after, "\twanted := ", "if table.Name == `poison` { os.Exit(137) }\nwanted := ", 1)
	changed := f.File(before + "Resumable: true, Heartbeat: 5 * time.Second, MaxRequest: time.Second," + after)
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {path: changed}})
	f.must(err)
	return f.File(string(overlay))
}

func (f *fixture) start(role string, settings ...string) *lab.Process {
	f.started++
	name := fmt.Sprint(role, " ", f.started)
	environ := append([]string{"LEASEHOLD_DATABASE_DSN=" + f.DB.DSN(role), "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0"}, settings...)
	if role != "worker" {
		environ = append(environ, "EXPORT_DIR="+f.dir, "EXPORT_DSN="+f.source.DB.DSN("superuser"), "PGAPPNAME="+name)
	}
	f.replicas = append(f.replicas, f.StartCommand(name, environ, f.program, "process", role, "--config", f.config))
	return f.replicas[len(f.replicas)-1]
}

// replace starts a successor of p, and then ends p with stop.
func (f *fixture) replace(p *lab.Process, stop func(*lab.Process)) {
	f.replicas = slices.DeleteFunc(f.replicas, func(other *lab.Process) bool { return other == p })
	f.start(strings.Fields(p.Name)[0]).Ready()
	stop(p)
}

func (f *fixture) shutDown(p *lab.Process) {
	p.Terminate()
	if code := p.Wait(); code != 0 {
		f.t.Errorf("%s exited with %d", p.Name, code)
	}
}

// exporter returns the process that has read the newest page, which must have the role.
func (f *fixture) exporter(role string) *lab.Process {
	f.t.Helper()
	name := f.source.Text(`SELECT application_name FROM pg_stat_activity
		WHERE datname = current_database() AND application_name ~ '^(dispatcher|reconciler) ' ORDER BY query_start DESC NULLS LAST LIMIT 1`)
	i := slices.IndexFunc(f.replicas, func(p *lab.Process) bool { return p.Name == name })
	if i < 0 || !strings.HasPrefix(name, role) {
		f.t.Fatalf("the export runs in %q, want a running %s", name, role)
	}
	return f.replicas[i]
}

// await waits for a condition, and fails the test if a call enters the inbox meanwhile.
func (f *fixture) await(limit time.Duration, what string, met func() bool) {
	f.t.Helper()
	f.Within(limit, 100*time.Millisecond, what, func() bool {
		if reason := f.Text(`SELECT min(attention) FROM leasehold.tool_operations`); reason != "null" {
			f.t.Fatalf("a call needs an operator: %s", reason)
		}
		return met()
	})
}

// submit starts a run, and returns once the export of its last table has saved progress.
func (f *fixture) submit(tables ...string) (protocol.RunID, protocol.OperationID) {
	var input []string
	for _, name := range tables {
		input = append(input, fmt.Sprintf(`{"name": %q, "page_rows": %d, "pause_ms": %d}`, name, pageRows, f.pause.Milliseconds()))
	}
	run := f.Submit(store.NewTask{Workflow: "export", Input: []byte("[" + strings.Join(input, ",") + "]")})
	op := lab.OpID(run, fmt.Sprint("table-", len(tables)))
	f.awaitProgress(op, 1)
	return run, op
}

// awaitProgress waits until the given attempt, or a later one, saves new progress.
func (f *fixture) awaitProgress(op protocol.OperationID, attempt int) {
	f.t.Helper()
	since := f.Text(`SELECT clock_timestamp()::text`)
	f.await(recoveryLimit, fmt.Sprintf("attempt %d saves progress", attempt), func() bool {
		if row := f.Op(op); protocol.OperationStatus(row.Status).Final() {
			f.t.Fatalf("the export has ended too early: %+v", row)
		}
		return f.Number(`SELECT count(*) FROM leasehold.tool_operations o WHERE operation_id = $1 AND attempts >= $2
			AND progress_at > $3::text::timestamptz AND progress_at > (
			  SELECT max(created_at) FROM leasehold.operation_journal WHERE operation_id = $1 AND kind IN ('claim', 'resend'))`,
			string(op), attempt, since) > 0
	})
}

// interrupt causes a fault that ends op's attempt, and returns how long it took until another attempt saved progress.
func (f *fixture) interrupt(op protocol.OperationID, name string, fault func()) time.Duration {
	f.t.Helper()
	attempt, began := f.Op(op).Attempts, time.Now()
	fault()
	f.awaitProgress(op, attempt+1)
	took := time.Since(began)
	f.t.Logf("%s: attempt %d saved progress %s after it began", name, f.Op(op).Attempts, took.Round(100*time.Millisecond))
	return took
}

func (f *fixture) killDispatcher(op protocol.OperationID) time.Duration {
	f.t.Helper()
	took := f.interrupt(op, "kill", f.exporter("dispatcher").Kill)
	f.replace(f.replicas[slices.IndexFunc(f.replicas, (*lab.Process).Gone)], func(*lab.Process) {})
	return took
}

// freezeReconciler wakes the reconciler after the other one has taken over.
func (f *fixture) freezeReconciler(op protocol.OperationID) {
	f.t.Helper()
	frozen := f.exporter("reconciler")
	f.interrupt(op, "freeze", frozen.Freeze)
	frozen.Thaw()
	f.awaitProgress(op, 0)
}

func (f *fixture) list(path ...string) (names []string) {
	entries, err := os.ReadDir(filepath.Join(f.dir, filepath.Join(path...)))
	f.must(err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// expectComplete waits for the run's success, and compares the files with the table big.
func (f *fixture) expectComplete(run protocol.RunID, op protocol.OperationID, limit time.Duration) {
	f.t.Helper()
	f.await(limit, "the run ends", func() bool { return protocol.RunStatus(f.Run(run).Status).Terminal() })
	var export struct {
		ID    string
		Pages int
	}
	if row := f.Run(run); row.Status != string(protocol.RunSucceeded) {
		f.t.Fatalf("the run has not succeeded: %+v", row)
	}
	f.must(json.Unmarshal([]byte(f.Op(op).Result), &export))
	if names := f.list(); !slices.Equal(names, []string{export.ID}) || len(f.list(export.ID)) != export.Pages {
		f.t.Fatalf("the result is %+v, but the directory has %q", export, names)
	}
	var got []byte
	for _, name := range f.list(export.ID) {
		page, err := os.ReadFile(filepath.Join(f.dir, export.ID, name))
		f.must(err)
		got = append(got, page...)
	}
	if want := f.source.Text(`SELECT string_agg(to_jsonb(big)::text || E'\n', '' ORDER BY id) FROM big`); string(got) != want {
		f.t.Errorf("the files have %d bytes, and differ from the table's %d", len(got), len(want))
	}
}

// cancelAnExport cancels a run during its second export, and returns how long the function took to stop.
func (f *fixture) cancelAnExport() time.Duration {
	f.t.Helper()
	before := f.list()
	run, op := f.submit("small", "big")
	if names := f.list(); len(names) != len(before)+2 {
		f.t.Fatalf("the directory has %q, want two more than %q", names, before)
	}
	began := time.Now()
	cancel := exec.CommandContext(f.Ctx, f.program, "run", "cancel", run.String(), "--actor", "test", "--reason", "test")
	cancel.Env = f.AsOperator()
	if out, err := cancel.CombinedOutput(); err != nil {
		f.t.Fatalf("cancel: %v\n%s", err, out)
	}
	f.await(lab.Limit, "the export is rejected", func() bool { return f.Op(op).Status == string(protocol.OperationFailedFinal) })
	took := time.Since(began)
	f.t.Logf("cancel: the function had removed its work and returned after %s", took.Round(100*time.Millisecond))

	f.await(lab.Limit, "the undos end", func() bool {
		return f.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})
	undos := f.Text(`SELECT string_agg(status || CASE WHEN first_send_at > (
		  SELECT max(created_at) FROM leasehold.operation_journal WHERE operation_id = $1 AND to_status = 'failed_final' AND entry = 0)
		THEN ' afterwards' ELSE ' too early' END, ', ') FROM leasehold.tool_operations WHERE tool_name = 'export.delete'`, string(op))
	if undos != "succeeded afterwards" {
		f.t.Errorf("the undos are %q, want only that of the first export, after the function's return", undos)
	}
	if names := f.list(); !slices.Equal(names, before) {
		f.t.Errorf("the directory has %q, want %q", names, before)
	}
	return took
}
