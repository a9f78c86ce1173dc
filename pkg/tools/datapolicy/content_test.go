package datapolicy_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestResultRulesReachJSONTextBesideOtherContent(t *testing.T) {
	t.Parallel()
	keys := keysOf(t, setup(t).first)
	const result = `{"content":[{"type":"text","text":"{\"pin\":\"SECRET-1\",\"id\":7}"},{"type":"image","data":"QUJD"},
		{"type":"text","text":"{\"pin\":\"SECRET-2\"}"},{"type":"text","text":"plain"}]}`
	for action, want := range map[datapolicy.Action]string{datapolicy.ActionEncrypt: "$sealed", datapolicy.ActionMask: "$masked", datapolicy.ActionOmit: "SECRET-1"} {
		guard := datapolicy.NewGuard(&datapolicy.Policy{Result: map[string]datapolicy.Action{"/pin": action}}, keys)
		kept := guard.Keep(operation, tools.Outcome{Kind: tools.Succeeded, Result: []byte(result), Answer: []byte(result)})
		pin, _ := protocol.Lookup(kept.Result, "/pin")
		shown := string(datapolicy.Mask(kept.Result, "/pin"))
		if !strings.Contains(string(pin), want) || strings.Contains(shown+string(kept.Answer), "SECRET") {
			t.Errorf("%s: result %s, evidence %s", action, kept.Result, kept.Answer)
		}
		for _, harmless := range []string{`"id":7`, "QUJD", "plain"} {
			if !strings.Contains(shown, harmless) {
				t.Errorf("%s: %s lacks %s", action, shown, harmless)
			}
		}
	}
}
