//go:build suite

package operator_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// only returns the scenario without the other jobs.
func (s scenario) only(name string) scenario {
	one := scenario{Jobs: map[string]job{name: s.Jobs[name]}, Advised: s.Advised, Careless: s.Careless}
	for _, round := range s.Rounds {
		one.Rounds = append(one.Rounds, filter(round, func(action string) bool {
			subject, target, _ := strings.Cut(action, " ")
			if subject == "pause" || subject == "resume" {
				return target == wholeQueue ||
					slices.ContainsFunc(script.Calls(s.Jobs[name].Steps), func(c script.Step) bool { return c.Tool == target || c.Undo == target })
			}
			return subject == name || siteActions[subject] != nil
		}))
	}
	return one
}

// smaller returns the scenarios that lack one part of s, the largest parts first.
func (s scenario) smaller() (all []scenario) {
	add := func(rounds [][]string) {
		if toJSON(rounds) != toJSON(s.Rounds) {
			all = append(all, scenario{Jobs: s.Jobs, Rounds: rounds, Advised: s.Advised, Careless: s.Careless})
		}
	}
	add(filter(s.Rounds, func(round []string) bool { return len(round) > 0 }))
	add(s.Rounds[:len(s.Rounds)/2])
	add(s.Rounds[len(s.Rounds)/2:])
	// The rounds after a violation are the likeliest to be needless.
	for i, round := range slices.Backward(s.Rounds) {
		add(without(s.Rounds, i))
		for k := range round {
			if len(round) > 1 {
				add(with(s.Rounds, i, without(round, k)))
			}
		}
	}
	for name, j := range s.Jobs {
		for _, steps := range simplerSteps(j.Steps) {
			j.Steps = steps
			all = append(all, scenario{Jobs: map[string]job{name: j}, Rounds: s.Rounds, Advised: s.Advised, Careless: s.Careless})
		}
	}
	return filter(all, func(c scenario) bool { return strings.Contains(toJSON(c.Rounds), " submit") })
}

func simplerSteps(steps []script.Step) (all [][]script.Step) {
	for i, s := range steps {
		if len(steps) > 1 {
			all = append(all, without(steps, i))
		}
		variants := slices.Repeat([]script.Step{s}, 9)
		variants[0].Undo, variants[0].UndoFault = "", ""
		variants[1].Fault = ""
		variants[2].UndoFault = ""
		variants[3].Approval = false
		variants[4].Optional = false
		variants[5].Timeout = false
		variants[6].Revert = false
		variants[7].Independent = false
		variants[8].Talks = false
		for _, inner := range simplerSteps(s.Steps) {
			variant := s
			variant.Steps = inner
			variants = append(variants, variant)
		}
		for _, variant := range variants {
			if !reflect.DeepEqual(variant, s) {
				all = append(all, with(steps, i, variant))
			}
		}
	}
	return all
}

func without[T any](items []T, i int) []T { return slices.Delete(slices.Clone(items), i, i+1) }
func with[T any](items []T, i int, item T) []T {
	return slices.Replace(slices.Clone(items), i, i+1, item)
}

// shrink simplifies a scenario for as long as it fails, or until the time is up. It makes one pass,
// because every attempt takes seconds.
func shrink(s scenario, limit time.Duration, fails func(scenario) bool) scenario {
	began := time.Now()
	for i := 0; i < len(s.smaller()) && time.Since(began) < limit; {
		candidate := s.smaller()[i]
		if fails(candidate) {
			s = candidate
		} else {
			i++
		}
	}
	return s
}

// shrinkViolation returns the report of the smallest scenario that breaks the same rule at the same step.
func shrinkViolation(t *testing.T, s scenario, v violation, limit time.Duration) string {
	s = shrink(s.only(v.name), limit, func(candidate scenario) (fails bool) {
		t.Run("shrink", func(t *testing.T) {
			again, ok := find(runTrial(t, candidate).violations(), func(c violation) bool {
				return c.rule == v.rule && c.event.request.Step == v.event.request.Step && c.exception() == ""
			})
			if ok {
				v, fails = again, true
			}
		})
		return fails
	})
	return fmt.Sprintf("%s\nas a file for testdata:\n%s", v, s)
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	t.Parallel()
	got := shrink(generate(1).only("job0"), lab.Limit, func(s scenario) bool { return strings.Contains(s.String(), "backup") })
	if len(slices.Concat(got.Rounds...)) != 2 || len(got.Jobs["job0"].Steps) != 1 {
		t.Errorf("want one step, its submission and a backup, got\n%s", got)
	}
}
