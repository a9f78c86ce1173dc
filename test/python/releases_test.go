//go:build suite

package python_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// newReleasesSite has the entries of one app of releases.py, and serves the new app.
func newReleasesSite(t *testing.T, entries string) *site {
	t.Helper()
	s := newSite(t, "releases:"+entries, "[noted, modelled, priced, undone]", "[]")
	s.app = "releases:new"
	s.Override(map[string]string{"reconciler.interval": "100ms", "reconciler.backoff_base": "200ms", "reconciler.backoff_cap": "500ms"})
	return s
}

func (s *site) redeployTools(app string) {
	s.t.Helper()
	s.tools.Terminate()
	s.tools.Wait()
	s.app = app
	s.startServers(s.tools)
}

func (s *site) submitAs(task, workflow string) protocol.RunID {
	return s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: workflow})
}

func (s *site) submitCall(task, tool, request string) protocol.RunID {
	return s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Input: lab.Plan(lab.Step{ID: "call", Tool: tool, Request: json.RawMessage(request)})})
}

// awaitRefusals waits until the app has answered 409 to n calls, also to a resend of each.
func (s *site) awaitRefusals(n int64) {
	s.t.Helper()
	s.await("the app has refused the calls twice", func() bool {
		if failed := s.Text(`SELECT string_agg(task_id, ', ') FROM leasehold.agent_runs WHERE status = 'failed'`); failed != "null" {
			s.t.Fatalf("runs have failed: %s", failed)
		}
		return n == s.Number(`SELECT count(*) FROM leasehold.tool_operations o WHERE status = 'unknown' AND 2 <= (
			SELECT count(*) FROM leasehold.operation_journal j
			WHERE j.operation_id = o.operation_id AND basis = 'not_executed' AND evidence #> '{answer,status}' = '409')`)
	})
}

func (s *site) awaitCause(run protocol.RunID, text string) {
	s.t.Helper()
	s.await("the run has the cause "+text, func() bool { return strings.Contains(s.cli("run", "show", run.String(), "-o", "json"), text) })
}

func TestCallsWaitForToolsOfAnotherRelease(t *testing.T) {
	t.Parallel()
	s := newReleasesSite(t, "new")
	s.startRoles("worker", "dispatcher")
	s.startServers(s.workflows, s.tools)
	undone := s.submitAs("undone", "undone")
	s.await("the charge has succeeded", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) == 1
	})
	reconciler := s.Start("leasehold", s.As("reconciler"), lab.WithFile(s.File(s.config)))
	s.redeployTools("releases:old")

	s.Cancel(undone).Must(t)
	noted := s.submitAs("noted", "noted")
	s.submitAs("modelled", "modelled")
	s.submitAs("priced", "priced")
	s.submitCall("plan", "charge", `{"task": "plan", "order": {"cents": 5, "currency": "JPY"}}`)
	cancelled := s.submitAs("cancelled", "noted")
	amended := s.submitAs("amended", "priced")
	s.awaitRefusals(7)
	s.awaitCause(noted, "once the tools' process has the caller's signature")

	s.submitCall("fits", "send", `{"task": "fits"}`)
	s.await("the call that fits is sent", func() bool { return len(s.service.effects("fits")) > 0 })
	if paused := s.Number(`SELECT count(*) FROM leasehold.tool_state`); paused > 0 {
		t.Errorf("%d tools were paused", paused)
	}
	s.Cancel(cancelled).Must(t)
	s.await("the cancelled call has ended", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'failed_final' AND run_id = $1`, cancelled.String()) == 1
	})

	// No resend is in flight now, and none meets the restart and pauses the tool.
	reconciler.Terminate()
	reconciler.Wait()
	s.cli("operation", "amend", string(lab.OpID(amended, "charge")), "--reason", "a test", "--request", s.File(`{"task": "amended", "order": {"cents": 6}}`))
	s.await("the amended call is sent", func() bool { return s.Run(amended).Status == "succeeded" })

	s.redeployTools("releases:new")
	s.startRoles("reconciler")
	s.await("the runs have ended", func() bool { return s.unfinished() == 0 })
	s.expectSuccess([]string{"amended"}, "6 EUR")
	s.expectSuccess([]string{"noted", "modelled"}, "parcel fragile")
	s.expectSuccess([]string{"priced", "plan"}, "5 JPY")
	if got := slices.Concat(s.service.effects("undone"), s.service.effects("cancelled")); !slices.Equal(got, []string{"5 JPY", "-5 JPY"}) {
		t.Errorf("the cancelled runs have the effects %q", got)
	}
}

func TestRunBlocksOnAnEntryOfAnotherRelease(t *testing.T) {
	t.Parallel()
	s := newReleasesSite(t, "old")
	worker := s.Start("leasehold", s.As("worker"), lab.WithFile(s.File(s.config)))
	s.startRoles("dispatcher", "reconciler")
	s.startServers(s.workflows, s.tools)
	for _, run := range []protocol.RunID{s.submitAs("noted", "noted"), s.submitAs("modelled", "modelled")} {
		s.awaitCause(run, "was printed from another signature")
	}
	if stored := s.Number(`SELECT count(*) FROM leasehold.tool_operations`); stored > 0 {
		t.Errorf("%d requests were stored without their data rules", stored)
	}

	// The dispatcher keeps its old entry.
	worker.Terminate()
	worker.Wait()
	_, rest, _ := strings.Cut(s.config, "\nhttp:")
	s.config = s.printEntries(s.app, "[]") + "http:" + rest
	s.startRoles("worker")
	s.expectSuccess([]string{"noted", "modelled"}, "parcel fragile")
}

func TestCallThatMeetsAnotherServerIsSentAgain(t *testing.T) {
	t.Parallel()
	s := newReleasesSite(t, "new")
	other := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(other.Close)
	s.Start("leasehold", s.As("dispatcher"), lab.WithFile(s.File(strings.ReplaceAll(s.config, "http://"+s.tools.address, other.URL))))
	s.startRoles("worker", "reconciler")
	s.startServers(s.tools)
	s.submitCall("plan", "send", `{"task": "plan"}`)
	s.expectSuccess([]string{"plan"}, "parcel")
}

func TestToolsThatRenameAProtectedFieldWaitForItsRule(t *testing.T) {
	t.Parallel()
	s := newSite(t, "releases:old", "[noted]", "[{name: issue, data: {result: {/secret: mask}}}]")
	s.app = "releases:new"
	s.startRoles("worker", "dispatcher")
	s.startServers(s.tools)
	s.submitCall("plan", "issue", `{"task": "plan"}`)
	// The data rule withholds the response's status from the evidence.
	s.await("the app has refused the call", func() bool {
		return len(s.service.effects("plan")) > 0 || s.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE basis = 'not_executed'`) > 0
	})
	if effects := s.service.effects("plan"); len(effects) > 0 {
		t.Errorf("the function has run: %q", effects)
	}
}
