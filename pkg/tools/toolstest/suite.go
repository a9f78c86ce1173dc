package toolstest

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Suite is one adapter, as configured for one tool, and its remote.
type Suite struct {
	// Start returns a fresh remote and its tool, and registers any cleanup with t. It
	// is required.
	Start func(t testing.TB) (Remote, tools.Tool)
	// Body is the operation's request, and Other a different one, for the
	// scenario in which a key was used for another intent. Defaults:
	// {"amount":1} and {"amount":2}.
	Body, Other json.RawMessage
	// Patience is the real-time limit for one call. Default 10s.
	Patience time.Duration
	// Evidence adds the scenarios with misleading responses: the faults from RejectedResend to LargeResult. It is safe to set
	// only if Remote.Arm returns false for every fault that the remote does not implement.
	Evidence bool
	// Optional adds the scenarios of these faults, which must be among
	// [OptionalFaults]. They are selected by name, so that a new release does not arm a
	// fault that the remote does not know.
	Optional []Fault
}

// Run runs every scenario, logs the matrix and fails the test on a violation.
func Run(t *testing.T, s Suite) Matrix {
	t.Helper()
	m := Try(t, s)
	for _, row := range m {
		for _, violation := range row.Violations {
			t.Errorf("%s: %s", row.Scenario, violation)
		}
	}
	t.Logf("conformance:\n%s", m)
	return m
}

// Try is like [Run] but only returns violations. It fails the test if the suite is
// invalid.
func Try(t testing.TB, s Suite) Matrix {
	t.Helper()
	if s.Start == nil {
		t.Fatal("toolstest: Suite.Start is missing")
	}
	if s.Patience <= 0 {
		s.Patience = 10 * time.Second
	}
	var err error
	if s.Body, err = canonical(s.Body, `{"amount":1}`); err != nil {
		t.Fatalf("toolstest: Suite.Body: %v", err)
	}
	if s.Other, err = canonical(s.Other, `{"amount":2}`); err != nil {
		t.Fatalf("toolstest: Suite.Other: %v", err)
	}
	var m Matrix
	list := scenarios()
	if s.Evidence {
		list = append(list, evidenceScenarios()...)
	}
	optional := optionalScenarios()
	for _, f := range s.Optional {
		i := slices.IndexFunc(optional, func(sc scenario) bool { return sc.fault == f })
		if i < 0 {
			t.Fatalf("toolstest: Suite.Optional: %q is not an optional fault", f)
		}
		list = append(list, optional[i])
	}
	for _, sc := range list {
		m = append(m, s.try(t, sc))
	}
	return m
}

func canonical(body json.RawMessage, usual string) (json.RawMessage, error) {
	if len(body) == 0 {
		body = json.RawMessage(usual)
	}
	out, _, err := protocol.DigestRequest(body)
	return out, err
}

func (s Suite) try(t testing.TB, sc scenario) Row {
	t.Helper()
	remote, tool := s.Start(t)
	if _, err := tools.NewRegistry(tool); err != nil {
		t.Fatalf("toolstest: the suite's tool: %v", err)
	}
	row := Row{Scenario: sc.name, Title: sc.title}
	if sc.applies != nil && !sc.applies(tool.Capabilities) {
		row.Why = sc.unless
		return row
	}
	if _, ok := tool.Adapter.(tools.Lister); sc.lost && !ok {
		row.Why = sc.unless
		return row
	}
	tr := newTrial(s, remote, tool)
	if sc.fault == ThrottledResend {
		newTrial(s, remote, tool).dispatch(false)
	}
	if sc.fault != "" {
		order := Order{Fault: sc.fault, Struck: func() {}}
		if sc.lasts != nil {
			order.For = sc.lasts(tool.Capabilities)
		}
		if sc.fault == SlowCommit {
			// Cancel only once. If the remote called Struck again after the connection had ended, it would cancel the
			// adapter's next call.
			order.Struck = sync.OnceFunc(tr.giveUp)
		}
		if !remote.Arm(order) {
			row.Why = "the remote cannot do that"
			if x, ok := remote.(Excuser); ok && x.Excuse(sc.fault) != "" {
				row.Why = x.Excuse(sc.fault)
			}
			return row
		}
		tr.order = order
	}
	row.Applies = true
	row.Final = tr.run(sc)
	row.Allowed = sc.allowed(tool.Capabilities)
	row.Arrivals, row.Effects = remote.Arrivals(tr.id), remote.Effects(tr.id)
	row.Queries = tr.queries
	row.Violations = tr.violations
	if !slices.Contains(row.Allowed, row.Final) {
		row.Violations = append(row.Violations, fmt.Sprintf(
			"ended as %q, but class %q allows %q only (last outcome: %s, %s)",
			row.Final, tool.Capabilities.Class, row.Allowed, tr.last.Kind, tr.last.Detail))
	}
	return row
}
