//go:build ci

package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

const (
	readme           = "../../README.md"
	installPage      = "../../docs/install.md"
	pythonQuickStart = "../../docs/quickstart-python.md"
)

func pythonInstallCommands(t *testing.T) string {
	t.Helper()
	return doctest.Blocks(doctest.Section(t, installPage, "Install for Python"), "sh")[0]
}

func TestGoQuickStartRunsAsWritten(t *testing.T) {
	t.Parallel()
	section := doctest.Section(t, readme, "Quick start")
	lookedUp := shellBlock(`./shop operation list -o json | grep '"resolved_by": "query"'`)
	doctest.Run(t, section+lookedUp+readmeAdapterSteps(t), userEnviron(t))
}

// readmeAdapterSteps adds the README's adapter to the quick start's program, and loads the README's configuration.
func readmeAdapterSteps(t *testing.T) string {
	t.Helper()
	section := doctest.Section(t, readme, "Extend, configure and deploy")
	return "```go file=register\n" + doctest.Blocks(section, "go")[0] + "```\n" +
		"```yaml file=leasehold.yaml\n" + doctest.Blocks(section, "yaml")[0] + "```\n" +
		shellBlock(`mkdir ticket
cp "$LEASEHOLD"/examples/customadapter/ticket/{ticket,factory}.go ticket
sed -i.bak -e '/runner.Builtins/r register' -e 's|"strings"|&; "shop/ticket"|' main.go
go build -o tickets
./tickets config validate --config leasehold.yaml
LEASEHOLD_WORKER_SLOTS=37 ./tickets config print --config leasehold.yaml | grep 'slots.*37'`)
}

func TestGettingStartedResolvesALostResponse(t *testing.T) {
	t.Parallel()
	runWithLostResponse(t, "getting-started.md", "charges", "pay", `"attempts": 1`+"\n"+`"resolved_by": "query"`)
}

func TestConnectYourAPIRunsAsWritten(t *testing.T) {
	t.Parallel()
	runWithLostResponse(t, "guides/connect-your-api.md", "refunds", "refund", `"attempts": 2`)
}

// runWithLostResponse runs a page while the sample service drops the first response of an endpoint.
// The step must succeed with one effect, and its operation must show the lines in want.
func runWithLostResponse(t *testing.T, page, endpoint, step, want string) {
	t.Helper()
	environ := userEnviron(t)
	text := doctest.Read(t, "../../docs/"+page)
	text = insertBefore(t, text, "run=$(", `curl -s http://127.0.0.1:8090/faults -d '{"endpoint": "`+endpoint+`", "fault": "drop_answer"}'`+"\n")
	check := shellBlock(`leasehold operation show "default/$run/` + step + `/1" -o json
echo "effects: $(grep -c '"kind":"effect"' payments.jsonl)"`)
	text = insertBefore(t, text, "```sh\nkill", check+"```text\n\"status\": \"succeeded\"\neffects: 1\n"+want+"\n```\n")
	doctest.Run(t, strings.ReplaceAll(text, "127.0.0.1:8090", wiretest.ReserveAddress(t)), environ)
}

func TestGoTutorialReplaysAfterAKill(t *testing.T) {
	t.Parallel()
	doctest.Run(t, doctest.Read(t, "../../docs/tutorial-go.md"), userEnviron(t))
}

func TestManualReviewWalkthroughRunsAsWritten(t *testing.T) {
	t.Parallel()
	environ := userEnviron(t)
	// The walkthrough starts in the repository root, so recreate its files first.
	var text strings.Builder
	text.WriteString("```sh\nmkdir -p examples/decide\n```\n")
	for _, name := range []string{"leasehold.yaml", "reminder.yaml", "refund.yaml"} {
		text.WriteString(withFiles(t, "```yaml file=examples/decide/"+name+"\n```\n", "../.."))
	}
	text.WriteString(doctest.Read(t, "../../examples/decide/README.md"))
	doctest.Run(t, strings.ReplaceAll(text.String(), "127.0.0.1:8091", wiretest.ReserveAddress(t)), environ)
}
