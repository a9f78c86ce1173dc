package control

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// A workflow that returns such a rejection is blocked, and starts no undo.
func TestRefusedCallThatItsFunctionCannotDecodeIsMarkedAsAMisfit(t *testing.T) {
	t.Parallel()
	type parcel struct{ Grams int }
	ship := functool.New("ship", functool.Options{}, func(context.Context, parcel) (string, error) { return "", nil })
	scene := ledgertest.New(t)
	calls := scene.Plan("ship", tools.Capabilities{Class: tools.ClassNone}, `{"Grams":"heavy"}`, `{"Grams":5}`)
	s, by := New(scene.Operator, Options{Factories: []tools.Factory{ship}}), store.Actor{Name: "ann", Reason: "a test"}
	scene.Exec(`UPDATE leasehold.database_gate SET state = 'closed'`)
	if _, err := s.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, LookUp: true, By: by}); err != nil {
		t.Fatal(err)
	}
	if err := s.RecordAudit(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	subjects, err := s.RecoverySubjects(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.AnswerRecovery(t.Context(), RecoveryAnswer{Answer: answerRefused, Actor: by}, subjects); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"failed_final request", "failed_final"} {
		if got := scene.Text(`SELECT concat_ws(' ', status, result ->> '$misfit') FROM leasehold.tool_operations WHERE operation_id = $1`, string(calls[i])); got != want {
			t.Errorf("call %d is %q, want %q", i, got, want)
		}
	}
}
