package console

import (
	"encoding/json"
	"regexp"
	"strings"
)

// failureRewrites match the errors of package workflow that start with ids, after the class that Python adds.
// Those errors cannot be reworded at their source: a workflow may have put their text into a recorded request.
var failureRewrites = []struct {
	pattern *regexp.Regexp
	text    string
}{
	{regexp.MustCompile(callPrefix + `ended failed_final`), "$1 failed"},
	{regexp.MustCompile(callPrefix + `ended cancelled`), "$1 was cancelled"},
	{regexp.MustCompile(callPrefix + `was not sent: it repeats operation \S+, which`), "$1 was not sent: it repeats a call that"},
	{regexp.MustCompile(`(?:\bChildError: )?task child/[0-9a-f-]{36}/(\S+) (failed|cancelled)`), "child $1 $2"},
}

const callPrefix = `(?:\b(?:Call|Repeat)Error: )?step "[^"]*": tool "([^"]*)": operation \S+ `

// wrappedReason matches a response that consists of one message.
var wrappedReason = regexp.MustCompile(`(?:rejected|absent): \{"(?:error|reason)": ?("(?:[^"\\]|\\.)+")\}`)

// describeFailure returns a masked error without the ids of operations and runs, which a page has as links.
func describeFailure(message string) string {
	for _, r := range failureRewrites {
		message = r.pattern.ReplaceAllString(message, r.text)
	}
	return wrappedReason.ReplaceAllStringFunc(message, func(match string) string {
		var reason string
		if json.Unmarshal([]byte(wrappedReason.FindStringSubmatch(match)[1]), &reason) != nil {
			return match
		}
		return reason
	})
}

// exceptionBehind returns the last exception of the call that a run's failure names, unless the failure quotes it.
// After a lookup or an operator has found no effect, the failure says only that.
func exceptionBehind(failure string, rows []stepRow) string {
	for _, row := range rows {
		if row.Exception != "" && strings.Contains(failure, string(row.OperationID)+" ") && !strings.Contains(describeFailure(failure), row.Exception) {
			return row.Target + ": " + row.Exception
		}
	}
	return ""
}
