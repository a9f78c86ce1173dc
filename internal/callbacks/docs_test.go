package callbacks_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/callbacks"
)

// section is what docs/tools.md says about callbacks.
func section(t *testing.T) string {
	t.Helper()
	raw, err := os.ReadFile("../../docs/tools.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(raw), "\n## Tools that call back\n")
	if !found {
		t.Fatal("docs/tools.md has no section on callbacks")
	}
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

func TestTheDocsListEveryAnswer(t *testing.T) {
	t.Parallel()
	listed := map[string]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| (\\d{3}) \\| `(\\w+)` \\| .+ \\|$").FindAllStringSubmatch(section(t), -1) {
		listed[m[2]] = m[1]
	}
	for _, code := range callbacks.Outcomes() {
		if want := fmt.Sprint(callbacks.Status(code)); listed[code] != want {
			t.Errorf("%s is %s in the docs, want %s", code, listed[code], want)
		}
		delete(listed, code)
	}
	for code := range listed {
		t.Errorf("the docs list %s, which is no answer", code)
	}
}
