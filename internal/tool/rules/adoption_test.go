package rules

import (
	"slices"
	"testing"
)

func TestSenderSatisfiesOnlyTheRulesThatItHasOrCanAdopt(t *testing.T) {
	t.Parallel()
	card := Field{"request", "/card", "encrypt"}
	masked := Field{"result", "/card", "mask"}
	for name, c := range map[string]struct {
		rule         Field
		inForce, own Tool
		keys, want   bool
	}{
		"omit":                 {rule: Field{"result", "/card", "omit-from-logs"}, want: true},
		"encrypt":              {rule: card, keys: true, want: true},
		"no keys":              {rule: card},
		"resource":             {rule: card, keys: true, own: Tool{ResourceKey: "/card/id"}},
		"whole intent":         {rule: card, keys: true, inForce: Tool{OnceWithinMS: 1}},
		"other intent":         {rule: card, keys: true, inForce: Tool{OnceWithinMS: 1, IntentKey: "/id"}, want: true},
		"overlap":              {rule: card, keys: true, own: Tool{}.With(Field{"request", "/card/id", "encrypt"})},
		"mask":                 {rule: masked, keys: true},
		"mask becomes encrypt": {rule: masked, own: Tool{}.With(Field{"result", "/card", "encrypt"}), want: true},
	} {
		p := On(nil).NewProcess(name, Report{Tools: map[string]Tool{"pay": c.own}})
		p.AdoptAsSender(c.keys)
		p.db.forSenders.value = map[string]senderRules{"pay": {Tool: c.inForce.With(c.rule)}}
		if got := slices.Contains(p.satisfied("pay"), c.rule); got != c.want {
			t.Errorf("%s: satisfied is %v", name, got)
		}
	}
}
