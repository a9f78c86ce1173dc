//go:build ci

package docs_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// goSubmitter is the program around the guide's Go statements.
const goSubmitter = `package main
import ("context"; "fmt"; "os"; "time"; "github.com/leasehold/leasehold/pkg/client")
func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := submit(ctx); err != nil { panic(err) }
}
func submit(ctx context.Context) error {
%s
	return nil
}
`

func TestApplicationGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	environ := append(pythonEnviron(t), "npm_config_audit=false")
	page := doctest.Read(t, "../../docs/guides/applications.md")
	submit := "```python file=submit.py\n" + strings.Join(doctest.Blocks(page, "python"), "") + "```\n" +
		"```go file=submit.go\n" + fmt.Sprintf(goSubmitter, strings.Join(doctest.Blocks(page, "go"), "")) + "```\n" +
		shellBlock(`test "$(python3 submit.py | xargs)" = "parcel-17 750"
test "$(go run -C "$LEASEHOLD" "$PWD/submit.go" | xargs)" = "parcel-18 750"
curl -s -H "Authorization: Bearer $TOKEN" $SERVER/api/v1/me | grep 'submitter.*cancel_own'
curl -s -H "Authorization: Bearer $TOKEN" $SERVER/api/v1/schedules | grep 'shop-box-18.*shop-box-17'`)
	page = regexp.MustCompile("(?s)```(python|go)\n.*?```").ReplaceAllString(page, "")
	page = insertBefore(t, page, "## Start a task", submit)
	doctest.Run(t, strings.ReplaceAll(page, "127.0.0.1:8088", wiretest.ReserveAddress(t)), environ)
}
