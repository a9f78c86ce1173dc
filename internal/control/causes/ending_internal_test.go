package causes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestCauseNamesTheCureForHowACallEnded(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]dbquery.OperationFacts{
		"raise the tool's timeout":         {Ended: string(tools.EndedByTimeout), Attention: "unknown"},
		"supply its result":                {Ended: string(tools.EndedWithBadResult), Attention: "unknown"},
		"add a rule to the tool's answers": {Ended: string(tools.EndedAmbiguously), Attention: "unknown"},
		"the route to its service":         {Ended: string(tools.EndedWithoutRoute), Basis: "not_executed", ResponseStatus: 404},
		"capabilities.attempts is 3":       {Ended: string(tools.EndedWithError), MaxAttempts: 3},
		"still running in the Python app":  {HasSignature: true, Basis: "in_progress", Attempts: 2, ResponseStatus: statusConflict},
	} {
		var f dbquery.RunFacts
		f.Gate = "open"
		o.Status = protocol.OperationUnknown
		if cause := fmt.Sprint(operationCause(f, o)); !strings.Contains(cause, want) {
			t.Errorf("the cause lacks %q: %s", want, cause)
		}
	}
}

func TestAdviceOffersNoCancellationOfAnUndo(t *testing.T) {
	t.Parallel()
	for workflow, offered := range map[string]bool{"order": true, "compensation": false} {
		if advice := resendAdvice(dbquery.RunFacts{Workflow: workflow}, dbquery.OperationFacts{}); strings.Contains(advice, "cancel") != offered {
			t.Errorf("%s: %s", workflow, advice)
		}
	}
}
