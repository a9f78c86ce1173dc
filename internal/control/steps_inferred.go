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

var backoffID = regexp.MustCompile(`^(.+)/(\d+)/backoff$`)

// inferRetry infers from the id of a backoff sleep which failed steps run again after it. Older
// journals do not say that.
func inferRetry(sleep protocol.StepID, failed []failedStep) (retry stepRetry) {
	m := backoffID.FindStringSubmatch(string(sleep))
	if m == nil {
		return retry
	}
	retry.Attempt, _ = strconv.Atoi(m[2]) // digits
	for _, f := range failed {
		if strings.HasPrefix(string(f.id)+".", m[1]+".") && !hasFailureType(f.err) {
			retry.Steps = append(retry.Steps, f.id)
		}
	}
	return retry
}

// hasFailureType reports whether an error in an older journal was marked with workflow.Fail.
func hasFailureType(e stepError) bool {
	return strings.HasSuffix(e.Type, "/pkg/workflow.failure") || slices.ContainsFunc(e.Causes, hasFailureType)
}
