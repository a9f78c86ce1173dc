//go:build suite

package python_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/test/internal/slips"
	"github.com/leasehold/leasehold/test/lab"
)

func TestSlipsUndoNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, "slips:app", "[order, shipment]", "[{name: rate, config: {capabilities: {read_only: true, attempts: 2}}}]")
	s.startAll()
	submit := func(task string) protocol.RunID {
		return s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "order"})
	}
	expectEffects := func(task, want string) {
		t.Helper()
		if got := s.service.effects(task); !slices.Equal(got, strings.Fields("charge "+want)) {
			t.Errorf("%s has the effects %q, want a charge and %q", task, got, want)
		}
	}
	table := slices.DeleteFunc(slips.Table(), func(slip slips.Slip) bool { return !slip.Python })
	for _, slip := range table {
		submit(slip.Name)
	}
	waiting := submit("bug_in_a_tool")
	s.UntilRun(submit("bug_in_a_models_tool"), protocol.RunSucceeded)
	for _, slip := range table {
		slip.ExpectFirstOutcome(s.World)
		expectEffects(slip.Name, slip.FirstEffects())
	}
	s.await("the read has used its attempts", func() bool {
		op := s.Op(lab.OpID(waiting, "rate"))
		if op.Status == "failed_final" {
			t.Fatal("the read has failed")
		}
		return strings.Contains(op.Attention, "the tool has a bug")
	})

	s.environ = append(s.environ, "FIXED=1")
	for _, server := range []*appServer{s.workflows, s.tools} {
		server.Terminate()
		server.Wait()
	}
	s.startServers(s.tools, s.workflows)
	for _, slip := range table {
		slip.ExpectSuccess(s.World)
		expectEffects(slip.Name, slip.After)
	}
	s.UntilRun(waiting, protocol.RunSucceeded)
	// Both languages derive the same id.
	s.UntilOp(lab.OpID(s.ActiveRun("key_in_a_call_id"), string(workflow.SafeID("ship-New York"))), protocol.OperationSucceeded)
}
