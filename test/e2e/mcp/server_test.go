//go:build release

package mcp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// serverScene runs the real filesystem server as the entry fs.*. The entry late.* has a command that
// does not exist yet. The model makes the call that its prompt names, and answers with the result.
type serverScene struct {
	*lab.World

	t          *testing.T
	dir        string
	command    string
	late       string
	model      *modeltest.Server
	dispatcher *lab.Process
}

func newServerScene(t *testing.T) *serverScene {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := &serverScene{
		World: labtest.New(t, &programs), t: t, dir: dir,
		command: filepath.Join(install(t), "mcp-server-filesystem"), late: filepath.Join(t.TempDir(), "server"),
	}
	s.model = modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		if r.Turn() > 1 {
			return modeltest.Reply{Text: r.Last()}
		}
		name, arguments, _ := strings.Cut(r.Prompt(), " ")
		return modeltest.Calls(modeltest.Call(name, arguments))
	})
	t.Cleanup(s.model.Close)
	s.dispatcher = start(t, s.World, fmt.Sprintf(`
models: [{name: main, base_url: %q, model: scripted}]
tools:
  - name: fs.*
    kind: mcp
    slots: 2
    config:
      server: {command: %s, args: [%s]}
      timeout: 20s
      trust_annotations: true
      exclude: [move_file]
      capabilities: {once_within: 1h}
    overrides:
      get_file_info: {description: Ours., config: {capabilities: {class: none}}}
      edit_file: {slots: 1, data: {result: {/content: mask}}}
  - name: late.*
    kind: mcp
    config: {server: {command: %s, args: [%s]}, timeout: 20s}
`, s.model.BaseURL, s.command, dir, s.late, t.TempDir()))
	s.Until("the annotations", func() bool { return s.Number(`SELECT count(*) FROM leasehold.tool_annotations`) == 1 })
	return s
}

func (s *serverScene) agent(prompt, rest string) protocol.RunID {
	return s.Submit(store.NewTask{Workflow: "agent", Input: fmt.Appendf(nil, `{"model":"main","prompt":%q,%s}`, prompt, rest)})
}

func (s *serverScene) plan(tool string, request map[string]any) protocol.RunID {
	return s.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "a", Tool: tool, Request: request})})
}

func (s *serverScene) answer(run protocol.RunID) string {
	s.t.Helper()
	s.UntilRun(run, protocol.RunSucceeded)
	return s.Text(`SELECT result ->> 'answer' FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
}

func (s *serverScene) cli(args ...string) string {
	s.t.Helper()
	return s.Leasehold(s.AsOperator(), args...).Must(s.t)
}

func TestOneEntryServesAWholeServer(t *testing.T) {
	t.Parallel()
	s := newServerScene(t)
	s.checkReadOnlyError()
	s.checkManualDecision()
	s.checkApprovals()
	s.checkPlans()
	s.checkLateServer()
	// Each of the dispatcher and the reconciler starts a server only when it needs one.
	if pids := processesUsing(t, s.dir); len(pids) != 1 {
		t.Errorf("the server runs as %v, want one process", pids)
	}
	_, metrics := s.dispatcher.Get("/metrics")
	if !strings.Contains(metrics, `tool="fs.*"`) || !strings.Contains(metrics, `tool="fs.edit_file"`) ||
		strings.Contains(metrics, "fs.invented") || strings.Contains(metrics, "fs.write_file") {
		t.Errorf("the metrics must name only entries with slots of their own:\n%s", metrics)
	}
}

func (s *serverScene) checkReadOnlyError() {
	prompt := fmt.Sprintf(`fs_read_text_file {"path":"%s/missing"}`, s.dir)
	run := s.agent(prompt, `"tools":["fs.*"]`)
	if got := s.answer(run); !strings.Contains(got, "ENOENT") {
		s.t.Errorf("the model was told %q", got)
	}
	if got := s.Text(`SELECT concat(capabilities -> 'read_only', capabilities -> 'once_within_ms') FROM leasehold.tool_operations
		WHERE operation_id = $1`, lab.OpID(run, "turn-1.call-1")); got != "true" {
		s.t.Errorf("read_only and once_within are %q", got)
	}
	requests := s.model.Requests()
	offered := map[string]string{}
	for _, tool := range requests[slices.IndexFunc(requests, func(r modeltest.Request) bool { return r.Prompt() == prompt })].Tools {
		offered[tool.Function.Name] = tool.Function.Description
	}
	if len(offered) < 10 || offered["fs_write_file"] == "" || offered["fs_get_file_info"] != "Ours." || offered["fs_move_file"] != "" {
		s.t.Errorf("the model was offered %v", offered)
	}
}

// checkManualDecision uses a tool whose override wins over its annotation, and one with a data policy.
func (s *serverScene) checkManualDecision() {
	for prompt, seesText := range map[string]bool{
		fmt.Sprintf(`fs_get_file_info {"path":"%s/missing"}`, s.dir):        true,
		fmt.Sprintf(`fs_edit_file {"path":"%s/missing","edits":[]}`, s.dir): false,
	} {
		run := s.agent(prompt, `"tools":["fs.*"]`)
		id := lab.OpID(run, "turn-1.call-1")
		s.Until("manual review", func() bool {
			return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE operation_id = $1 AND attention IS NOT NULL`, id) == 1
		})
		s.cli("operation", "resolve", string(id), "--happened", "--reason", "checked")
		if got := s.answer(run); strings.Contains(got, "do not repeat it. The tool had reported this error: ENOENT") != seesText ||
			!seesText && strings.Contains(got, "ENOENT") {
			s.t.Errorf("%s: the model was told %q", prompt, got)
		}
	}
}

