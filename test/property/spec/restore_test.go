package spec

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

// restoreScenarios combines each class of tool, with and without a lookup, with each task.
func restoreScenarios() (list []*restoreScenario) {
	type caps = tools.Capabilities
	services := []scenario{
		{name: "none", Capabilities: caps{Class: tools.ClassNone}},
		{name: "query", Capabilities: caps{Class: tools.ClassOperationQuery, Query: true}},
		{name: "attempts", Capabilities: caps{Class: tools.ClassOperationQuery, Query: true, AbsenceIsProof: true, Attempts: 2}, settle: 1},
		{name: "key", Capabilities: caps{Class: tools.ClassIdempotencyKey}, retention: 5},
		{name: "key-first", Capabilities: caps{Class: tools.ClassIdempotencyKey, KeyCheckedFirst: true}, retention: 5},
		{name: "key-query", Capabilities: caps{Class: tools.ClassIdempotencyKey, Query: true}, retention: 5},
		{name: "key-proof", Capabilities: caps{Class: tools.ClassIdempotencyKey, Query: true, AbsenceIsProof: true}, retention: 5},
		{name: "key-attempts", Capabilities: caps{Class: tools.ClassIdempotencyKey, Query: true, AbsenceIsProof: true, Attempts: 2}, retention: 5},
		{name: "repeatable", Capabilities: caps{Class: tools.ClassNone, Repeatable: true}},
		{name: "key-repeatable", Capabilities: caps{Class: tools.ClassIdempotencyKey, Repeatable: true}, retention: 5},
		{name: "id", Capabilities: caps{Class: tools.ClassDeterministicID, Query: true}},
	}
	for _, service := range services {
		service.fillTimes()
		add := func(name string, calls int, s restoreScenario) {
			s.scenario = new(service)
			s.name, s.hasSecondCall = service.name+"/"+name, calls == 2
			list = append(list, &s)
		}
		add("plan-1", 1, restoreScenario{workflow: planWorkflow})
		add("go-1", 1, restoreScenario{workflow: goWorkflow})
		add("plan-2", 2, restoreScenario{workflow: planWorkflow})
		add("go-2", 2, restoreScenario{workflow: goWorkflow})
		add("wait", 2, restoreScenario{workflow: waitingWorkflow})
		add("plan-2-absent", 2, restoreScenario{workflow: planWorkflow, operatorIsAbsent: true})
		add("go-2-absent", 2, restoreScenario{workflow: goWorkflow, operatorIsAbsent: true})
		if service.AbsenceIsProof {
			// The task leaves the recovery as idle, and the client repeats the signal later. Only the lookup stops a duplicate.
			add("missed-signal", 1, restoreScenario{workflow: patientWorkflow, without: inputsAreRepeated})
		}
	}
	// The lost history may have made a call again, under an id that the restored database does not know. The operator is absent,
	// because these check what is sent without one.
	for _, attempts := range []int{0, 1} {
		keyed := caps{Class: tools.ClassIdempotencyKey, Query: true, AbsenceIsProof: true, Attempts: attempts}
		s := &scenario{name: fmt.Sprintf("key-attempts-%d/again", attempts), Capabilities: keyed, retention: 7, makesAgain: true}
		s.fillTimes()
		list = append(list, &restoreScenario{scenario: s, workflow: planWorkflow, operatorIsAbsent: true})
	}
	return list
}

var restoreFaults = flag.Int("restore-faults", 1, "the most faults for one call with a restore; two calls get half as many")

func restoreBounds() bounds { return bounds{*restoreFaults, *restoreFaults / 2} }

func TestRestoreKeepsTheProperties(t *testing.T) {
	t.Parallel()
	checkRestore(t, restoreBounds())
}

func checkRestore(t *testing.T, b bounds) {
	t.Helper()
	for _, s := range restoreScenarios() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if err := s.Validate(); err != nil {
				t.Fatal(err)
			}
			report(t, explore(s, b.of(s.scenario), nil))
		})
	}
}

// Without any one of its assumptions, the checker finds the harm that the docs warn of.
func TestRestoreNeedsEachAssumption(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scenario string
		without  assumption
		want     string
	}{
		{"none/go-1", answersAreTrue, "two effects of one call"},
		{"none/wait", inputsAreRepeated, "an effect is lost for good"},
		{"none/go-1", requestsHaveEnded, "failed by operator, with an effect"},
	} {
		all := restoreScenarios()
		s := all[slices.IndexFunc(all, func(s *restoreScenario) bool { return s.name == c.scenario })]
		s.without = c.without
		if got := slices.Sorted(maps.Keys(explore(s, 1, nil).violations)); !slices.Contains(got, c.want) {
			t.Errorf("%s without assumption %d: %q, want %q", c.scenario, c.without, got, c.want)
		}
	}
}
