package control

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestTurnAndCauseNameTheFallback(t *testing.T) {
	t.Parallel()
	reply := agent.Reply{Fallback: "spare", Failure: agent.Unavailable, Error: "overloaded"}
	if got := TurnTokens(newTurn(1, reply, false)); got != "fallback model spare" {
		t.Errorf("the turn says %q", got)
	}
	doc, _ := json.Marshal(reply)
	cause := causes.Diagnosis{}.CauseOf(dbquery.RunFacts{Model: "main", ModelError: doc})
	if cause.Summary != "model main and its fallback spare are unavailable: overloaded" {
		t.Errorf("the cause says %q", cause.Summary)
	}
}

func TestAnswerToAnAdaptedRequestIsFinal(t *testing.T) {
	t.Parallel()
	if turn := newTurn(1, agent.Reply{Text: "done", Adapted: "images were left out"}, false); !turn.Final || turn.Note == "" {
		t.Errorf("%+v", turn)
	}
}
