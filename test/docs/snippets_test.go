//go:build ci

package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// The example has the tests that run this code.
func TestGuidesShowTheCodeOfTheirExample(t *testing.T) {
	t.Parallel()
	const folder = "../../examples/guides/"
	for _, name := range []string{
		"agents", "change-a-workflow", "failures", "repeats", "schedules", "signals-and-children", "testing-workflows", "tools", "workflows",
	} {
		page := doctest.Read(t, "../../docs/guides/"+name+".md")
		for language, files := range map[string]string{"python": "*.py", "go": "*.go", "yaml\ntools:": "*.yaml"} {
			example := doctest.Read(t, folder+files) + doctest.Read(t, folder+"../checkout/orders/*.go")
			blocks := doctest.Blocks(page, language)
			if len(blocks) == 0 && files != "*.yaml" {
				t.Errorf("%s shows no %s", name, language)
			}
			for _, block := range blocks {
				// A block can join declarations that are apart in the example.
				for part := range strings.SplitSeq(block, "\n\n") {
					if !strings.Contains(example, strings.TrimSpace(part)+"\n") {
						t.Errorf("the examples lack these lines of %s:\n%s", name, part)
					}
				}
			}
		}
	}
}
