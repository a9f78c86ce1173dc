package tools_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
)

var update = flag.Bool("update", false, "rewrite testdata/decisions.golden and docs/reference/tools/reconciliation.md")

func TestDecisionTableMatchesGoldenFile(t *testing.T) {
	t.Parallel()
	doctest.Golden(t, "testdata/decisions.golden", decisionTable(), *update)
}

// decisionTable lists the next step for an unknown operation. Empty cells cannot occur.
func decisionTable() string {
	var b strings.Builder
	b.WriteString("| Evidence | `idempotency_key` with query | `idempotency_key` | `deterministic_id` | `operation_query` | `none` |\n")
	b.WriteString("|---|---|---|---|---|---|\n")
	for _, s := range situations() {
		fmt.Fprintf(&b, "| %s |", s.name)
		for i, want := range s.want {
			if want == never {
				b.WriteString("  |")
				continue
			}
			fmt.Fprintf(&b, " %s |", inWords(tools.Converge(s.capabilities(i), s.start()).Do))
		}
		b.WriteString("\n")
	}
	return b.String()
}

func inWords(a tools.Action) string {
	switch a {
	case tools.ActionQuery:
		return "query"
	case tools.ActionPoll:
		return "poll"
	case tools.ActionResend:
		return "resend"
	case tools.ActionCancel:
		return "cancel"
	case tools.ActionWait:
		return "wait"
	case tools.ActionPerson:
		return "**review**"
	case tools.ActionConcludeSucceeded:
		return "succeeded"
	case tools.ActionConcludeFailed:
		return "failed"
	}
	return "?"
}
