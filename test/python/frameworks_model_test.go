//go:build suite && frameworks

package python_test

import (
	"fmt"
	"hash/crc32"
	"net/http"
	"sync"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

// The turns of the long conversations that meet a fault.
const (
	stalledTurn = 2
	cutTurn     = 3
	outageTurn  = 5
)

// faultyModel serves billingScript with faults. It fails the test if a recorded reply is requested again.
type faultyModel struct {
	*modeltest.Server

	site *site
	// Closing these ends the faults.
	stall, outage chan struct{}

	mu    sync.Mutex // guards asked
	asked map[modelTurn]int
}

type modelTurn struct {
	prompt    string
	number    int
	functions int // it tells the agents of a handoff apart
}

// id is in the ids of the turn's calls.
func (t modelTurn) id() string {
	return fmt.Sprintf("turn_%08x", crc32.ChecksumIEEE(fmt.Append(nil, t)))
}

func startFaultyModel(s *site) *faultyModel {
	m := &faultyModel{site: s, stall: make(chan struct{}), outage: make(chan struct{}), asked: map[modelTurn]int{}}
	m.Server = modeltest.Start(m.reply)
	s.t.Cleanup(m.Close)
	return m
}

func (m *faultyModel) reply(r modeltest.Request) modeltest.Reply {
	if len(r.Tools) == 0 { // the worker checks for an outage
		return modeltest.Reply{Text: "{}"}
	}
	turn := modelTurn{r.Prompt(), r.Turn(), len(r.Tools)}
	if m.isRecorded(turn) {
		m.site.t.Errorf("the recorded reply to %+v was requested again", turn)
	}
	reply := billingScript(r)
	reply.ID = turn.id()
	for i := range reply.Calls {
		reply.Calls[i].ID = fmt.Sprintf("%s_%d", turn.id(), i)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.asked[turn]++
	if turn.prompt != "whole" && turn.prompt != "streamed" {
		return reply
	}
	switch turn.number {
	case stalledTurn:
		reply.Pause = m.stall
	case cutTurn:
		if m.asked[turn] == 1 {
			return modeltest.Reply{Text: "This must not reach the framework.", Cut: true}
		}
	case outageTurn:
		// The second request hangs, because the backoff after further errors would make the test slow.
		if m.asked[turn] == 1 {
			return modeltest.Reply{Status: http.StatusServiceUnavailable, Body: "down"}
		}
		reply.Pause = m.outage
	}
	return reply
}

// isRecorded reports whether the journal has a reply with the turn's calls.
func (m *faultyModel) isRecorded(turn modelTurn) (found bool) {
	s := m.site
	err := s.Probe.QueryRow(s.Ctx, `SELECT EXISTS (SELECT FROM leasehold.run_journal WHERE strpos(payload::text, $1) > 0)`, turn.id()).Scan(&found)
	if err != nil {
		s.t.Error(err)
	}
	return found
}

// awaitTurn waits until each task has requested a turn.
func (m *faultyModel) awaitTurn(tasks []string, number int) {
	m.site.t.Helper()
	for _, task := range tasks {
		m.site.awaitHealthy(fmt.Sprintf("%s requests turn %d", task, number), func() bool { return m.latest(task).Turn() >= number })
	}
}

// latest returns the last request of a conversation.
func (m *faultyModel) latest(prompt string) (latest modeltest.Request) {
	for _, r := range m.Requests() {
		if r.Prompt() == prompt {
			latest = r
		}
	}
	return latest
}
