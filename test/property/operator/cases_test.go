//go:build suite

package operator_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// Each file in testdata is a scenario with one job. One that is named after an exception must still
// need it. The others are reduced failures, and must have no violation.
func TestFixedCases(t *testing.T) {
	t.Parallel()
	excepted := map[string]bool{}
	for _, e := range exclusions {
		excepted[e.name] = true
		if _, err := os.Stat(filepath.Join("testdata", e.name+".json")); err != nil {
			t.Error(err)
		}
	}
	for _, s := range loadCases(t) {
		t.Run("trial", func(t *testing.T) {
			t.Parallel()
			tr := runTrial(t, s)
			for i, round := range s.Rounds {
				for _, action := range round {
					if strings.HasSuffix(action, " refused") {
						action = strings.Fields(action)[0] + " refused"
					}
					if !slices.Contains(tr.taken.Rounds[i], action) {
						t.Errorf("%q did not apply in round %d", action, i)
					}
				}
			}
			all := tr.violations()
			for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
				t.Run(name, func(t *testing.T) {
					found := filter(all, func(v violation) bool { return v.name == name })
					if excepted[name] && !slices.ContainsFunc(found, func(v violation) bool { return v.exception() == name }) {
						t.Error("the case passes: remove its exception")
					}
					v, unexpected := find(found, func(v violation) bool { return v.exception() != name })
					if unexpected {
						t.Error(v)
					}
				})
			}
		})
	}
}

// loadCases names each job after its file. Cases with the same actions on the site share a scenario,
// because a trial costs seconds and a job little.
func loadCases(t *testing.T) map[string]scenario {
	merged := map[string]scenario{}
	files, _ := filepath.Glob("testdata/*.json")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		c := fromJSON[scenario](regexp.MustCompile(`\bjob[0-9]*\b`).ReplaceAllString(string(text), name))
		// shared has each round up to its last action on the site.
		shared := map[int][]string{}
		for i, round := range c.Rounds {
			for k, action := range round {
				if !strings.HasPrefix(action, name) {
					shared[i] = round[:k+1]
				}
			}
		}
		key := toJSON(c.Advised) + c.Careless + toJSON(shared)
		s := merged[key]
		for i, round := range c.Rounds {
			if i == len(s.Rounds) {
				s.Rounds = append(s.Rounds, round)
			} else {
				s.Rounds[i] = slices.Concat(s.Rounds[i], round[len(shared[i]):])
			}
		}
		maps.Copy(c.Jobs, s.Jobs)
		merged[key] = scenario{Jobs: c.Jobs, Rounds: s.Rounds, Advised: c.Advised, Careless: c.Careless, fixed: true}
	}
	return merged
}

// After the restore the model lists the denied call last, so the agent registers it only after the release. The
// other call had been cancelled by that denial, and is now sent. That violation is excluded, so this is no case for testdata.
func TestLostDenialIsRepeatedAfterTheRelease(t *testing.T) {
	t.Parallel()
	steps := []script.Step{{ID: "s1", Tool: "post"}, {ID: "s2", Tool: "wire"}, {ID: "s3", Tool: "mail"}}
	tr := runTrial(t, scenario{
		Jobs:   map[string]job{"job": {Kind: agentJob, Steps: steps}},
		Rounds: [][]string{{"pause post", "job submit"}, {"backup", "resume post"}, {"job deny"}, {"restore"}},
		fixed:  true,
	})
	if v, found := find(tr.violations(), func(v violation) bool { return v.exception() == "" }); found {
		t.Error(v)
	}
	if denials := tr.history.where(func(e event) bool { return e.is("deny") }); len(denials) != 2 {
		t.Errorf("want the lost denial and its repeat, got %v", denials)
	}
}

func TestOverrideExcusesOnlyWhatWasToldOfAnotherCall(t *testing.T) {
	t.Parallel()
	request := script.Request{Step: "s1"}
	for call, want := range map[string]int{"revived": 1, "other": 0} {
		found := judge(job{Kind: mcpJob, Steps: []script.Step{{ID: "s1", Tool: "ship"}}}, []event{
			{kind: acted, verb: "retry-repeat-effects", task: "revived"},
			{kind: told, task: call, request: request, outcome: script.NoEffect},
			{kind: executed, tool: "ship", request: request},
		})
		if len(found) != want {
			t.Errorf("told of the %s call: %d violations", call, len(found))
		}
	}
}

// Two tasks have the same intent. The first one's call was lost on its way, and the second one's was executed.
func TestOperatorDoesNotCreditAnEffectToAnotherOpenCall(t *testing.T) {
	t.Parallel()
	request := script.Request{Step: "s1"}
	j := &activeJob{trial: &trial{history: &history{}}, operations: []operation{
		{ID: "first", Tool: "ship", Status: "unknown", Request: request},
		{ID: "second", Tool: "ship", Status: "prepared", Request: request},
	}}
	j.history.add(event{kind: executed, tool: "ship", operation: "second", request: request})
	for _, o := range j.operations {
		if _, happened := j.effectOf(o); happened != (o.ID == "second") {
			t.Errorf("the %s call has happened: %t", o.ID, happened)
		}
	}
}
