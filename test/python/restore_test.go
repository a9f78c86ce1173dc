//go:build suite

package python_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestCallsThatALookupFindsAfterARestoreNeedNoDecision(t *testing.T) {
	t.Parallel()
	s := newSite(t, "letters:app", "[letters]", "[{name: post, config: {capabilities: {class: operation_query}}}]")
	tasks := s.submitMany("letters", "sent", 30)
	s.Submit(store.NewTask{TaskID: "unsent", Workflow: "letters"})
	dump := filepath.Join(t.TempDir(), "dump")
	labtest.RunClient(t, s.DB, "pg_dump", "--schema=leasehold", "--format=custom", "--file", dump)
	s.Cancel(s.ActiveRun("unsent")).Must(t)
	s.startServers(s.workflows, s.tools)
	worker := s.Start("leasehold", s.As("worker"), lab.WithFile(s.File(s.config)))
	dispatcher := s.Start("leasehold", s.As("dispatcher"), lab.WithFile(s.File(s.config)))
	s.expectSuccess(tasks, "first", "receipt of first")
	worker.Kill()
	dispatcher.Kill()

	labtest.RunClient(t, s.DB, "pg_restore", "--clean", "--if-exists", "--single-transaction", dump)
	s.startRoles("worker", "dispatcher", "reconciler")
	s.cli("failover", "acknowledge", "--fenced", "--no-dispatch", "--reason=restored")
	found := s.cli("failover", "audit", "--apply", "--wait=1m", "--reason=found")
	// A derived id proves no absence, so the call that was never sent is left to the operator.
	if strings.Count(found, "\trecord") != 2*len(tasks) || strings.Count(found, "may have used another id") != 1 {
		t.Fatalf("the audit has found:\n%s", found)
	}
	s.expectSuccess(tasks, "first", "receipt of first")
	s.cli("failover", "open", "--reason=recovered")
	s.cli("failover", "release", "--all", "--reason=compared")
	s.expectSuccess(append(tasks, "unsent"), "first", "receipt of first")
}

func TestLookupCannotRuleOutTheUndoOfACallThatWasRecordedByHand(t *testing.T) {
	t.Parallel()
	const queried = "config: {capabilities: {class: operation_query, max_request: 30s}}"
	s := newSite(t, "letters:app", "[withdrawn]", "[{name: post, "+queried+"}, {name: recall, "+queried+"}]")
	run := s.submitAs("letter", "withdrawn")
	dump := filepath.Join(t.TempDir(), "dump")
	labtest.RunClient(t, s.DB, "pg_dump", "--schema=leasehold", "--format=custom", "--file", dump)
	s.startServers(s.workflows, s.tools)
	worker := s.Start("leasehold", s.As("worker"), lab.WithFile(s.File(s.config)))
	dispatcher := s.Start("leasehold", s.As("dispatcher"), lab.WithFile(s.File(s.config)))
	s.awaitCause(run, "never")
	s.Cancel(run).Must(t)
	s.await("the undos end", func() bool { return s.unfinished() == 0 })
	worker.Kill()
	dispatcher.Kill()

	labtest.RunClient(t, s.DB, "pg_restore", "--clean", "--if-exists", "--single-transaction", dump)
	s.startRoles("worker", "dispatcher") // a reconciler could find the last undo before the test has seen it held
	s.cli("failover", "acknowledge", "--fenced", "--no-dispatch", "--reason=restored")
	audit := func() string { return s.cli("failover", "audit", "--apply", "--wait=1m", "--reason=found") }
	heldCall := func() (id string) {
		s.await("a call is held", func() bool {
			id = s.Text(`SELECT coalesce(min(operation_id), '') FROM leasehold.tool_operations WHERE status = 'prepared'`)
			return id != ""
		})
		return id
	}
	recordByHand := func(result string) {
		if found := audit(); !strings.Contains(found, "may have used another id") {
			t.Fatalf("the audit does not ask for a search at the service:\n%s", found)
		}
		id := heldCall()
		s.cli("operation", "resolve", id, "--happened", "--remote-id", id, "--result", result, "--reason=seen")
	}
	recordByHand(`{"text": "receipt of changed"}`)
	s.awaitCause(run, "never")
	s.Cancel(run).Must(t)
	recordByHand(`"recalled"`)

	if s.Text(`SELECT fixed::text FROM leasehold.read_held_call($1, '{}')`, heldCall()) != "true" {
		t.Error("the audit has found the first letter by its id, but doubts the id of its undo")
	}
	s.startRoles("reconciler")
	audit()
	s.cli("failover", "open", "--reason=recovered")
	s.cli("failover", "release", "--all", "--reason=compared")
	s.await("the undos end", func() bool { return s.unfinished() == 0 })
	if got, want := s.service.effects("letter"), []string{"same", "changed", "recall changed", "recall same"}; !slices.Equal(got, want) {
		t.Errorf("the effects are %q, want %q", got, want)
	}
}
