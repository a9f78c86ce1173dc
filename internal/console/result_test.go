package console_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

func paysWith[Out any](undo *workflow.Compensation) workflow.Workflow {
	return workflow.Define("pays", func(ctx context.Context, run *workflow.Run, _ struct{}) (Out, error) {
		return workflow.Tool[int, Out]{Name: "pay", Compensate: undo}.Call(ctx, run, "a", 1)
	})
}

// loseResponse runs a workflow until its first call needs manual review.
func (s *scene) loseResponse(t *testing.T, w workflow.Workflow, input string) store.OperationView {
	cfg := worker.DefaultConfig()
	cfg.Tools = map[string]tools.Capabilities{"pay": {Class: tools.ClassNone, MaxRequestMS: 1}}
	role, err := worker.New(cfg, s.Worker, []workflow.Workflow{w}, slog.New(slog.DiscardHandler), worker.Metrics{})
	s.check(err)
	_, err = s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: "order", Workflow: w.Name(), Input: []byte(input)}})
	s.check(err)
	ledgertest.Run(t, role)
	dispatcher := s.Open("dispatcher", nil)
	var claimed []store.ClaimedOperation
	s.Until("the call is claimed", func() bool {
		claimed, err = dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"pay": 1}, TTL: time.Minute})
		return len(claimed) > 0
	})
	s.rewrite(`UPDATE leasehold.tool_operations SET status = 'unknown', unknown_since = now(), dispatch_until = NULL, attention = 'no response'`)
	o, err := s.Operator.GetOperation(t.Context(), claimed[0].Claim.OperationID)
	s.check(err)
	return o
}

func TestSuccessNeedsTheResultThatWillBeRead(t *testing.T) {
	t.Parallel()
	const (
		ships   = `{"steps": [{"id": "a", "tool": "pay", "request": {}}, {"id": "b", "tool": "pay", "request": {"$ref": "steps.a#/id"}}]}`
		refunds = `{"steps": [{"id": "a", "tool": "pay", "request": {}, "compensate": {"tool": "pay", "request": {"$ref": "result#/id"}}}]}`
		refused = "refused"
		warned  = "warned"
	)
	refund := &workflow.Compensation{Tool: "pay", Request: json.RawMessage(`{"$ref": "result#/id"}`)}
	for name, c := range map[string]struct {
		workflow  workflow.Workflow
		input     string
		cancelled bool
		// none and partial are the outcomes without a result, and with one that lacks the id.
		reads, none, partial string
	}{
		"a later step":            {plan.New(), ships, false, `step "b" reads /id`, refused, refused},
		"a step of an ended plan": {plan.New(), ships, true, `step "b" reads /id`, warned, warned},
		"a plan's undo":           {plan.New(), refunds, false, "its undo reads /id", refused, refused},
		"a typed call":            {paysWith[struct{ ID string }](nil), "{}", false, "the workflow reads /ID", refused, warned},
		"a boolean":               {paysWith[bool](nil), "{}", false, "the workflow reads the whole result", refused, ""},
		"a list of strings":       {paysWith[[]string](nil), "{}", false, "the workflow reads the whole result", refused, ""},
		"raw JSON":                {paysWith[json.RawMessage](nil), "{}", false, "", warned, ""},
		"a type without fields":   {paysWith[struct{}](nil), "{}", false, "", warned, ""},
		"a workflow's undo":       {paysWith[struct{}](refund), "{}", false, "its undo reads /id", refused, refused},
		"a due undo":              {paysWith[struct{}](refund), "{}", true, "its undo reads /id", refused, refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			o := s.loseResponse(t, c.workflow, c.input)
			if c.cancelled {
				s.Cancel(o.OperationID)
			}
			for result, want := range map[string]string{"": c.none, "null": c.none, `{"total": 1}`: c.partial, `{"id": "x1"}`: ""} {
				warning, err := s.console.Control.CheckResult(t.Context(), o.OperationID, json.RawMessage(result))
				if errors.Is(err, protocol.ErrNotAllowed) != (want == refused) || (warning != "") != (want == warned) ||
					want != "" && !strings.Contains(fmt.Sprint(warning, err), c.reads) {
					t.Errorf("result %q: warning %q, error %v; want it %s", result, warning, err, want)
				}
			}
			page := s.send("olga", "/operations/"+string(o.OperationID), "", nil)
			if !strings.Contains(page.text(), c.reads) || strings.Contains(page.body, `name="result" required`) != (c.none == refused) {
				t.Errorf("the form does not ask for the result: %s", page.text())
			}
			bulk := control.BulkDecision{Decision: tools.DecideHappened, Tool: "pay", Actor: store.Actor{Name: "olga", Reason: "seen"}}
			items, err := bulk.Select(t.Context(), s.console.Control)
			s.check(err)
			_, err = bulk.Apply(t.Context(), s.console.Control, items)
			s.check(err)
			if skipped := items[0].Outcome == control.OutcomeSkipped; skipped != (c.none == refused || c.cancelled) {
				t.Errorf("by filter: %+v", items)
			}
		})
	}
}
