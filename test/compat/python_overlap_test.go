//go:build compat

package compat_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Of two steps that overlap, the release journals the second and leaves the first open. Only the open one may run again.
func TestOverlappedPythonStepsFinishAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 6, testOverlappedPythonStepsFinish)
}

func testOverlappedPythonStepsFinish(t *testing.T, release *tree) {
	u := newUpgrade(t, release, edition2)
	app := u.addPythonApp(t)
	app.workflows.app = "overlapped:app"
	u.insertConfig(t, "workflows: [py_derived, ", "py_reads, py_replies, ")
	u.insertConfig(t, "\nworker: {", "drain_timeout: 1s, ")
	stopped := make(chan struct{})
	server := u.addModels(func(r modeltest.Request) modeltest.Reply {
		reply := modeltest.Reply{Text: r.Prompt()}
		if r.Prompt() == "slow" {
			reply.Pause = stopped
		}
		return reply
	})
	// executions lists the steps that each task has started.
	executions := func() map[string][]string {
		started := map[string][]string{"reads": strings.Fields(readFile(t, app.reads)), "replies": nil}
		for _, r := range server.Requests() {
			started["replies"] = append(started["replies"], r.Prompt())
		}
		return started
	}
	leaveStepsOpen := func(u *upgrade) continuation {
		for task := range executions() {
			run := u.old.create(protocol.TaskID(task), "py_"+task, "null")
			u.old.poll(task+" has an open and a journaled step", func() bool {
				return slices.Contains(executions()[task], "slow") &&
					u.old.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND step_id LIKE 'quick%'`, run.String()) > 0
			})
			u.expect(protocol.TaskID(task), succeededWith(task+"/slow", task+"/quick"), "before", "slow", "quick")
		}
		return continuation{offline: func() { close(stopped) }}
	}
	u.run([]scenario{app.redeploy(release, current), leaveStepsOpen}, nil)

	for task, got := range executions() {
		slices.Sort(got)
		if want := []string{"quick", "slow", "slow"}; !slices.Equal(got, want) {
			t.Errorf("task %s ran the steps %q, want %q", task, got, want)
		}
	}
}
