package toolstest

import (
	"fmt"
	"strings"
)

// Final is an operation's state at the end of a scenario.
type Final string

// The final states.
const (
	// Succeeded means that the effect was confirmed.
	Succeeded Final = "succeeded"
	// Failed means that the operation was resolved as having no effect.
	Failed Final = "failed"
	// Person means that the operation is unknown and needs manual review.
	Person Final = "person"
	// Listed means that the remote lists an effect that the ledger lost.
	Listed Final = "listed"
)

// Row is the result of one scenario.
type Row struct {
	Scenario string
	Title    string
	// Applies is false if the scenario cannot occur. Why then gives the reason, and
	// the remaining fields are empty.
	Applies bool
	Why     string
	Final   Final
	// Allowed lists the final states that the capabilities allow.
	Allowed []Final
	// Arrivals, Effects and Queries count the operation's calls, effects and queries.
	Arrivals, Effects, Queries int
	// Violations are empty if the tool conforms.
	Violations []string
}

// Passed reports whether the row holds no violation.
func (r Row) Passed() bool { return len(r.Violations) == 0 }

// Matrix is the result of a suite, one row per scenario.
type Matrix []Row

// Passed reports whether no row holds a violation.
func (m Matrix) Passed() bool {
	for _, r := range m {
		if !r.Passed() {
			return false
		}
	}
	return true
}

// String returns the matrix as a Markdown table.
func (m Matrix) String() string {
	var b strings.Builder
	b.WriteString("| scenario | ends | allowed | arrivals | effects | queries | |\n|---|---|---|---|---|---|---|\n")
	for _, r := range m {
		if !r.Applies {
			fmt.Fprintf(&b, "| %s |  |  |  |  |  | n/a: %s |\n", r.Title, r.Why)
			continue
		}
		verdict := "pass"
		if !r.Passed() {
			verdict = "**FAIL**: " + strings.Join(r.Violations, "; ")
		}
		allowed := make([]string, len(r.Allowed))
		for i, a := range r.Allowed {
			allowed[i] = string(a)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d | %d | %d | %s |\n",
			r.Title, r.Final, strings.Join(allowed, ", "), r.Arrivals, r.Effects, r.Queries, verdict)
	}
	return b.String()
}
