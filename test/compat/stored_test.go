//go:build compat

package compat_test

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/compat/testdata/shop"
)

func TestStoredWorkFinishes(t *testing.T) {
	t.Parallel()
	forEachFixture(t, func(t *testing.T, fixture string) {
		t.Helper()
		forEachFile(t, fixture, testStoredWorkFinishes)
	})
}

// forEachFixture runs a parallel subtest for the folder of each release.
func forEachFixture(t *testing.T, test func(t *testing.T, fixture string)) {
	t.Helper()
	for _, fixture := range glob(t, fixturesFolder, "*") {
		t.Run(filepath.Base(fixture), func(t *testing.T) {
			t.Parallel()
			test(t, fixture)
		})
	}
}

func testStoredWorkFinishes(t *testing.T, file string) {
	scenarios, dir, db := readScenarios(t, file), t.TempDir(), startDatabase(t, "")
	unpack(t, archiveOf(file), dir)
	db.load(filepath.Join(dir, dumpFile))
	var past history
	check(t, json.Unmarshal([]byte(readFile(t, dir, historyFile)), &past))

	s := openSite(t, db, dir, scenarios, past)
	s.checkArchive()
	s.cli("doctor", "--ledger")
	s.start(roles...)
	for _, c := range scenarios {
		s.play(c.Name, c.After)
	}
	for _, c := range scenarios {
		for task, want := range c.Outcomes {
			s.checkOutcome(s.resolve(task), s.resolve(want))
		}
	}
	s.awaitIdle()
	s.cli("doctor")
	s.stop()
	s.checkEffects(scenarios)
	s.archive() // continues the release's export
}

func TestExportedRunsReplay(t *testing.T) {
	t.Parallel()
	workflows := append(shop.Program().Workflows, agent.New(agent.Config{}))
	forEachFixture(t, func(t *testing.T, fixture string) {
		t.Helper()
		for _, file := range glob(t, fixture, "*.yaml") {
			if slices.ContainsFunc(readScenarios(t, file), func(c scenario) bool { return strings.Contains(c.Offline, "\nexport ") }) {
				dir := t.TempDir()
				unpack(t, archiveOf(file), dir)
				workflowtest.Replay(withAgents{t}, filepath.Join(dir, runsFile), workflows...)
			}
		}
	})
}

// withAgents is a test in which a framework's agent can be replayed. A replay calls no model.
type withAgents struct{ *testing.T }

func (t withAgents) Context() context.Context { return agent.WithConfig(t.T.Context(), agent.Config{}) }

func (s *site) checkEffects(scenarios []scenario) {
	s.t.Helper()
	got, want := s.service.intents(), []string{}
	for _, c := range scenarios {
		want = append(want, s.resolveAll(c.Effects)...)
		for _, order := range c.Order {
			order = s.resolveAll(order)
			others := func(intent string) bool { return !slices.Contains(order, intent) }
			if ordered := slices.DeleteFunc(slices.Clone(got), others); !slices.Equal(ordered, order) {
				s.t.Errorf("%s: the effects are %q, want %q", c.Name, ordered, order)
			}
		}
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
		s.t.Errorf("effects (-want +got):\n%s", diff)
	}
}

func (s *site) resolveAll(texts []string) (resolved []string) {
	s.t.Helper()
	for _, text := range texts {
		resolved = append(resolved, s.resolve(text))
	}
	return resolved
}
