package store_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/store/internal/doctor"
)

var update = flag.Bool("update", false, "regenerate docs/reference/doctor.md")

func TestDoctorReferenceListsEveryCheck(t *testing.T) {
	t.Parallel()
	const (
		path    = "../../docs/reference/doctor.md"
		command = "go test ./pkg/store -run TestDoctorReference -update"
		marker  = "<!-- generated: " + command + " -->\n"
	)
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	intro, _, _ := strings.Cut(string(got), marker)
	want := []byte(intro + marker + "\n| Check | Severity | Finding | Meaning | Action | Full scans |\n|---|---|---|---|---|---|\n")
	for _, c := range store.DoctorChecks() {
		if c.ByClock {
			c.Title += " (*clock*)"
		}
		want = fmt.Appendf(want, "| `%s` | %s | %s | %s | %s | %s |\n", c.Code, c.Severity, c.Title, c.Meaning, c.Action, c.Scans)
	}
	if *update {
		if err := os.WriteFile(path, want, 0o600); err != nil {
			t.Fatal(err)
		}
	} else if !bytes.Equal(got, want) {
		t.Errorf("%s is out of date; run: %s", path, command)
	}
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
