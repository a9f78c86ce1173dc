package console

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// failureRewrites shorten errors of package workflow for display. Each pattern matches the ids in a message, and any
// exception class that a Python app puts before them. The messages cannot be reworded in package workflow: a workflow
// may have copied one into a recorded request, which would then differ on replay.
var failureRewrites = []struct {
	pattern *regexp.Regexp
	text    string
}{
	{regexp.MustCompile(callPrefix + `ended failed_final`), "$1 failed"},
	{regexp.MustCompile(callPrefix + `ended cancelled`), "$1 was cancelled"},
	{regexp.MustCompile(callPrefix + `was not sent: it repeats operation \S+, which`), "$1 was not sent: it repeats a call that"},
	{regexp.MustCompile(`(?:\bChildError: )?task child/[0-9a-f-]{36}/(\S+) (failed|cancelled|is not compensated)`), "child $1 $2"},
}

const callPrefix = `(?:\b(?:Call|Repeat)Error: )?step "[^"]*": tool "([^"]*)": operation \S+ `

// wrappedReason matches the part of an error message that quotes a response of the form {"error": "..."} or {"reason":
// "..."}. It captures the string, so that a page can show it without the JSON object.
var wrappedReason = regexp.MustCompile(`(?:rejected|absent): \{"(?:error|reason)": ?("(?:[^"\\]|\\.)+")\}`)

// rejectedCall matches the error of a rejected call, and captures its operation.
var rejectedCall = regexp.MustCompile(`operation (\S+) ended failed_final: rejected`)

// rejections has the reasons of the rejected calls that the errors on a page name.
type rejections map[protocol.OperationID]string

func (c *Console) rejections(q *request, messages []string) (rejections, error) {
	var ids []protocol.OperationID
	for _, message := range messages {
		if match := rejectedCall.FindStringSubmatch(message); match != nil {
			ids = append(ids, protocol.OperationID(match[1]))
		}
	}
	// A workflow can write any text into its error.
	ids = slices.DeleteFunc(ids, func(id protocol.OperationID) bool {
		_, err := protocol.ParseOperationID(id)
		return err != nil
	})
	return c.Control.FailedCallErrors(q.Context(), ids)
}

// Describe is describeFailure with what is known now: why a call was rejected, and what became of the effects.
func (r rejections) Describe(message string, effects effectCounts) string {
	if len(effects) > 0 && effects["possible"] == 0 {
		message = strings.ReplaceAll(message, ": its calls may have taken effect", "")
	}
	if match := rejectedCall.FindStringSubmatch(message); match != nil {
		if reason, found := strings.CutPrefix(r[protocol.OperationID(match[1])], "rejected: "); found {
			message = strings.Replace(message, match[0], match[0]+": "+reason, 1)
		}
	}
	return describeFailure(message)
}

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

// exceptionBehind returns the last exception of the call that a run's failure names, or "" if the failure already quotes that exception.
// A failure omits the exception if the call was first unknown, and a lookup or an operator then found that it had no effect.
func exceptionBehind(failure string, rows []stepRow) string {
	for _, row := range rows {
		if row.Exception != "" && strings.Contains(failure, string(row.OperationID)+" ") && !strings.Contains(describeFailure(failure), row.Exception) {
			return row.Target + ": " + row.Exception
		}
	}
	return ""
}
