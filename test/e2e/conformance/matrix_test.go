package conformance_test

import (
	"cmp"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

var update = flag.Bool("update", false, "rewrite testdata/matrix.golden")

// The results come from the golden files of the adapters' own tests (toolstest.Golden). Those tests
// fail if a result changes, so this one need not run the adapters again.
func TestConformanceMatrixMatchesAdapterResults(t *testing.T) {
	doctest.Golden(t, "testdata/matrix.golden", key+matrix(t), *update)
}

const key = `Columns are the numbered scenarios. S is succeeded, F failed, R manual review and L found in the
service's list. A lower-case letter gives the reason why a scenario does not apply.

`

// matrix has a row for each tool and a column for each scenario.
func matrix(t *testing.T) string {
	t.Helper()
	var b, legend, reasons strings.Builder
	var scenarios []string
	var whys []string
	letters := map[string]string{"succeeded": "S", "failed": "F", "person": "R", "listed": "L"}
	row := func(kind string, r toolstest.Record) {
		fmt.Fprintf(&b, "| `%s` | %s |", kind, r.Title)
		for i, e := range r.Ends {
			if i >= len(scenarios) {
				scenarios = append(scenarios, e.Scenario)
				fmt.Fprintf(&legend, "%d. %s\n", i+1, e.Title)
			}
			if scenarios[i] != e.Scenario {
				t.Fatalf("%s %s: scenario %d is %s, elsewhere %s: run its test with -update", kind, r.Title, i+1, e.Scenario, scenarios[i])
			}
			if e.End != toolstest.NotApplicable {
				fmt.Fprintf(&b, " %s |", cmp.Or(letters[e.End], e.End))
				continue
			}
			if !slices.Contains(whys, e.Why) {
				whys = append(whys, e.Why)
				fmt.Fprintf(&reasons, "- %s: %s\n", mark(len(whys)-1), e.Why)
			}
			fmt.Fprintf(&b, " %s |", mark(slices.Index(whys, e.Why)))
		}
		if len(r.Ends) != len(scenarios) {
			t.Fatalf("%s %s has %d scenarios, others %d: run its test with -update", kind, r.Title, len(r.Ends), len(scenarios))
		}
		b.WriteString("\n")
	}
	for _, f := range runner.Builtins().Tools {
		files, err := filepath.Glob("../../../pkg/tools/" + f.Kind + "tool/testdata/conformance/*.txt")
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(files)
		for _, file := range files {
			r, err := toolstest.ReadRecord(file)
			if err != nil {
				t.Fatal(err)
			}
			row(f.Kind, r)
		}
		if len(files) == 0 {
			fmt.Fprintf(&b, "| `%s` | not through the kit yet |\n", f.Kind)
		}
	}
	head := "| Kind | Tool |"
	for i := range scenarios {
		head += fmt.Sprintf(" %d |", i+1)
	}
	rule := "|" + strings.Repeat("---|", len(scenarios)+2)
	return legend.String() + "\n" + head + "\n" + rule + "\n" + b.String() + "\n" + reasons.String()
}

func mark(i int) string { return string(rune('a' + i)) }
