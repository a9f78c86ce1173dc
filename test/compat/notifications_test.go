//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

const notifyConfig = `
  - {name: chat, kind: http, config: {url: "%[1]s", capabilities: {class: none}}}
notify: [{tool: chat, events: [approval, question, review, failed]}]
`

// eventSteps has a step of a plan that causes each event. The service drops the response to "lost".
var eventSteps = map[string]string{
	"approval": `{id: s, tool: pay, approval: true, request: {}}`,
	"question": `{id: s, signal: answer, question: "Which card?"}`,
	"review":   `{id: lost, tool: quick, request: {}}`,
	"failed":   `{id: s, tool: missing, request: {}}`,
}

// notification is the request that announces an event.
type notification struct {
	Event string
	Task  protocol.TaskID `json:"task_id"`
}

// notifications counts the notifications that the service has received.
func (s site) notifications(t *testing.T) map[notification]int {
	t.Helper()
	counts := map[notification]int{}
	for _, arrival := range s.tool.All() {
		var n notification
		check(t, json.Unmarshal(arrival.Body, &n))
		if n.Event != "" {
			counts[n]++
		}
	}
	return counts
}

func TestEventsAreAnnouncedOnceAcrossTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testEventsAreAnnouncedOnce)
}

// The test causes at most ten events, because further ones would be summarized.
func testEventsAreAnnouncedOnce(t *testing.T, release *tree) {
	s := newSite(t, release, notifyConfig+fastTiming)
	s.insertConfig(t, "console: {", `public_url: "https://leasehold.example.com", `)
	s.tool.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "lost" {
				a.Drop()
			}
		}
	})
	want := map[notification]int{}
	cause := func(v version, stage, event string) protocol.RunID {
		task := protocol.TaskID(stage + "-" + event)
		want[notification{event, task}] = 1
		return v.create(task, "plan", "{steps: ["+eventSteps[event]+"]}")
	}
	const undelivered = `SELECT count(*) FROM leasehold.agent_runs WHERE tenant_id = 'leasehold.notify' AND finished_at IS NULL`
	delivered := func() bool { return len(s.notifications(t)) >= len(want) && s.old.Number(undelivered) == 0 }

	processes := s.old.start()
	cause(s.old, "delivered", "approval")
	s.old.poll("the route is in use", delivered) // a new route ignores earlier failures
	for _, event := range []string{"question", "review", "failed"} {
		cause(s.old, "delivered", event)
	}
	s.old.poll("the events are announced", delivered)
	s.old.cli("tool", "pause", "chat", "--reason", "test")
	cause(s.old, "queued", "approval")
	s.old.poll("a notification is queued", func() bool { return s.old.Number(undelivered) == 1 })
	stop(t, processes[0]) // the reconciler would announce the next events
	s.old.awaitParked(cause(s.old, "unannounced", "approval"), cause(s.old, "unannounced", "question"))
	s.old.UntilRun(cause(s.old, "unannounced", "failed"), protocol.RunFailed)
	stop(t, processes[1:]...)

	s.new.migrate()
	s.new.cli("tool", "resume", "chat", "--reason", "test")
	s.new.start()
	// The pass that announces this event also finds all earlier ones.
	cause(s.new, "last", "approval")
	s.new.poll("the last event is announced", func() bool {
		for n := range s.notifications(t) {
			if n.Task == "last-approval" || n.Event == "summary" {
				return s.new.Number(undelivered) == 0
			}
		}
		return false
	})
	diff := cmp.Diff(want, s.notifications(t))
	if diff != "" {
		t.Errorf("notifications (-want +got):\n%s", diff)
	}
}

func TestErasureReachesAReleasedSummary(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, func(t *testing.T, release *tree) {
		s := newSite(t, release, notifyConfig+fastTiming)
		s.old.start("worker", "dispatcher")
		var runs []protocol.RunID
		for i := range 11 {
			runs = append(runs, s.old.create(protocol.TaskID(fmt.Sprint("t", i)), "plan", "{steps: ["+eventSteps["question"]+"]}"))
		}
		s.old.awaitParked(runs...)
		s.old.start("reconciler")
		const quoting = `SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded' AND input::text LIKE '%Task _t2_ has a question%'`
		s.old.poll("the summary is delivered", func() bool { return s.old.Number(quoting) == 1 })

		s.new.migrate()
		s.new.cli("run", "cancel", runs[2].String(), "--reason", "test")
		s.new.cli("archive", "purge", "--task", "t2", "--reason", "test")
		if s.new.Number(quoting) != 0 {
			t.Error("the summary stays")
		}
	})
}
