package store_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/store/internal/doctor"
)

var update = flag.Bool("update", false, "regenerate docs/reference/doctor.md and testdata/cost.json")

func TestDoctorReferenceListsEveryCheck(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	b.WriteString("| Check | Severity | Finding |\n|---|---|---|\n")
	for _, c := range store.DoctorChecks() {
		if c.ByClock {
			c.Title += " (*clock*)"
		}
		if c.Scans != "" {
			c.Title += " (*scan*)"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", c.Code, c.Severity, c.Title)
	}
	doctest.Generated(t, "../../docs/reference/doctor.md", "checks", b.String(), *update)
}

func TestDoctorChecksHaveUniqueCodesAndCompleteText(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range store.DoctorChecks() {
		if seen[c.Code] {
			t.Errorf("%s is there twice", c.Code)
		}
		seen[c.Code] = true
		for part, text := range map[string]string{"title": c.Title, "meaning": c.Meaning, "action": c.Action} {
			if text == "" || (part != "title") != strings.HasSuffix(text, ".") || strings.Contains(text, "|") {
				t.Errorf("%s: %s %q", c.Code, part, text)
			}
		}
	}
	for _, from := range protocol.OperationStatuses() {
		for _, to := range protocol.OperationStatuses() {
			if from.CanBecome(to) != strings.Contains(doctor.Transitions, fmt.Sprintf("'%s','%s')", from, to)) {
				t.Errorf("the doctor and the protocol disagree about %s to %s", from, to)
			}
		}
	}
}
