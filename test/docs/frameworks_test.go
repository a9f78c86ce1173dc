//go:build release

package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

func TestFrameworkGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	model := wiretest.ReservePort(t)
	console := wiretest.ReserveAddress(t)
	// Free ports replace those of the guide and of the configuration that it copies.
	page := strings.NewReplacer("8099", model, "127.0.0.1:8088", console,
		`cp "$LEASEHOLD/examples/eino/leasehold.yaml" .`,
		`sed 's/8099/`+model+`/; s/127.0.0.1:8088/`+console+`/' "$LEASEHOLD/examples/eino/leasehold.yaml" >leasehold.yaml`,
	).Replace(doctest.Read(t, "../../docs/guides/frameworks.md"))
	goCode := regexp.MustCompile("(?s)```go\n.*?```\n") // another test compares it with the examples
	doctest.Run(t, goCode.ReplaceAllString(page, ""), userEnviron(t))
}
