//go:build ci

package cli_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/control/archivefile"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// export is one resumable call, with an undo, on a real worker, dispatcher and reconciler.
type export struct {
	*served

	id, runID string
	// orders tells the running attempt to save some JSON as its progress, or to fail if the order is empty.
	orders        chan string
	newReconciler func() (stop func() error)
}

func (x *export) check(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// startExport returns once the first attempt is running. It starts no reconciler.
func startExport(t *testing.T) *export {
	t.Helper()
	x := &export{served: serve(t), orders: make(chan string)}
	log := slog.New(slog.DiscardHandler)
	factory := functool.New("export", functool.Options{Resumable: true, Timeout: time.Hour, Heartbeat: 5 * time.Second, MaxRequest: time.Millisecond}, x.work)
	adapter, caps, err := factory.New("export", factory.Config(), tools.Deps{Logger: log})
	x.check(err)
	registry := ledgertest.Registry(t, tools.Tool{Name: "export", Kind: "func", Adapter: adapter, Capabilities: caps, Slots: 1})
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter = 50*time.Millisecond, time.Millisecond
	cfg.Tools = map[string]tools.Capabilities{"export": caps, "remove": {Class: tools.ClassNone, MaxRequestMS: 1000}}
	report := workflow.Define("report", func(ctx context.Context, run *workflow.Run, in struct{}) (string, error) {
		tool := workflow.Tool[struct{}, string]{Name: "export", Compensate: &workflow.Compensation{Tool: "remove", Request: in}}
		return tool.Call(ctx, run, "rows", in)
	})
	w, err := worker.New(cfg, x.Worker, []workflow.Workflow{report, compensation.New()}, log, worker.Metrics{})
	x.check(err)
	ledgertest.Run(t, w)
	d, err := dispatcher.New(dispatcher.DefaultConfig(), x.Dispatcher, registry, log, dispatcher.Hooks{})
	x.check(err)
	ledgertest.Run(t, d)
	x.newReconciler = func() func() error {
		cfg := reconciler.DefaultConfig()
		cfg.RetryBase, cfg.RetryCap = 10*time.Millisecond, 20*time.Millisecond
		r, err := reconciler.New(cfg, x.Reconciler, registry, log, reconciler.Hooks{})
		x.check(err)
		return ledgertest.Run(t, r)
	}
	created, err := x.Operator.CreateTasks(t.Context(), store.Actor{Name: "ann"}, []store.NewTask{{TaskID: "report", Workflow: "report", Input: []byte(`{}`)}})
	x.check(err)
	x.runID = created[0].RunID.String()
	x.id = "default/" + x.runID + "/rows/1"
	x.await(`status = 'dispatching' AND EXISTS (SELECT FROM leasehold.run_waits)`)
	return x
}

func (x *export) work(ctx context.Context, _ struct{}) (string, error) {
	for {
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-x.t.Context().Done():
			return "", errors.New("the test has ended")
		case order := <-x.orders:
			if order == "" {
				return "", errors.New("disk is full")
			}
			if err := functool.SaveProgress(ctx, json.RawMessage(order)); err != nil {
				return "", err
			}
		}
	}
}

func (x *export) await(condition string) {
	x.t.Helper()
	x.Until(condition, func() bool {
		return x.Text(`SELECT count(*)::text FROM leasehold.tool_operations o WHERE tool_name = 'export' AND `+condition) == "1"
	})
}

func (x *export) order(order string) {
	x.t.Helper()
	select {
	case x.orders <- order:
	case <-time.After(time.Minute):
		x.t.Fatal("no attempt is running")
	}
}

// age moves the call's history into the past, and leaves its claim as it is.
func (x *export) age(by string) {
	x.rewrite(`UPDATE leasehold.tool_operations SET unknown_since = unknown_since - interval '` + by + `', progress_at = progress_at - interval '` + by + `';
	  UPDATE leasehold.operation_journal SET created_at = created_at - interval '` + by + `'`)
}

