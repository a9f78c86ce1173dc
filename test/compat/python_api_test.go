//go:build compat

package compat_test

import (
	"slices"
	"strings"
	"testing"
)

func TestPythonAPIIsCompatible(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, func(t *testing.T, release *tree) {
		before, requiredBefore := pythonAPI(t, release)
		now, requiredNow := pythonAPI(t, current)
		if !slices.Contains(before, "leasehold.Run.call takes undo=") {
			t.Fatalf("the listing lacks the workflow API or its overloads: %q", before)
		}
		checkKept(t, before, now)
		for _, requirement := range requiredNow {
			function, _, _ := strings.Cut(requirement, " ")
			if slices.Contains(before, function) && !slices.Contains(requiredBefore, requirement) {
				t.Errorf("new without a default: %s", requirement)
			}
		}
	})
}

// pythonAPI returns the names and parameters that a tree's package offers, and the arguments that it requires.
func pythonAPI(t *testing.T, source *tree) (offered, required []string) {
	t.Helper()
	printed := output(t, ".", "env", append(pythonEnviron(t, source), pythonPath(t), "testdata/python_api.py")...)
	for fact := range strings.SplitSeq(printed, "\n") {
		if strings.Contains(fact, " requires ") {
			required = append(required, fact)
		} else {
			offered = append(offered, fact)
		}
	}
	return offered, required
}
