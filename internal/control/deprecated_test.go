package control_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The store's other deprecated reads have callers in other tests.
func TestDeprecatedReadsOfScopesAndFactsStillWork(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	run := s.populate("acme").run
	scopes, err := s.Operator.ReadScopes(t.Context(), nil, []protocol.RunID{run})
	if err != nil || len(scopes) != 1 || scopes[0].Tenant != "acme" {
		t.Errorf("ReadScopes = %+v, %v", scopes, err)
	}
	isRun := func(f store.RunFacts) bool { return f.RunID == run && len(f.Operations) > 0 }
	if facts, err := s.Operator.RunFacts(t.Context(), []protocol.RunID{run}, nil); !slices.ContainsFunc(facts, isRun) {
		t.Errorf("RunFacts = %+v, %v", facts, err)
	}
	if facts, err := s.Operator.LiveRunFacts(t.Context(), store.StuckQuery{}, nil); !slices.ContainsFunc(facts, isRun) {
		t.Errorf("LiveRunFacts = %+v, %v", facts, err)
	}
}