// expectAlerts checks what a reconciler and doctor report. overdue is empty if no run should be announced as stuck.
func (x *export) expectAlerts(unknown int64, overdue store.CauseKind) store.LedgerStats {
	x.t.Helper()
	stats, err := x.Reconciler.LedgerStats(x.t.Context())
	x.check(err)
	if stats.UnknownByTool["export"] != unknown || unknown == 0 && stats.OldestUnknown != 0 {
		x.t.Errorf("unknown: %v, oldest %s; want %d", stats.UnknownByTool, stats.OldestUnknown, unknown)
	}
	var facts []dbquery.RunFacts
	x.check(x.Reconciler.Pool().QueryRow(x.t.Context(), `SELECT facts FROM leasehold.survey_runs()`).Scan(&facts))
	run, err := protocol.ParseRunID(x.runID)
	x.check(err)
	if got := causes.NewSurvey(facts, store.LiveWorkers{}).Overdue[run].Kind; got != overdue {
		x.t.Errorf("the overdue cause is %q, want %q", got, overdue)
	}
	return stats
}

func (x *export) expectDoctor(want string) {
	x.t.Helper()
	_, out, said := x.run("doctor", "--config", x.config, "-o", "json")
	if found := regexp.MustCompile(`unknown since .* rounds`).MatchString(out); found != (want == "old") || out == "" {
		x.t.Errorf("doctor: want %s:\n%.3000s%s", want, out, said)
	}
}

func (x *export) expectCalmPages(texts ...string) {
	x.t.Helper()
	alarm := regexp.MustCompile(`class="[^"]*\b(warn|bad|error)\b[^"]*".{0,80}`)
	for _, path := range []string{"/runs/" + x.runID, "/operations/" + x.id, "/operations"} {
		if found := alarm.FindString(x.expect("console", path, 200, texts...)); found != "" {
			x.t.Errorf("%s has %s", path, found)
		}
	}
}

func (x *export) callStatus() string {
	return x.Text(`SELECT leasehold.call_status(o, true, o.run_id, 'running', false) FROM leasehold.tool_operations o WHERE tool_name = 'export'`)
}

func TestResumableCallIsInProgressAcrossAnInterruption(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.order(`"<b>a\u202eb"`)
	x.await(`progress IS NOT NULL`)
	x.expect("remote-cli", "run show -o table report", 200, "call to export is running", `running; progress "`, "!\u202e", "!cause")
	x.expectCalmPages("progress &#34;", "!<b>a")

	x.order("42")
	x.order("")
	x.await(`status = 'unknown'`)
	x.rewrite(`UPDATE leasehold.tool_operations SET unknown_since = now() - interval '10 hours', next_attempt_at = now() + '1 min'`)
	x.expect("cli", "run show -o table report", 200, "was interrupted, and goes on at", "interrupted, goes on in", "progress 42", "!cause", "!unknown")
	x.expectCalmPages("nterrupted, goes on in")
	x.expectAlerts(0, "")
	x.expectDoctor("nothing")

	x.rewrite(`UPDATE leasehold.tool_operations SET next_attempt_at = now() - interval '20 min'`)
	x.expect("cli", "run show -o table report", 200, "no reconciler has checked", "goes on when a reconciler takes it")
	x.expectAlerts(1, store.CauseNoReconciler)
	if got := x.callStatus(); got != "unknown" {
		t.Errorf("/mcp reports an overdue call as %s", got)
	}

	x.newReconciler()
	x.order("43")
	x.await(`progress = '43'`)
	for _, via := range []string{"cli", "remote-cli"} {
		x.expect(via, "run show -o table report", 200, "in progress", "running; progress 43, saved ", "!cause", "!unknown", "!disk is full", "!next ")
		x.expect(via, "operation show -o table "+x.id, 200, "export (resumable)", "running; progress 43", "!decisions", "!unknown for")
		x.expect(via, "operation list -o table", 200, "in progress", "running; progress 43")
		x.expect(via, "operation list -o tsv", 200, "\tunknown\texport\tdeterministic_id\t", "!progress")
	}
	x.expect("api", "/runs/"+x.runID+"/steps", 200, `"status":"unknown"`, `"resumable":{"running":true,"in_progress":true,"progress":43,"progress_at":"`)
	x.expectCalmPages("unning; progress 43", "!Mark failed")
	if stats := x.expectAlerts(0, ""); stats.ResumingByTool["export"] != 1 {
		t.Errorf("resuming: %v", stats.ResumingByTool)
	}
	x.expectDoctor("nothing")
	if got := x.callStatus(); got != "pending" {
		t.Errorf("/mcp reports a running call as %s", got)
	}

	x.age("1 hour")
	x.expect("cli", "run show -o table report", 200, "is running, but has saved no new progress for 1h")
	x.expectAlerts(0, store.CauseNoProgress)

	x.order("44")
	x.await(`progress = '44'`)
	x.Cancel(protocol.OperationID(x.id))
	x.await(`EXISTS (SELECT FROM leasehold.agent_runs WHERE workflow = 'compensation' AND status = 'running')`)
	x.expect("cli", "run show -o table report", 200, "the run's undos wait until it has stopped and cleaned up")
	x.expect("cli", "run list -o table", 200, "undo waits for step rows: call to export has yet to stop and clean up")
}

