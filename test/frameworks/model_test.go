//go:build suite && frameworks

package frameworks_test

import (
	"fmt"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
)

// request is a request to the model.
type request struct {
	modeltest.Request
	billingtest.Turn

	// attempt counts the requests for the turn, from 1.
	attempt int
}

type (
	script func(request) modeltest.Reply
	calls  = []modeltest.ToolCall
)

func (r request) reply(turns ...calls) modeltest.Reply { return billingtest.Reply(r.Request, turns...) }

func (r request) pays(bills ...string) calls { return billingtest.Calls("bank_pay", r.Task, bills...) }

func (r request) wires(bill string) calls { return billingtest.Calls("wire", r.Task, bill) }

// model serves each task's script. It fails the test if a recorded reply is requested again.
type model struct {
	*modeltest.Server

	site *site
	// scripts maps each task's id to its script.
	scripts sync.Map

	mu  sync.Mutex // guards log
	log []request
}

func startModel(s *site) *model {
	m := &model{site: s}
	m.Server = modeltest.Start(m.reply)
	// Genkit sends results in order of completion. LangChainGo sends a call's one string back as its arguments.
	m.Lenient.Store(s.module == "genkit" || s.module == "langchain")
	s.t.Cleanup(m.Close)
	return m
}

func (m *model) reply(received modeltest.Request) modeltest.Reply {
	if len(received.Tools) == 0 { // the worker checks for an outage
		return modeltest.Reply{Text: "{}"}
	}
	r := request{Request: received, Turn: billingtest.TurnOf(received)}
	if m.isRecorded(r.Turn) {
		m.site.t.Errorf("the recorded reply to %+v was requested again", r.Turn)
	}
	if r.API != m.site.api || r.Model != "scripted" || r.Stream != strings.HasSuffix(r.Task, "streamed") {
		m.site.t.Errorf("%s has requested the model %q with the API %s and stream=%t", r.Task, r.Model, r.API, r.Stream)
	}
	m.mu.Lock()
	r.attempt = 1
	for _, earlier := range m.log {
		if earlier.Turn == r.Turn {
			r.attempt++
		}
	}
	m.log = append(m.log, r)
	m.mu.Unlock()
	follow, _ := m.scripts.Load(r.Task)
	return follow.(script)(r)
}

// isRecorded reports whether a journal has a reply for the framework with the turn's calls. It skips runs that were undone.
func (m *model) isRecorded(turn billingtest.Turn) (found bool) {
	s := m.site
	err := s.Probe.QueryRow(s.Ctx, `SELECT EXISTS (SELECT FROM leasehold.run_journal
		WHERE strpos(payload::text, $1) > 0 AND strpos(payload::text, '"gzip"') > 0
		  AND 'compensate/' || run_id NOT IN (SELECT task_id FROM leasehold.agent_tasks))`, turn.ID()).Scan(&found)
	if err != nil {
		s.t.Error(err)
	}
	return found
}

// latest returns the last request of a task's main conversation.
func (m *model) latest(task string) (latest request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.log {
		if r.Task == task && r.Clerk == "" {
			latest = r
		}
	}
	return latest
}

// awaitTurn waits until each task has requested a turn.
func (m *model) awaitTurn(tasks []string, number int) {
	m.site.t.Helper()
	for _, task := range tasks {
		m.site.await(fmt.Sprintf("%s requests turn %d", task, number), func() bool { return m.latest(task).Number >= number })
	}
}
