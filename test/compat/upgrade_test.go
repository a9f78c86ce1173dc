//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/lab"
)

// upgrade is a site on which the release leaves runs in flight, and the working tree finishes them.
type upgrade struct {
	site
	t     *testing.T
	model *scriptedModel
	// outcomes has the expected end of each task, and intents the expected effects.
	outcomes map[protocol.TaskID]string
	intents  map[string]int
}

// A scenario starts runs with the release, and returns when they wait.
type scenario func(*upgrade) continuation

// continuation is the rest of a scenario. Either function may be nil.
type continuation struct {
	// offline runs after the release's processes have stopped, and resume after the new ones have started.
	offline, resume func()
}

// run takes scenarios through the upgrade, and checks their outcomes and effects. It also replays
// the release's runs of the Go workflows, if there are any.
func (u *upgrade) run(scenarios []scenario, workflows []workflow.Workflow) {
	t := u.t
	processes := u.old.start()
	export := t.TempDir()
	u.archiveFinishedRuns(export)
	var rest []continuation
	for _, start := range scenarios {
		rest = append(rest, start(u))
	}
	stop(t, processes[2], processes[1], processes[0]) // the worker first: short waits are running
	for _, c := range rest {
		if c.offline != nil {
			c.offline()
		}
	}
	if len(workflows) > 0 {
		u.old.replayExport(workflows)
		u.old.checkRuns(workflows)
	}

	u.new.migrate()
	u.new.start()
	for _, c := range rest {
		if c.resume != nil {
			c.resume()
		}
	}
	for _, task := range slices.Sorted(maps.Keys(u.outcomes)) {
		u.new.checkOutcome(task, u.outcomes[task])
	}
	u.checkEffects(t, u.intents)
	u.new.cli("doctor")
	u.new.archiveAll(export) // continues the release's export
	u.old.cli("archive", "verify", export)
}

// newUpgrade installs a release with a scripted model. config is as for newSite.
func newUpgrade(t *testing.T, release *tree, config string) *upgrade {
	t.Helper()
	model := newScriptedModel(t)
	s := newSite(t, release, config+fastTiming+fmt.Sprintf("models: [{name: main, base_url: %q, model: scripted}]\n", model.url))
	s.tool.Change(func(f *lab.Tool) { f.Reply = replyWithIntent })
	return &upgrade{s, t, model, map[protocol.TaskID]string{}, map[string]int{}}
}

func replyWithIntent(a *lab.Arrival) json.RawMessage {
	return fmt.Appendf(nil, `{"id": %q, "undo": %q}`, intentOf(*a), intentOf(*a)+"-undone")
}

// expect sets a task's outcome, and the intents that must have exactly one effect.
func (u *upgrade) expect(task protocol.TaskID, outcome string, intents ...string) {
	u.outcomes[task] = outcome
	for _, intent := range intents {
		u.intents[string(task)+"/"+intent] = 1
	}
}

// archiveFinishedRuns has the release archive and export a task with signals and several runs.
func (u *upgrade) archiveFinishedRuns(export string) protocol.RunID {
	run := u.old.create("archived", "continued", `{Rounds: 1}`)
	u.old.signal("archived", "deposit", "8")
	u.old.awaitOutcome("archived")
	u.old.archiveAll(export)
	u.intents["archived/balance-8"] = 1
	return run
}

// replayExport replays the release's `run export` with the working tree's workflowtest.
func (v version) replayExport(workflows []workflow.Workflow) {
	var runs strings.Builder
	for _, wf := range workflows {
		runs.WriteString(v.cli("run", "export", "--workflow", wf.Name()))
	}
	file := filepath.Join(v.t.TempDir(), "runs.jsonl")
	writeFile(v.t, file, runs.String())
	workflowtest.Replay(v.t, file, workflows...)
}

// checkRuns runs the working tree's check on the schema of the newest release, as before a deploy.
func (v version) checkRuns(workflows []workflow.Workflow) {
	if v.tree != latest {
		return
	}
	for _, wf := range workflows {
		var out strings.Builder
		args := []string{"run", "check", "--workflow", wf.Name(), "--set", "database.dsn=" + v.DB.DSN("auditor")}
		code := cli.Main(v.t.Context(), args, cli.Streams{Out: &out, Err: &out}, runner.Program{Workflows: workflows})
		if code != cli.ExitOK || !strings.Contains(out.String(), " 0 cannot tell") {
			v.t.Errorf("run check exits with %d for unchanged code:\n%s", code, &out)
		}
	}
}

func (v version) signal(task protocol.TaskID, name, data string, flags ...string) {
	v.t.Helper()
	v.cli(slices.Concat([]string{"run", "signal", string(task), name, "--data", data}, flags)...)
}

func (v version) approve(task protocol.TaskID, step string) {
	v.t.Helper()
	v.cli("operation", "approve", string(lab.OpID(v.ActiveRun(task), step)), "--reason", "test")
}

// awaitApproval waits until a call of the task needs approval, and returns its id.
func (v version) awaitApproval(task protocol.TaskID) (id string) {
	v.t.Helper()
	run := v.ActiveRun(task)
	v.poll(fmt.Sprintf("task %s needs an approval", task), func() bool {
		id = v.Text(`SELECT min(operation_id) FROM leasehold.tool_operations WHERE run_id = $1 AND hold = 'approval' AND status = 'prepared'`, run.String())
		return id != "null"
	})
	v.awaitParked(run)
	return id
}

func (v version) journalFormat(run protocol.RunID) int64 {
	v.t.Helper()
	return v.Number(`SELECT journal_format FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
}

// awaitWaiting waits until the task's run is parked for the signal or child that event names.
func (v version) awaitWaiting(task protocol.TaskID, event string) {
	v.t.Helper()
	v.poll(fmt.Sprintf("task %s waits for %s", task, event), func() bool {
		return v.Number(`
			SELECT count(*) FROM leasehold.agent_tasks t
			JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
			JOIN leasehold.run_journal j ON (j.run_id, j.revision) = (r.run_id, r.revision)
			WHERE t.task_id = $1 AND j.kind = 'park' AND j.payload->'events' ? $2`, string(task), event) == 1
	})
}

// awaitOutcome waits until the task has ended, and returns its status with the result of a success.
// It also returns when the task's run is blocked.
func (v version) awaitOutcome(task protocol.TaskID) (outcome string) {
	v.t.Helper()
	v.poll(fmt.Sprintf("task %s ends", task), func() bool {
		outcome = v.Text(`
			SELECT (SELECT CASE WHEN r.status IN ('succeeded', 'failed', 'cancelled') THEN concat_ws(' ', r.status, r.result)
			  ELSE (SELECT 'blocked ' || (payload->>'blocked') FROM leasehold.run_journal j
			        WHERE j.run_id = r.run_id AND j.kind = 'park' AND payload ? 'blocked' LIMIT 1) END
			FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id WHERE t.task_id = $1)`, string(task))
		return outcome != "null"
	})
	return outcome
}

func (v version) checkOutcome(task protocol.TaskID, want string) {
	v.t.Helper()
	got := v.awaitOutcome(task)
	if got != want {
		v.t.Errorf("task %s: %s, want %s", task, got, want)
	}
}

// poll is Until with fewer queries, which leaves the CPU to the other tests.
func (v version) poll(what string, met func() bool) {
	v.t.Helper()
	v.Within(lab.Limit, 50*time.Millisecond, what, met)
}
