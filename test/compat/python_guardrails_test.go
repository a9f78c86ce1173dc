//go:build compat

package compat_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// In 52cfb18e a race decides whether an agent pays despite its guardrail. Only a chat that has paid may need an operator.
func TestPythonChatsWithGuardrailsGoOnAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, func(t *testing.T, release *tree) {
		u := newUpgrade(t, release, edition2)
		app := u.addPythonApp(t)
		u.insertConfig(t, "workflows: [py_derived, ", "py_screened, ")
		app.workflows.app = "screened:app"
		app.workflows.venv = pythontest.Venv(t, current.Root, "test/python/testdata/frameworks/requirements/all.txt", "--no-deps")
		u.addModels(func(r modeltest.Request) modeltest.Reply {
			reply := screenedReply(r)
			reply.Latency = 200 * time.Millisecond // the other request arrives meanwhile
			return reply
		})
		scenarios := []scenario{app.redeploy(release, current), screenedChat("honest", "honest", "paid")}
		for i := range 4 {
			scenarios = append(scenarios, screenedChat(protocol.TaskID(fmt.Sprint("refused-", i)), "fraud", "refused"))
		}
		u.run(scenarios, nil)
	})
}

func screenedReply(r modeltest.Request) modeltest.Reply {
	switch {
	case len(r.Tools) == 0 && strings.HasSuffix(r.Prompt(), "fraud"):
		return modeltest.Reply{Text: "refuse"}
	case len(r.Tools) == 0:
		return modeltest.Reply{Text: "allow"}
	case r.Turn() > 1:
		return modeltest.Reply{Text: "paid"}
	}
	call := modeltest.Call("send", fmt.Sprintf(`{"intent":%q}`, r.Prompt()))
	call.ID = "call_1"
	return modeltest.Calls(call)
}

// screenedChat leaves a chat that has answered its first message.
func screenedChat(task protocol.TaskID, text, answer string) scenario {
	return func(u *upgrade) continuation {
		run := u.old.create(task, "py_screened", text)
		u.old.awaitWaiting(task, "proceed")
		revision := u.old.Number(`SELECT revision FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
		paid := u.old.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE run_id = $1`, run.String()) > 0
		if paid {
			u.intents[string(task)+"/"+text] = 1
		}
		u.intents[string(task)+"/after"] = 1
		return continuation{resume: func() {
			u.new.signal(task, "proceed", `"go"`)
			outcome := u.new.awaitOutcomeSince(run, revision)
			u.t.Logf("%s: paid before the upgrade: %t; %s", task, paid, outcome)
			if paid && answer == "refused" && u.old.tree.protocol(u.t) >= 6 {
				u.t.Errorf("%s has paid despite its guardrail", task)
			}
			if paid && answer == "refused" && strings.HasPrefix(outcome, "blocked") {
				if !strings.Contains(outcome, "send") {
					u.t.Errorf("the cause of %s does not name its payment", task)
				}
				u.new.cli("run", "continue", string(task), "--reason", "the payment is checked")
			}
			u.new.UntilRun(run, protocol.RunSucceeded)
			u.expect(task, succeededWith(answer, "paid"))
		}}
	}
}

// awaitOutcomeSince is like awaitOutcome, but ignores what has blocked the run up to a revision.
func (v version) awaitOutcomeSince(run protocol.RunID, revision int64) (outcome string) {
	v.t.Helper()
	v.poll("the run ends or is blocked", func() bool {
		outcome = v.Text(`SELECT min(coalesce('blocked ' || (payload->>'blocked'), kind::text)) FROM leasehold.run_journal
			WHERE run_id = $1 AND revision > $2 AND (kind IN ('complete', 'fail') OR payload ? 'blocked')`, run.String(), revision)
		return outcome != "null"
	})
	return outcome
}
