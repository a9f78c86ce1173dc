//go:build compat

package compat_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

func TestReleasedWorkerSendsNoRequestAfterASafetyStop(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, testReleasedWorkerSendsNoRequestAfterASafetyStop)
}

func testReleasedWorkerSendsNoRequestAfterASafetyStop(t *testing.T, release *tree) {
	var stopped atomic.Bool
	s, server := newModelSite(t, release, func(modeltest.Request) modeltest.Reply {
		if stopped.Swap(true) {
			return modeltest.Reply{Text: "Done"}
		}
		return modeltest.Reply{Status: http.StatusForbidden, Body: `{"error":{"code":"misalignment_policy_violation","message":"Stopped"}}`}
	})
	s.new.migrate()
	worker := s.new.start(current.worker())
	run := s.new.create("stopped", "agent", fmt.Sprintf(`{model: %s, prompt: Pay}`, models[0]))
	s.new.awaitWaiting("stopped", "retry_model")
	stop(t, worker...)

	// The answer only serves to wake the run for the released worker.
	s.new.cli("run", "signal", run.String(), "retry_model")
	worker = s.old.start(release.worker())
	s.new.poll("the released worker blocks the run", func() bool {
		return s.new.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND payload ? 'blocked'`, run.String()) > 0
	})
	stop(t, worker...)
	if n := len(server.Requests()); n != 1 {
		t.Fatalf("the model got %d requests", n)
	}

	s.new.start(current.worker())
	s.new.poll("the run succeeds", func() bool { return s.new.Run(run).Status == "succeeded" })
	s.new.checkOutcome("stopped", `succeeded {"turns": 1, "usage": {"input_tokens": 100, "output_tokens": 10}, "answer": "Done"}`)
}
