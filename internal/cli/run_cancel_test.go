//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// trip starts the task trip, whose live child has paid with an undo. It returns the ids of the run, the child task and the payment.
func (s *served) trip() (run, child, payment string) {
	s.t.Helper()
	flight := workflow.Define("flight", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		tool := workflow.Tool[string, struct{}]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: "secret refund"}}
		if _, err := tool.Call(ctx, run, "seat", "secret card"); err != nil {
			return 0, err
		}
		return 0, run.Sleep(ctx, "nap", time.Hour)
	})
	id := runtest.Start(s.t, s.Scene, workflow.Define("trip", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		return flight.Call(ctx, run, "flight", 1)
	}), flight)
	s.Until("the payment", func() bool {
		s.Succeed("pay")
		payment = s.Text(`SELECT min(operation_id) FROM leasehold.tool_operations WHERE status = 'succeeded'`)
		return payment != "null"
	})
	return id.String(), fmt.Sprintf("child/%s/flight", id), payment
}

func (s *served) expectCompensations(want string) {
	s.t.Helper()
	if got := s.Text(`SELECT count(compensates)::text FROM leasehold.agent_tasks`); got != want {
		s.t.Errorf("%s compensations have started, want %s", got, want)
	}
}

func TestCancelShowsItsUndos(t *testing.T) {
	t.Parallel()
	for _, via := range clis {
		s := serve(t)
		run, child, payment := s.trip()
		for _, command := range []string{"run cancel trip", "run cancel " + run, "task cancel trip"} {
			s.expect(via, command+" --dry-run", 200, "undo with pay\t"+payment, "would start 1 undo(s)", "!secret")
		}
		s.expect(via, "task cancel --dry-run "+child, 200, "parent_may_fail\ttrip")
		s.expect(via, "task cancel --dry-run absent", 404)
		s.expect(via, "run cancel --workflow trip --dry-run", 200, "starts 1 undo(s)")
		s.expect("api", "/tasks/trip/cancel", 200, `"undos":1`, payment, "!secret")
		s.expect("console", "/runs/"+run, 200, "/runs/"+run+`/cancel"`)
		s.expect("console", "/runs/"+run+"/cancel", 200, "starts 1 undo(s)", "undo with pay", "Cancel and keep effects", "!secret")
		s.expect("console", "/runs/"+s.activeRun(child)+"/cancel", 200, "may fail next", "!Cancel and keep effects")
		s.expect("console", "/bulk/cancel?workflow=trip", 200, "starts their undos: up to 1")
		s.expectCompensations("0")

		s.expect(via, "run cancel --reason test -o json "+run, 200, payment+" (pay): undo with pay", `"plan"`)
		s.expectCompensations("1")
		s.expect(via, "task cancel trip --dry-run", 409, "cancelled")
		s.expect(via, "task cancel trip --keep-effects --reason test", 409, "cancelled")
	}
}

func TestBulkCancelKeepsEffectsThroughTheDatabaseOnly(t *testing.T) {
	t.Parallel()
	s := serve(t)
	run, child, _ := s.trip()
	const cancel = "run cancel --status live --keep-effects --reason used"
	s.expect("remote-cli", cancel, 422, "connection to the database")
	s.expect("cli", cancel+" --dry-run", 200, run, "!"+child, "!undo(s)")
	s.expect("cli", cancel, 200, run, "cancelled")
	s.expect("cli", "run list --status live", 200, "!trip")
	s.expectCompensations("0")
	s.expect("api", "/tasks/trip/effects", 200, "given_up")
}

func TestCancelKeepsEffects(t *testing.T) {
	t.Parallel()
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		s := serve(t)
		run, child, payment := s.trip()
		switch via {
		case "api":
			if code, _, said := s.as("shop", "task", "cancel", "trip", "--keep-effects", "--reason", "r"); code == 0 {
				t.Errorf("a submitter has kept the effects: %s", said)
			}
			s.expect(via, `/tasks/trip/cancel-keeping-effects {"reason":"in use"}`, 200, run)
		case "console":
			s.expect(via, "/runs/"+run+"/cancel-keeping-effects reason=used&confirm=no", 422)
			s.expect(via, "/runs/"+run+"/cancel-keeping-effects reason=used&confirm="+run[len(run)-4:], 200, "its effects are kept")
		default:
			s.expect(via, "run cancel trip --keep-effects", 422, "reason")
			s.expect(via, "task cancel --keep-effects --dry-run "+child, 409, "ancestor is live")
			s.expect(via, "task cancel --keep-effects --reason used "+child, 409, "ancestor is live")
			s.expect(via, "run cancel trip --keep-effects --dry-run", 200, "keep, and give up pay", "would start 0 undo(s)")
			s.expect(via, "run cancel --keep-effects --reason used "+run, 200, payment+" (pay): keep", "!not compensated")
		}
		s.expectCompensations("0")
		s.expect("api", "/tasks/trip/effects", 200, "given_up")
		s.expect("cli", "doctor --ledger", 200, "!"+payment)
	}
}
