package exectool_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
)

var update = flag.Bool("update", false, "write the table of exit codes into docs/reference/tools/exec.md")

const docs = "../../../docs/reference/tools/exec.md"

func TestDocsExitCodeTableMatchesAdapter(t *testing.T) {
	t.Parallel()
	doctest.Generated(t, docs, "exits", exitTable(t), *update)
}

// exitTable renders the adapter's outcome for each exit code.
func exitTable(t *testing.T) string {
	var b strings.Builder
	b.WriteString("| Exit code | Call | Query |\n|---|---|---|\n")
	row := func(label string, code int) {
		made := script(t, fmt.Sprintf("echo {}; exit %d", code), nil)
		fmt.Fprintf(&b, "| %s | %s | %s |\n", label, call(t, made).Kind, ask(t, made).Kind)
	}
	for _, code := range []int{
		exectool.ExitSucceeded, exectool.ExitRejected, exectool.ExitNotExecuted, exectool.ExitInProgress,
		exectool.ExitAbsent, exectool.ExitKeyConflict, exectool.ExitUnknown,
	} {
		row(fmt.Sprint(code), code)
	}
	row("other code, signal or timeout", 1)
	return b.String()
}

func TestDocsExamplesAreValid(t *testing.T) {
	t.Parallel()
	examples := doctest.Tools(t, doctest.Read(t, docs), exectool.Kind)
	for _, made := range examples {
		if _, err := exectool.Factory().Describe(decode(t, made.Config)); err != nil {
			t.Errorf("tool %s: %v", made.Name, err)
		}
	}
}
