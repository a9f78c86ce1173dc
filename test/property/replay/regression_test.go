//go:build suite

package replay_test

import (
	"slices"
	"strings"
	"testing"
)

// wideFanOut starts enough calls and children to share a write. Some fail, so its task is retried.
var wideFanOut = `{"Body":[{"Kind":"group","Variant":"join","Futures":[` +
	strings.Repeat(`{"Kind":"call","Variant":"quick"},{"Kind":"child","N":1,"Body":[{"Kind":"do"}]},{"Kind":"child","Body":[{"Kind":"do"}]},`, 7) +
	`{"Kind":"call","Variant":"flaky"},{"Kind":"child","N":1,"Body":[{"Kind":"call","Variant":"flaky"}]}]}]}`

// These are programs that the fixed seeds do not generate.
func TestRarePrograms(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mode mode
		json string
	}{
		"a wide fan-out is retried":     {cached, wideFanOut},
		"a wide fan-out is interrupted": {mixed, wideFanOut},
		"a retry leaves the winning signal of a select behind": {
			interrupted,
			`{"Body":[{"Kind":"group","Variant":"first","Futures":[{"Kind":"signal","Variant":"b","N":2}]}],"Signals":[{"Name":"b"}]}`,
		},
		"a parent and its child carelessly have one intent": {
			undisturbed,
			`{"Body":[{"Kind":"group","Variant":"each","Futures":[{"Kind":"call","Variant":"once"},{"Kind":"child","Body":[{"Kind":"call","Variant":"once"}]}]}]}`,
		},
		"a retry replays a checkpoint before a clean-up": {
			inMemory, `{"Body":[{"Kind":"reminders","OnError":"handle"},{"Kind":"defer","Body":[{"Kind":"do","Variant":"flaky"},{"Kind":"sleep","N":1}]}]}`,
		},
		"errors are collected as a timeout nears": {
			undisturbed,
			`{"Body":[{"Kind":"scope","Variant":"nested","OnError":"collect","Body":[{"Kind":"sleep","N":2,"OnError":"collect"},
				{"Kind":"scope","Variant":"long","N":1,"Body":[{"Kind":"defer","N":2,"OnError":"handle","Body":[{"Kind":"call","Variant":"late"}]}]},
				{"Kind":"do","Variant":"flaky","N":2,"OnError":"collect"}]},{"Kind":"signal","Variant":"b","N":1,"OnError":"collect"}],"Signals":[{"Name":"b","At":3.25}]}`,
		},
		"an undo precedes a patch": {
			replayed, `{"Body":[{"Kind":"call","Variant":"quick","Undo":"plain","After":"compensate"},{"Kind":"patch"},{"Kind":"sleep","N":1}]}`,
		},
		"a retry reaches a signal wait instead of a clean-up": {
			inMemory,
			`{"Body":[{"Kind":"defer","Body":[{"Kind":"do","Variant":"flaky","N":2}]},{"Kind":"patch","Variant":"ask"}]}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := &attempt{program: fromJSON[program]([]byte(c.json)), mode: c.mode}
			if c.mode == inMemory {
				a.violations = checkEffects(runInMemory(t, a.program, 0))
			} else {
				newWorld(t).tryAll([]*attempt{a}, &tally{})
			}
			if len(a.violations) > 0 {
				t.Error(a)
			}
		})
	}
}

// After the retry, the child's call races with the cancellation by its failing parent.
func TestPatchDoesNotHideARaceFromThePerturbations(t *testing.T) {
	t.Parallel()
	p := fromJSON[program]([]byte(`{"Body":[{"Kind":"patch"},
		{"Kind":"group","Variant":"siblings","N":1,"OnError":"collect","Futures":[{"Kind":"signal","Variant":"b","N":1}]},
		{"Kind":"group","Variant":"forget","Futures":[{"Kind":"child","Body":[{"Kind":"sleep","N":1},{"Kind":"call","Variant":"quick"}]}]}]}`))
	for perturbation := range uint64(20 * perturbations) {
		if _, endings := runInMemory(t, p, perturbation+1); slices.Contains(endings[1].Effects, "r.2.f0.1") {
			return
		}
	}
	t.Error("the call never wins")
}
