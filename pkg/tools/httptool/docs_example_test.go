package httptool_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func TestDocsExamplesAreValid(t *testing.T) {
	t.Parallel()
	const docs = "../../../docs/"
	examples := doctest.Tools(t, doctest.Read(t, docs+"reference/tools/http*.md", docs+"reference/tool-calls.md",
		docs+"guides/tools.md", docs+"guides/callbacks.md", docs+"guides/data-policy.md"), httptool.Kind)
	for _, made := range examples {
		if _, err := httptool.Factory().Describe(decode(t, made.Config)); err != nil {
			t.Errorf("tool %s: %v", made.Name, err)
		}
	}
	if len(examples) < 5 {
		t.Errorf("found %d tools in the docs", len(examples))
	}
}
