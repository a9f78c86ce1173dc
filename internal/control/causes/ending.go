package causes

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// The values of tools.Ending.
const (
	endedAmbiguously       = "ambiguous"
	endedWithoutRoute      = "no_route"
	endedWithMisfit        = "misfit"
	endedWithUnmatchedRule = "unmatched_rule"
	endedByTimeout         = "timeout"
	endedWithBadResult     = "bad_result"
	endedWithBug           = "bug"
	endedWithError         = "error"
)

// endingOf returns the words that tell in a summary how the last attempt of an unknown call ended, or "".
func endingOf(o dbquery.OperationFacts) string {
	switch o.Ended {
	case endedByTimeout:
		return " (it reached the tool's timeout)"
	case endedWithoutRoute:
		return " (it gets a 404 or 405 without JSON, as from a gateway)"
	case endedWithMisfit:
		return " (its request does not fit the server's schema)"
	case endedWithUnmatchedRule:
		return " (an exclusion or override of its entry names a tool that the server does not list)"
	case endedWithBadResult:
		return " (its function returned a value that cannot be stored)"
	case endedWithBug:
		return " (its function ended in a programming error)"
	case endedWithError:
		if o.ReadOnly || o.MaxAttempts > 0 {
			return " (the tool reported an error)"
		}
	}
	return ""
}

// endingAdvice returns a sentence to append to the advice, or "".
func endingAdvice(o dbquery.OperationFacts) string {
	switch {
	case o.Ended == endedByTimeout:
		return " If its calls need longer, raise the tool's timeout setting."
	case o.Ended == endedAmbiguously:
		return " To decide such calls automatically, add a rule to the tool's answers, which means rejected or succeeded."
	case o.Ended == endedWithMisfit:
		return " Correct the request with leasehold operation amend. If the server's schema is wrong, give the tool an input_schema."
	case o.Ended == endedWithUnmatchedRule:
		return " Correct or remove that name in exclude or overrides: leasehold tool list --discover shows the server's names."
	case o.Ended == endedWithBadResult:
		return " Change the function to return a value that JSON can hold. The last response names what does not fit."
	case o.Ended == endedWithBug:
		return " Fix the tool, or roll it back."
	case o.Ended == endedWithError && o.MaxAttempts > 0:
		return fmt.Sprintf(" The tool's capabilities.attempts is %d.", o.MaxAttempts)
	case o.Ended == endedWithError && o.ReadOnly:
		return " To pass a read's lasting error on to the workflow, set the tool's capabilities.attempts."
	}
	return ""
}
