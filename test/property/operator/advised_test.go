//go:build suite

package operator_test

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/test/lab"
)

// The operator of this file and of advised_recovery_test.go knows only what the product shows, and its own earlier
// decisions. It may look for a call that it was shown at the service.

var (
	shellWords     = regexp.MustCompile(`'[^']*'|\S+`)
	printedRetry   = regexp.MustCompile(`(?m)leasehold task retry [^\n` + "`" + `]*$`)
	printedFlags   = regexp.MustCompile(`(?:use|add) (--[a-z -]+ TEXT)`)
	requiredResult = regexp.MustCompile(`<textarea[^>]* name="result"[^>]* required`)
)

// paste runs a command line that the product has printed.
func (t *trial) paste(line string, more ...string) lab.CommandResult {
	t.pasted = append(t.pasted, line)
	words := splitCommand(line)
	return t.command(words[1]+" "+words[2], append(words[3:], more...)...)
}

func splitCommand(line string) []string {
	words := shellWords.FindAllString(line, -1)
	for i, word := range words {
		words[i] = strings.Trim(word, "'")
	}
	return words
}

// attend decides one entry of the inbox.
func (j *activeJob) attend() bool {
	return slices.ContainsFunc(j.operations, func(o operation) bool {
		switch {
		case o.undoFailed:
			return j.point == nil && j.giveUpAgain(o)
		case o.Hold == "rule":
			return j.addRequiredField(o)
		case o.heldForLoss():
			return slices.Contains(o.Holds, "approval") && j.approveOrDeny(o) || !j.recovering && j.answerQuestions(j.questions())
		case o.needsReview():
			return j.lookUp(o) || j.deny(o)
		case o.needsApproval():
			return o.heldForLoss() && j.lookUp(o) || j.approveOrDeny(o)
		}
		return false
	})
}

// approveOrDeny denies a call only if the refusal of its approval says so.
func (j *activeJob) approveOrDeny(o operation) bool {
	return j.do(about("approve", o), "operation approve", o.ID, "--digest", o.Digest) || strings.Contains(j.lastRefusal, "deny or amend") && j.deny(o)
}

// lookUp records a call that the service has executed.
func (j *activeJob) lookUp(o operation) bool {
	effect, happened := j.effectOf(o)
	if !happened {
		return false
	}
	form := url.Values{
		"act": {"happened"}, "operation": {o.ID}, "revision": {strconv.Itoa(o.Revision)}, "remote_id": {effect.effect}, "reason": {"seen"},
	}
	if requiredResult.MatchString(j.request(http.MethodGet, "/operations/"+o.ID, j.operatorToken, "")) {
		form.Set("result", toJSON(recordOf(effect)))
	} else if j.Kind == planJob {
		j.withoutResult[o.Request.Step] = true
	}
	e := about("confirm", o)
	e.job = j.name
	e.effect = effect.effect
	j.recorded[effect.effect] = j.history.attempt(e, func() bool {
		status, _ := j.try(http.MethodPost, "/decide", j.operatorToken, form.Encode())
		return status == http.StatusOK
	})
	return true
}

func (j *activeJob) cancelBlocked() bool {
	return onRun("cancel", run.live, run.needsCancelling)(j)
}

// retryAsAdvised retries a failed task, and runs whatever each refusal prints. A restore loses only the retries
// of runs that had failed before its backup. The other operator covers the rest.
func (j *activeJob) retryAsAdvised() bool {
	const maxRefusals = 3
	root := j.root()
	if !root.failed() || !j.ended() || j.point != nil && slices.ContainsFunc(j.events(), func(e event) bool { return e.job != "" && e.index > j.point.index }) {
		return false
	}
	e := event{job: j.name, verb: "retry-as-advised", task: root.Task, command: "leasehold task retry " + root.Task}
	for range maxRefusals + 1 {
		var result lab.CommandResult
		if j.history.attempt(e, func() bool { result = j.paste(e.command); return result.Code == 0 }) {
			return true
		}
		e.shown += j.withRemoteIDs(result.Errors)
		j.lastRefusal = result.Errors
		if command := printedRetry.FindString(result.Errors); command != "" {
			e.command = command
		} else if flags := printedFlags.FindStringSubmatch(result.Errors); flags != nil {
			e.command += " " + flags[1]
		} else {
			break
		}
	}
	return false
}

// withRemoteIDs adds the ids under which the service knows the operations of a text. After a restore,
// an operation may have recorded the effect of another id.
func (j *activeJob) withRemoteIDs(text string) string {
	for _, o := range filter(j.operations, func(o operation) bool { return strings.Contains(text, o.ID) }) {
		effect, _ := find(j.events(), func(e event) bool { return e.kind == executed && e.effect == o.RemoteID })
		text += " " + effect.operation
	}
	return text
}
