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
	forEachReleaseSince(t, 6, func(t *testing.T, release *tree) {
		if release.protocol(t) < 8 {
			testReleasedWorkerBlocksAStoppedRun(t, release)
		} else {
			testEachSafetyStopNeedsAnAnswer(t, release)
		}
	})
}

// stopFirst returns a script that answers the first n requests with a safety stop.
func stopFirst(n int32) func(modeltest.Request) modeltest.Reply {
	var requests atomic.Int32
	return func(modeltest.Request) modeltest.Reply {
		if requests.Add(1) > n {
			return modeltest.Reply{Text: "Done"}
		}
		return modeltest.Reply{Status: http.StatusForbidden, Body: `{"error":{"code":"misalignment_policy_violation","message":"Stopped"}}`}
	}
}

const doneAfterStops = `succeeded {"turns": 1, "usage": {"input_tokens": 100, "output_tokens": 10}, "answer": "Done"}`

// The release knows safety stops. Its worker and the working tree's each continue from a stop that the other has recorded.
func testEachSafetyStopNeedsAnAnswer(t *testing.T, release *tree) {
	s, server := newModelSite(t, release, stopFirst(3))
	s.old.create("stopped", "agent", fmt.Sprintf(`{model: %s, prompt: Pay}`, models[0]))
	for i, v := range []version{s.old, s.new, s.old} {
		if i == 1 {
			s.new.migrate()
		}
		worker := v.start(v.tree.worker())
		v.poll("the model gets a request", func() bool { return len(server.Requests()) > i })
		v.awaitWaiting("stopped", "retry_model")
		stop(t, worker...)
		if n := len(server.Requests()); n != i+1 {
			t.Fatalf("the model got %d requests after %d answers", n, i)
		}
		v.cli("run", "signal", "stopped", "retry_model")
	}
	s.new.start(current.worker())
	s.new.checkOutcome("stopped", doneAfterStops)
}

// The release does not know safety stops.
func testReleasedWorkerBlocksAStoppedRun(t *testing.T, release *tree) {
	s, server := newModelSite(t, release, stopFirst(1))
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
	s.new.checkOutcome("stopped", doneAfterStops)
}