func TestResumableCallThatWaitsForASlotRaisesNoAlert(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.newReconciler()
	x.order("")
	x.await(`attempts = 2`)
	_, err := x.Operator.CreateTasks(t.Context(), store.Actor{Name: "ann"}, []store.NewTask{{TaskID: "second", Workflow: "report", Input: []byte(`{}`)}})
	x.check(err)
	x.await(`status = 'dispatching'`)
	// Both attempts are reading orders, so end the second call's claim instead.
	x.rewrite(`UPDATE leasehold.tool_operations SET dispatch_until = now() - interval '1 hour' WHERE status = 'dispatching'`)
	x.await(`attempts = 1 AND status = 'unknown'`)
	x.rewrite(`UPDATE leasehold.tool_operations SET next_attempt_at = now() - interval '20 min' WHERE attempts = 1`)
	x.expect("cli", "run show -o table second", 200, "waits for a free slot", "raise the tool's slots", "!no reconciler")
	x.expectAlerts(0, "")
}

func TestResumableCallThatNeverSavesIsVisibleButRaisesNoAlert(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.age("2 hours")
	x.expect("cli", "run show -o table report", 200, "has run for 2h", "without saving any progress")
	x.expectAlerts(0, "")
	x.order(`1`)
	x.await(`progress = '1'`)
	x.expect("cli", "run show -o table report", 200, "!cause")
	x.age("1 hour")
	x.expectAlerts(0, store.CauseNoProgress)
}

func TestResumableCallThatKeepsFailingAlertsAndShowsItsError(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.newReconciler()
	for range 3 {
		x.order("")
	}
	x.await(`attempts = 4`)
	x.rewrite(`UPDATE leasehold.tool_operations SET unknown_since = unknown_since - interval '10 hours';
	  UPDATE leasehold.operation_journal j SET created_at = created_at - interval '2 hours'
	  WHERE revision < (SELECT revision FROM leasehold.tool_operations)`)
	x.expect("cli", "run show -o table report", 200, "has failed 3 times without progress", "disk is full", "!in progress")
	if stats := x.expectAlerts(1, store.CauseRetrying); stats.OldestUnknown.Round(time.Hour) != 2*time.Hour {
		t.Errorf("its age is %s, want the 2h since its first failure", stats.OldestUnknown)
	}
	x.expectDoctor("old")
	x.order("1")
	x.await(`progress = '1'`)
	x.expectAlerts(0, "")
}

func TestResumableCallThatKeepsCrashingNeedsOnlyAResend(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.order("")
	x.await(`status = 'unknown'`)
	x.rewrite(`INSERT INTO leasehold.operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision, basis, trusted)
	  SELECT operation_id, revision + n, 'resend', 'unknown', 'unknown', gen_random_uuid(), revision + n, 'unknown', true
	  FROM leasehold.tool_operations, generate_series(1, 5) n;
	  UPDATE leasehold.tool_operations SET revision = revision + 5, attempts = 6, last_send_until = now()`)
	stop := x.newReconciler()
	x.await(`attention IS NOT NULL`)
	x.check(stop())
	x.rewrite(`UPDATE leasehold.tool_operations SET reconcile_owner = NULL, reconcile_until = NULL`)
	const advice = "Check the exit and memory"
	x.expect("cli", "run show -o table report", 200, "keep ending their process", advice, "!goes on in", "!goes on when")
	x.expect("cli", "operation show -o table "+x.id, 200, advice, "the call goes on from its last progress", "!--accept-duplicate")
	x.expect("console", "/inbox", 200, advice)
	x.expectAlerts(1, "")
	x.expect("cli", "operation resend "+x.id+" --reason fixed", 200)
	x.newReconciler()
	x.order("1")
}