func (s *serverScene) checkApprovals() {
	write := func(file string) string {
		return fmt.Sprintf(`fs_write_file {"path":"%s/%s","content":"x"}`, s.dir, file)
	}
	delegate := func(file string) string { return fmt.Sprintf(`helper {"prompt":%q}`, write(file)) }
	s.agent(write("held-1"), `"tools":["fs.*"],"approve":["fs.write_file"]`)
	s.agent(write("held-2"), `"tools":["fs.write_file"],"approve":["fs.*"]`)
	s.agent(delegate("held-3"), `"approve":["fs.write_file"],"agents":{"helper":{"tools":["fs.*"]}}`)
	s.agent(delegate("held-4"), `"approve":["fs.*"],"agents":{"helper":{"tools":["fs.write_file"]}}`)
	s.Until("four operations to wait for approval", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'approval' AND tool_name = 'fs.write_file'`) == 4
	})
	s.UntilRun(s.agent(write("held-5"), `"tools":["fs.*"],"approve":["fs.write_flie"]`), protocol.RunFailed)
	if written, _ := filepath.Glob(s.dir + "/held-*"); len(written) > 0 {
		s.t.Errorf("written without approval: %v", written)
	}
}

func (s *serverScene) checkPlans() {
	for _, tool := range []string{"fs.invented", "fs.move_file"} {
		run := s.plan(tool, map[string]any{})
		s.UntilRun(run, protocol.RunFailed)
		s.UntilOp(lab.OpID(run, "a"), protocol.OperationFailedFinal)
	}
	s.cli("tool", "pause", "fs.*", "--for", "1h", "--reason", "upgrade")
	run := s.plan("fs.write_file", map[string]any{"path": s.dir + "/planned", "content": "x"})
	s.Until("the pause to be the run's cause", func() bool {
		return strings.Contains(s.cli("run", "show", run.String(), "-o", "json"), "tool fs.write_file is paused")
	})
	// This run's listing shows that the dispatcher has passed the paused call over.
	s.answer(s.agent("none {}", `"tools":["fs.*"]`))
	if op := s.Op(lab.OpID(run, "a")); op.Status != "prepared" {
		s.t.Errorf("during the pause: %+v", op)
	}
	s.cli("tool", "resume", "fs.*", "--reason", "upgraded")
	s.UntilRun(run, protocol.RunSucceeded)
	if raw, err := os.ReadFile(s.dir + "/planned"); err != nil || string(raw) != "x" {
		s.t.Errorf("the file holds %q, %v", raw, err)
	}
}

func (s *serverScene) checkLateServer() {
	run := s.plan("late.list_allowed_directories", map[string]any{})
	s.Until("the server's error to be the run's cause", func() bool {
		return strings.Contains(s.cli("run", "show", run.String(), "-o", "json"), "no such file")
	})
	if err := os.Symlink(s.command, s.late); err != nil {
		s.t.Fatal(err)
	}
	s.UntilRun(run, protocol.RunSucceeded)
	if got := s.Text(`SELECT resolved_by FROM leasehold.tool_operations WHERE operation_id = $1`, lab.OpID(run, "a")); got != "retry" {
		s.t.Errorf("resolved by %s, want the reconciler's resend", got)
	}
}
