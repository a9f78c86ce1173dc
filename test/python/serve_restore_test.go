//go:build suite

package python_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
)

const parcelTools = `tools:
  - {name: charge, config: &queried {capabilities: {class: operation_query, max_request: 20s}}}
  - {name: refund, config: *queried}
  - {name: ship, config: *queried}
  - {name: mail, config: *queried, data: {request: {/address: omit-from-logs}}}
`

// Of 15 tasks, nine finish after the backup, two of them by a fallback, and one is cancelled. A deploy then changes the ids of the shipments.
func TestServeRecoversWithOneCommandAndFewAnswers(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	s.app, s.config = "parcels:app", parcelTools
	page := s.pageSteps("restore.md", "Take a backup", "Restore a dump")
	r := s.start().ready()
	posted, bulky, waiting := r.submit("parcel", "posted", 7, false), r.submit("parcel", "bulky", 2, true), r.submit("parcel", "waiting", 5, false)
	cancelled := r.submit("parcel", "cancelled", 1, false)[0]
	s.await("the tasks wait", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.run_waits WHERE 'packed' = ANY (operations)`) == 15
	})
	pack := func(tasks []string) {
		for _, task := range tasks {
			s.Exec(`SELECT leasehold.signal_task($1, 'packed', '"yes"')`, task)
		}
	}
	giveInputs := func() {
		pack(slices.Concat(posted, bulky))
		s.exec("run", "cancel", cancelled, "--reason", "withdrawn")
	}
	page[0]()
	giveInputs()
	s.await("ten tasks end", func() bool { return s.unfinished() == 5 })
	r.stop()
	for _, task := range bulky {
		s.service.repair(task) // the call that was refused would now succeed
	}

	page[1]()
	s.environ = append(s.environ, "INSURED=1")
	s.start().ready()
	if status := s.command("exec", "failover", "status"); !strings.Contains(status.Errors, "next: leasehold serve exec failover recover") {
		t.Fatalf("the restore is not noticed: %+v", status)
	}
	t.Log(s.exec("failover", "recover", "--fenced", "--stopped-for=1h", "--reason=restored"))
	giveInputs()
	var answers []string
	s.await("the recovery ends", func() bool {
		var state control.RecoveryState
		s.must(json.Unmarshal([]byte(s.exec("failover", "questions", "-o", "json")), &state))
		if state.Pending == 0 && len(state.Questions) > 0 && len(state.Questions[0].Answers) > 0 {
			q := state.Questions[0]
			answers = append(answers, q.Title())
			t.Log(s.exec(append([]string{"failover", "answer", "--reason=seen", q.ID}, s.parcelAnswer(q)...)...))
		}
		return state.Finished
	})
	t.Logf("answered: %q", answers)
	if len(answers) > 10 {
		t.Error("more than ten answers")
	}
	pack(waiting)
	s.expectEffects(slices.Concat(posted, waiting), "charge", "post", "mail")
	s.expectEffects(bulky, "charge", "courier", "mail")
	if got := s.service.effects(cancelled); !slices.Equal(got, []string{"charge", "refund"}) {
		t.Errorf("the cancelled task has the effects %q", got)
	}
}

// parcelAnswer returns the arguments of a truthful answer.
func (s *served) parcelAnswer(q control.RecoveryQuestion) []string {
	if q.IsConfirmation() {
		return []string{"repeated"}
	}
	refused, results := []string{"refused"}, map[string]string{}
	for _, call := range q.Subjects {
		if strings.Contains(s.Text(`SELECT request_body::text FROM leasehold.tool_operations WHERE operation_id = $1`, call.ID), "broken") {
			refused = append(refused, "--only", string(call.Task))
		} else if !call.HasResult {
			results[call.ID] = "receipt"
		}
	}
	if len(refused) > 1 {
		return refused
	}
	text, err := json.Marshal(results)
	s.must(err)
	return []string{"happened", "--results", string(text)}
}
