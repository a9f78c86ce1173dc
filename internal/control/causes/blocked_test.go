package causes_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestContinueWarnsOfEditsThatItWouldMisread(t *testing.T) {
	t.Parallel()
	for want, detail := range map[string]protocol.MismatchDetail{
		"inserted, removed or moved a call, do not continue": {Fields: []string{"/cents"}},
		"Later calls are sent too":                           {Sends: "Call render", Skips: []protocol.SkippedEffect{{Tool: "charge"}}},
	} {
		if got := causes.IfContinued(protocol.Mismatch{Recorded: "Call charge"}, &detail); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}
