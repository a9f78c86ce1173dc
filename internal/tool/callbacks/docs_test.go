package callbacks_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/tool/callbacks"
)

// section returns the page on callbacks.
func section(t *testing.T) string {
	t.Helper()
	return doctest.Read(t, "../../../docs/guides/callbacks.md")
}

func TestDocsListEveryResponseCode(t *testing.T) {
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
