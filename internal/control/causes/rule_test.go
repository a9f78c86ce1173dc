package causes_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// An operator who stops the process that keeps the stored intents is led to a repeat.
func TestParkedRunNamesTheProcessWithTheNewDataRule(t *testing.T) {
	t.Parallel()
	var f dbquery.RunFacts
	f.MissingTool = "pay"
	f.Rules = []dbquery.RuleSource{
		{Setting: "intent_sealing", Role: "worker", Process: "right", Disputed: true},
		{Setting: "data", Role: "worker", Process: "stray", Disputed: true},
	}
	for hideShared, want := range map[bool]string{false: "data comes from worker stray", true: "data comes from worker process"} {
		if cause := fmt.Sprint(causes.NewDiagnosis(nil, store.LiveWorkers{}, hideShared).CauseOf(f)); !strings.Contains(cause, want) {
			t.Errorf("the cause lacks %q: %s", want, cause)
		}
	}
}

func TestCallThatMissesARuleIsNotSaidToBeResent(t *testing.T) {
	t.Parallel()
	for misses, want := range map[bool]string{false: "It is still resent", true: "It is not resent"} {
		f := dbquery.RunFacts{Now: time.Now(), Gate: "open"}
		f.Operations = []dbquery.OperationFacts{{
			Tool: "attach", Status: protocol.OperationUnknown, Attention: "review", Basis: "not_executed", ResponseStatus: http.StatusLocked,
			Attempts: 3, DueAt: f.Now.Add(time.Second), MissesRule: misses,
		}}
		if cause := fmt.Sprint(causes.NewDiagnosis(nil, store.LiveWorkers{}, false).CauseOf(f)); !strings.Contains(cause, want) {
			t.Errorf("the cause lacks %q: %s", want, cause)
		}
	}
}
