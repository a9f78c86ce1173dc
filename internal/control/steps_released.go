package control

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// failedStep is a local step whose error is in the journal.
type failedStep struct {
	id  protocol.StepID
	err stepError
}

var releasedBackoffID = regexp.MustCompile(`^(.+)/(\d+)/backoff$`)

// releasedRetry infers from the id of a backoff sleep which failed steps run again after it. Workers
// of earlier releases did not journal that.
func releasedRetry(sleep protocol.StepID, failed []failedStep) (retry stepRetry) {
	m := releasedBackoffID.FindStringSubmatch(string(sleep))
	if m == nil {
		return retry
	}
	retry.Attempt, _ = strconv.Atoi(m[2]) // digits
	for _, f := range failed {
		if strings.HasPrefix(string(f.id)+".", m[1]+".") && !isReleasedFailure(f.err) {
			retry.Steps = append(retry.Steps, f.id)
		}
	}
	return retry
}

// isReleasedFailure reports whether a released worker's error was marked with workflow.Fail.
func isReleasedFailure(e stepError) bool {
	return strings.HasSuffix(e.Type, "/pkg/workflow.failure") || slices.ContainsFunc(e.Causes, isReleasedFailure)
}
