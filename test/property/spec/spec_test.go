package spec

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

var (
	oneTaskFaults = flag.Int("faults", 0, "the most faults for one call, or -1 for any number")
	twoTaskFaults = flag.Int("faults2", 0, "the same for two tasks")
)

func (b bounds) withFlags() bounds {
	return bounds{cmp.Or(*oneTaskFaults, b.oneTask), cmp.Or(*twoTaskFaults, b.twoTasks)}
}

func TestLeasesKeepTheirProperties(t *testing.T) {
	t.Parallel()
	report(t, explore(leases{}, -1, nil))
}

func TestLedgerKeepsItsProperties(t *testing.T) {
	t.Parallel()
	checkLedger(t, bounds{oneTask: 4, twoTasks: 1})
}

// Without any one of its safeguards, the checker finds the harm that overlapping attempts can do.
func TestOverlapNeedsEachSafeguard(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scenario string
		lacks    safeguard
		want     string
	}{
		{"repeatable-key", trueDeclaration, "two effects of one call"},
		{"repeatable-resumable", trueDeclaration, "two attempts write at once"},
		{"repeatable", verdictWaits, "failed by operator, with an effect"},
		{"repeatable-key-first", verdictWaits, "failed by retry, with an effect"},
		{"repeatable", undoWaits, "an effect after its undo"},
		{"repeatable", successWaits, "a late attempt can overwrite the next step"},
	} {
		all := scenarios()
		s := all[slices.IndexFunc(all, func(s *scenario) bool { return s.name == c.scenario })]
		s.lacks = c.lacks
		if got := slices.Sorted(maps.Keys(explore(s, 3, nil).violations)); !slices.Contains(got, c.want) {
			t.Errorf("%s without safeguard %d: %q, want %q", c.scenario, c.lacks, got, c.want)
		}
	}
}

func checkLedger(t *testing.T, b bounds) {
	t.Helper()
	for _, s := range scenarios() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if err := s.Validate(); err != nil {
				t.Fatal(err)
			}
			report(t, explore(s, b.withFlags().of(s), nil))
		})
	}
}

func report[S comparable](t *testing.T, g *graph[S]) {
	t.Helper()
	t.Logf("%d states with up to %d faults; complete: %t", len(g.states), g.faults, g.complete)
	for _, what := range slices.Sorted(maps.Keys(g.violations)) {
		t.Errorf("%s:%s", what, describe(g.trace(g.violations[what])))
	}
}

// describe has a line for each step. A and B are the tasks or workers, and ! marks a fault.
func describe[S any](moves []move[S]) string {
	var b strings.Builder
	for _, m := range moves {
		mark := ' '
		if m.fault {
			mark = '!'
		}
		fmt.Fprintf(&b, "\n%c %c %s", mark, 'A'+m.call, m.name)
		if m.actor == stale {
			b.WriteString(" (stale)")
		}
		if m.outcome != "" {
			b.WriteString(": " + m.outcome)
		}
	}
	return b.String()
}
