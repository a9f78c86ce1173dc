//go:build release

package mcp_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// holdWriteSQL makes the write with revision N of the task "write-N" wait for the advisory lock N.
const holdWriteSQL = `
CREATE FUNCTION public.hold_write() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET lock_timeout = 0 AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(4711, NEW.revision::integer) FROM leasehold.agent_runs
  WHERE run_id = NEW.run_id AND task_id = 'write-' || NEW.revision;
  RETURN NULL;
END $$;
CREATE TRIGGER hold_write AFTER INSERT ON leasehold.run_journal FOR EACH ROW EXECUTE FUNCTION public.hold_write()`

const heldSQL = `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND classid = 4711 AND objid = $1 AND NOT granted
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`

// agentScene runs agents whose prompt is their task id. Each appends three lines to its own file,
// which no retry could do harmlessly, and makes one call to an HTTP tool that cannot deduplicate.
type agentScene struct {
	*lab.World

	t      *testing.T
	dir    string
	config string
	model  *modeltest.Server
	pay    *lab.Tool
	// interrupted is set once a reply has stalled for the task "midway".
	interrupted atomic.Bool
	// conversation makes each task a conversation, whose second message causes a fourth line.
	conversation bool
}

// newAgentScene takes further keys of the model.
func newAgentScene(t *testing.T, modelKeys string) *agentScene {
	t.Helper()
	commands := install(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := &agentScene{World: labtest.New(t, &programs), t: t, dir: dir, pay: lab.NewTool(t)}
	s.model = modeltest.Start(s.reply)
	t.Cleanup(s.model.Close)
	s.config = s.File(lab.BaseSettings + fmt.Sprintf(`
models: [{name: main, base_url: %q, model: scripted, %s}]
tools:
  - name: files.edit
    kind: mcp
    config: {server: {command: %s/mcp-server-filesystem, args: [%s]}, tool: edit_file, timeout: 20s}
  - name: pay
    kind: http
    config: {url: %q, timeout: 20s, capabilities: {class: none, max_request: 20s}}
`, s.model.BaseURL, modelKeys, commands, dir, s.pay.URL+"/effects"))
	s.Override(map[string]string{
		"dispatcher.claim_ttl": "60s", "reconciler.claim_ttl": "60s", "dispatcher.drain_timeout": "21s", "reconciler.drain_timeout": "21s",
		"log.level": "info",
	})
	s.Start("dispatcher", lab.WithFile(s.config))
	s.Start("reconciler", lab.WithFile(s.config))
	s.Exec(holdWriteSQL)
	return s
}

// reply adds text and reasoning, which must come back with every later request, whichever worker sends it.
func (s *agentScene) reply(r modeltest.Request) modeltest.Reply {
	for i, m := range r.Messages {
		if m.Role == "assistant" && m.Reasoning != "Thinking of "+r.Prompt() {
			s.t.Errorf("%s: message %d has the reasoning %q", r.Prompt(), i, m.Reasoning)
		}
	}
	reply := s.decide(r)
	reply.Text, reply.Reasoning = cmp.Or(reply.Text, "I will go on"), "Thinking of "+r.Prompt()
	if r.Prompt() == "midway" && r.Turn() == 2 && !s.interrupted.Swap(true) {
		reply.Pause = make(chan struct{})
	}
	return reply
}

func (s *agentScene) decide(r modeltest.Request) modeltest.Reply {
	task, isChild := strings.CutPrefix(r.Prompt(), "child of ")
	edit := modeltest.Call("files_edit", fmt.Sprintf(`{"path":%q,"edits":[{"oldText":"END","newText":"effect\nEND"}]}`, filepath.Join(s.dir, task)))
	if isChild && r.Turn() == 1 {
		return modeltest.Calls(edit)
	} else if isChild {
		return modeltest.Reply{Text: "edited"}
	}
	var committed int
	err := s.Probe.QueryRow(s.Ctx, `SELECT count(*) FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id)
		WHERE r.task_id = $1 AND j.step_id LIKE $2 AND NOT j.payload -> 'do' ? 'failure'`, task, fmt.Sprintf("turn-%d.%%reply", r.Turn())).Scan(&committed)
	if err != nil || committed > 0 {
		s.t.Errorf("%s: turn %d was requested after its reply was committed (%v)", task, r.Turn(), err)
	}
	switch r.Turn() {
	case 1:
		return modeltest.Calls(edit, modeltest.Call("pay", `{}`), modeltest.Call("invented", `{}`))
	case 2, 5:
		return modeltest.Calls(edit)
	case 3:
		return modeltest.Calls(modeltest.Call("helper", fmt.Sprintf(`{"prompt":"child of %s"}`, task)))
	}
	return modeltest.Reply{Text: "done"}
}

// submit creates a task in a queue of its own name.
func (s *agentScene) submit(task string) protocol.RunID {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, task), []byte("END\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	run := s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "agent", Queue: task, Input: fmt.Appendf(nil,
		`{"model":"main","prompt":%q,"conversation":%t,"tools":["files.edit","pay"],"agents":{"helper":{"tools":["files.edit"]}}}`, task, s.conversation)})
	if s.conversation {
		for _, message := range []string{`{"text":"once more"}`, `{"end":true}`} {
			signal := store.Signal{TaskID: protocol.TaskID(task), Name: "message", Data: []byte(message)}
			if _, err := s.Operator.SendSignal(s.Ctx, signal, store.Actor{Name: "test"}); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	return run
}

// expected returns the edits and the turns of an undisturbed task.
func (s *agentScene) expected() (edits, turns int) {
	if s.conversation {
		return 4, 6
	}
	return 3, 4
}

func (s *agentScene) worker(options ...lab.Option) *lab.Process {
	return s.Start("worker", append(options, lab.WithFile(s.config), lab.Set("database.max_conns", "2"))...)
}

func TestAgentSurvivesAStopAfterEveryWrite(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		modelKeys            string
		freeze, conversation bool
	}{
		"kill chat stream":            {modelKeys: "stream: true"},
		"kill responses conversation": {modelKeys: "api: responses", conversation: true},
		"kill anthropic":              {modelKeys: "api: anthropic"},
		"freeze chat":                 {modelKeys: "api: chat", freeze: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newAgentScene(t, tt.modelKeys)
			s.conversation = tt.conversation
			reference := s.worker(lab.Set("worker.queues", "undisturbed"), lab.LongLeases())
			runs := map[string]protocol.RunID{"undisturbed": s.submit("undisturbed")}
			writes := int(s.UntilRun(runs["undisturbed"], protocol.RunSucceeded).Revision)
			reference.Kill()
			s.checkDescription()

			// Each group waits for its leases to expire. Frozen workers keep their connections, so their groups are small.
			group := writes
			if tt.freeze {
				group = 6
			}
			runs["midway"] = s.killDuringReply()
			for first := 1; first <= writes; first += group {
				maps.Copy(runs, s.stopAfterWrites(first, min(first+group-1, writes), tt.freeze))
			}
			s.checkTakeoverOfReply(runs["midway"])
			s.checkEffects(runs)
		})
	}
}