func TestResumableCallIsStoppedThroughEachInterface(t *testing.T) {
	t.Parallel()
	x := startExport(t)
	x.newReconciler()
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		x.order("7")
		x.expect("console", "/operations/"+x.id, 200, "leasehold operation stop", "!already stopped")
		x.expect(via, cmp.Or(map[string]string{
			"api":     "/operations/" + url.PathEscape(x.id) + `/stop {"reason":"load"}`,
			"console": "/decide act=stop&reason=load&operation=" + x.id,
		}[via], "operation stop --reason load "+x.id), 200)
		x.await(`attention IS NOT NULL AND next_attempt_at IS NULL AND leasehold.in_flight_until(o) < now()`)
		x.expect("cli", "operation show -o table "+x.id, 200, "stopped; progress 7", "an operator has stopped it", "--keep-effects")
		x.expect("console", "/inbox", 200, "an operator has stopped it")
		x.expect("cli", "operation resend --reason over "+x.id, 200)
	}
	x.order("8")
	x.expect("cli", "run cancel report --keep-effects --reason done", 200, "stop")
	x.await(`next_attempt_at > now() + interval '1 hour'`)
	x.expect("cli", "operation list --status unknown", 200, x.id)
	x.expect("console", "/inbox", 200, "!an operator has stopped it")
	x.expectAlerts(0, "")
	x.age("2 days")
	x.expectDoctor("recent")
}

func TestProgressIsOnlyAnIntegerUnderALaterDataPolicy(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]string{
		"of the operation": `UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden":{"result":["/name"]}}'`,
		"of the tool": `DELETE FROM leasehold.tool_rules; INSERT INTO leasehold.tool_rules (tool_name, rules, required)
		  VALUES ('export', '{"protected":[{"part":"result","field":"/name","action":"encrypt"}]}', '{}')`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := startExport(t)
			x.order(`{"after":"Erika"}`)
			x.order("")
			x.await(`status = 'unknown'`)
			x.expect("cli", "run show -o table report", 200, "Erika")
			x.rewrite(policy)
			x.expect("cli", "run show -o table report", 200, "progress (hidden)", "!Erika")
			x.expect("remote-cli", "operation list -o json", 200, "$masked", "!Erika")
			x.expect("console", "/operations/"+x.id, 200, "!Erika")
			x.rewrite(`UPDATE leasehold.tool_operations SET progress = '7'`)
			x.expect("cli", "run show -o table report", 200, "progress 7,")
		})
	}
}

func TestExportedArchiveHasProgressAndVerifiesOffline(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := s.Plan("export", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{}`)[0]
	s.Succeed("export")
	s.Cancel(id)
	s.rewrite(`UPDATE leasehold.tool_operations SET progress = '"cursor-7"', progress_at = now()`)
	s.archive()
	s.rewrite(`UPDATE leasehold.archived_tasks SET archived_at = archived_at - interval '1 day'`)
	dir := t.TempDir()
	s.expect("cli", "archive export --to "+dir, 200)
	s.expect("cli", "archive verify "+dir, 200)
	offline, err := archivefile.Verify(dir, func([]archivefile.Task) error { return nil })
	if err != nil || offline.Tasks != 1 || len(offline.Faults) > 0 {
		t.Fatalf("without the database: %+v, %v", offline, err)
	}
	packed, err := os.ReadFile(filepath.Join(dir, "archive-000001.ndjson.gz"))
	if err != nil {
		t.Fatal(err)
	}
	file, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := io.ReadAll(file)
	if err != nil || !bytes.Contains(rows, []byte("cursor-7")) {
		t.Errorf("the export lacks the progress: %v\n%s", err, rows)
	}
}

func TestToolListCallsAToolResumable(t *testing.T) {
	t.Parallel()
	s := serve(t)
	program := runner.Builtins()
	program.Tools = append(program.Tools, functool.New("export", functool.Options{Resumable: true, Timeout: time.Hour},
		func(context.Context, struct{}) (string, error) { return "", nil }))
	config := s.file("export.yaml", "database: {dsn: '"+s.DB.DSN("operator")+"'}\ntools: [{name: export, kind: func}]\n")
	for format, want := range map[string]string{"table": `func +resumable`, "tsv": `func\tdeterministic_id`, "json": `"resumable": ?true`} {
		var out strings.Builder
		code := cli.Main(t.Context(), []string{"tool", "list", "-o", format, "--config", config}, cli.Streams{Out: &out, Err: &out}, program)
		if code != 0 || !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("%s: exit code %d, want %s:\n%s", format, code, want, &out)
		}
	}
}
