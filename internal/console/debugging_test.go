package console_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestStepShowsTheArgumentsOfItsCall(t *testing.T) {
	t.Parallel()
	s := setup(t)
	private := mail
	private.Hidden = &tools.Hidden{Request: []string{"/card"}}
	ids := s.Plan("mail", private, `{"card":"`+hidden+`","to":"<b>"}`, `{}`,
		`{"copy":"`+strings.Repeat("x", 68)+hidden+strings.Repeat("y", 50)+`","n":9007199254740993}`,
		`{"file":"`+strings.Repeat("z", 20_000)+`"}`)
	s.expect("vera", "/runs/"+runOf(t, ids[0]), `mail(card=(hidden), to="<b>")`, "mail()", "x***y", "y…, n=9007199254740993)", "mail(…)", "!4242-4242")
}

// raise returns an unknown operation with the evidence of a Python exception, which repeats the request's card.
func (s *scene) raise(fields *tools.Hidden) protocol.OperationID {
	s.t.Helper()
	c := mail
	c.Hidden = fields
	id := s.Doubt("mail", c, `{"card":"`+hidden+`"}`)
	s.rewrite(`UPDATE leasehold.operation_journal SET evidence = '{"detail": "the function raised an error", "answer": {"status": 500,
	  "app_error": true, "body": "{\"error\":\"ValueError: bad ` + hidden + `\"}", "traceback": "File shop.py"}}' WHERE evidence::text LIKE '%connection reset%'`)
	return id
}

func TestExceptionFollowsTheDataRules(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fields *tools.Hidden
		want   []string
	}{
		"no rule":  {nil, []string{"ValueError: bad " + hidden, "File shop.py", "ValueError: bad " + hidden, "!status 500"}},
		"request":  {&tools.Hidden{Request: []string{"/card"}}, []string{"File shop.py", "ValueError: bad ***", "!" + hidden}},
		"result":   {&tools.Hidden{Result: []string{"/error"}}, []string{"File shop.py", "!ValueError"}},
		"body":     {&tools.Hidden{Evidence: []string{"/body"}}, []string{"raised an error", "File shop.py", "!ValueError"}},
		"evidence": {&tools.Hidden{Evidence: []string{""}}, []string{"raised an error", "!shop.py", "!ValueError"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			id := s.raise(c.fields)
			s.expect("vera", "/runs/"+runOf(t, id), c.want...)
			s.expect("vera", "/operations/"+string(id), c.want...)
		})
	}
}

func TestCallDetailsAreLimitedToTheViewersTenants(t *testing.T) {
	t.Parallel()
	s := setup(t)
	steps := []store.StepView{{OperationID: s.raise(nil)}}
	for _, p := range []access.Person{
		{Name: "owner", Role: access.Viewer, Scope: access.Scope{Tenants: "default"}},
		{Name: "stranger", Role: access.Viewer, Scope: access.Scope{Tenants: "acme"}},
		{Name: "submitter", Role: access.Submitter},
	} {
		details, err := s.console.Control.CallDetails(control.WithCaller(t.Context(), p), steps)
		if (len(details) > 0) != (p.Name == "owner") {
			t.Errorf("the %s reads %s, %v", p.Name, details, err)
		}
	}
}

func (s *scene) failRuns(cause error) {
	s.t.Helper()
	failure, err := json.Marshal(map[string]string{"error": cause.Error()})
	s.check(err)
	s.rewrite(`UPDATE leasehold.agent_runs SET status = 'failed', finished_at = now(), failure = '` + string(failure) + `'`)
}

func TestFailedRunSaysWhatWentWrongBeforeAnyID(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.Plan("mail", mail, `{}`)[0]
	run := runOf(t, id)
	declined := &workflow.CallError{Step: "s", Tool: "pay", OperationID: id, Status: protocol.OperationFailedFinal, Reason: `rejected: {"error": "declined"}`}
	for want, err := range map[string]error{
		"pay failed: declined": fmt.Errorf("CallError: %w", declined),
		"pay was cancelled":    &workflow.CallError{Step: "s", Tool: "pay", OperationID: id, Status: protocol.OperationCancelled},
		"pay was not sent: it repeats a call that has succeeded": &workflow.RepeatError{Step: "s", Tool: "pay", OperationID: id, Earlier: id},
		"child part failed: pay failed: declined": &workflow.ChildError{
			TaskID: protocol.TaskID("child/" + run + "/part"), Status: protocol.RunFailed, Message: declined.Error(),
		},
	} {
		s.failRuns(err)
		s.expect("vera", "/runs/"+run, "Leases and history "+want, "Steps")
		s.expect("vera", "/runs", "failed "+want)
	}
}

func TestFailedRunStartsWithTheExceptionBehindIt(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.raise(nil)
	s.failRuns(&workflow.CallError{Tool: "mail", OperationID: id, Status: protocol.OperationFailedFinal, Reason: `absent: {"reason": "not found"}`})
	s.expect("vera", "/runs/"+runOf(t, id), "Leases and history mail: ValueError: bad", "mail failed: not found", "Steps")
	s.failRuns(errors.New("out of stock"))
	s.expect("vera", "/runs/"+runOf(t, id), "Leases and history out of stock")
	s.hideFields()
	s.expect("vera", "/runs/"+runOf(t, id), "A data policy hides its error", "!out of stock")
}

func TestRunListHidesChildren(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.addRuns("order", "failed", "2 h", "2")
	s.addRuns("parcel", "failed", "1 h", "60") // more than a page
	s.rewrite(`INSERT INTO leasehold.child_tasks (task_id, parent_run_id) SELECT task_id, gen_random_uuid() FROM leasehold.agent_runs WHERE workflow = 'parcel'`)
	s.expect("otto", "/runs?children=show", "all 62", "parcel", "!order")
	// Hiding children selects too little for a bulk action.
	s.expect("otto", "/runs?children=hide", "all 2", "order", "order", "!parcel", "!Older", "!matching runs")
	s.expect("otto", "/runs?children=no", "Children must be hide")
}

func TestInboxShowsTheMaskedArgumentsOfAnUnknownCall(t *testing.T) {
	t.Parallel()
	s := setup(t)
	c := mail
	c.Hidden = &tools.Hidden{Request: []string{"/card"}}
	s.Doubt("letter", c, `{"card":"`+hidden+`","town":"Uppsala"}`)
	s.expect("vera", "/inbox", "Uppsala", "!"+hidden)
}

func TestRunListNamesTheTaskOfACompensation(t *testing.T) {
	t.Parallel()
	s := setup(t)
	runtest.Finish(t, s.Scene, workflow.Define("order-17", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		_, err := workflow.Tool[int, struct{}]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: 2}}.Call(ctx, run, "pay", 1)
		return 0, cmp.Or(err, workflow.Fail(errors.New("sold out")))
	}))
	s.expect("vera", "/runs?children=show", "undo of order-17", "!compensate/")
}