// stopAfterWrites starts a run for each of these revisions, stops its worker there, and lets
// another worker finish them all.
func (s *agentScene) stopAfterWrites(first, last int, freeze bool) map[string]protocol.RunID {
	runs := map[string]protocol.RunID{}
	var frozen []*lab.Process
	for n := first; n <= last; n++ {
		task := fmt.Sprint("write-", n)
		runs[task] = s.submit(task)
		// The worker stops while its write is in flight. The write then commits.
		release := s.Hold(`SELECT pg_advisory_xact_lock(4711, $1)`, n)
		victim := s.worker(lab.Named(task), lab.Set("worker.queues", task))
		s.Until(task+" to be held", func() bool { return s.Number(heldSQL, n) > 0 || s.Run(runs[task]).Status == "succeeded" })
		if freeze {
			victim.Freeze()
			frozen = append(frozen, victim)
		} else {
			victim.Kill()
		}
		release()
	}
	survivor := s.worker(lab.Named("survivor"), lab.Set("worker.queues", strings.Join(slices.Collect(maps.Keys(runs)), ",")), lab.LongLeases())
	for _, run := range runs {
		s.UntilRun(run, protocol.RunSucceeded)
	}
	survivor.Kill()
	for _, victim := range frozen {
		victim.Thaw()
		victim.Terminate()
	}
	for _, victim := range frozen {
		victim.Wait()
	}
	return runs
}

// killDuringReply kills a worker while the model is in the middle of a reply.
func (s *agentScene) killDuringReply() protocol.RunID {
	s.t.Helper()
	run, victim := s.submit("midway"), s.worker(lab.Named("midway"), lab.Set("worker.queues", "midway"))
	s.Until("a reply to stall", s.interrupted.Load)
	victim.Kill()
	return run
}

func (s *agentScene) checkTakeoverOfReply(run protocol.RunID) {
	s.t.Helper()
	s.worker(lab.Named("successor"), lab.Set("worker.queues", "midway"), lab.LongLeases())
	s.UntilRun(run, protocol.RunSucceeded)
	_, undisturbed := s.expected()
	if turns := s.Number(`SELECT (result ->> 'turns')::integer FROM leasehold.agent_runs WHERE run_id = $1`, run); int(turns) <= undisturbed {
		s.t.Errorf("%d turns do not include the lost reply", turns)
	}
}

// checkDescription checks that the model was shown the server's own description and schema.
func (s *agentScene) checkDescription() {
	s.t.Helper()
	f := s.model.Requests()[0].Tools[0].Function
	var schema struct{ Required []string }
	if err := json.Unmarshal(f.Parameters, &schema); err != nil || f.Description == "" || strings.Join(schema.Required, " ") != "path edits" {
		s.t.Errorf("the model saw %s: %q, %s", f.Name, f.Description, f.Parameters)
	}
}

func (s *agentScene) checkEffects(runs map[string]protocol.RunID) {
	s.t.Helper()
	edits, turns := s.expected()
	for task, run := range runs {
		content, err := os.ReadFile(filepath.Join(s.dir, task))
		if n := strings.Count(string(content), "effect"); err != nil || n != edits {
			s.t.Errorf("%s: %d edits, want %d (%v)", task, n, edits, err)
		}
		if n := s.pay.Arrivals(lab.OpID(run, "turn-1.call-2")); n != 1 {
			s.t.Errorf("%s: %d payments", task, n)
		}
	}
	// A stop after any of a run's requests loses that reply, which still counts as a turn.
	lost := s.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE task_id LIKE 'write-%' AND (result ->> 'turns')::integer > $1`, turns)
	takeovers := s.Number(`SELECT count(*) FROM leasehold.lease_journal WHERE previous_owner IS NOT NULL`)
	if payments := len(s.pay.All()); payments != len(runs) || int(lost) < turns || takeovers < 12 {
		s.t.Errorf("%d runs, %d payments, %d with a lost reply, %d takeovers", len(runs), payments, lost, takeovers)
	}
}
