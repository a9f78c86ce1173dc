//go:build suite

package operator_test

import (
	"regexp"
	"slices"
	"strings"
)

var printedNext = regexp.MustCompile(`(?m)^next: (leasehold failover .*)$`)

// earlierRunbook has the commands of the releases that print no next step.
var earlierRunbook = []string{"audit", "acknowledge --fenced --no-dispatch", "audit --apply", "audit --apply", "open", "release --all"}

// finding is a row of an audit.
type finding struct {
	Verdict, Tool, Detail string
	Operation             string `json:"operation_id"`
	Task                  string `json:"task_id"`
	Apply                 []string
}

// recoverAsAdvised runs each next step that is printed, and does what the runbook says about each finding.
func (t *trial) recoverAsAdvised(auditFlags ...string) {
	const maxSteps, stepsBeforeRolloutEnds = 100, 5
	t.recovering = true
	defer func() { t.recovering = false }()
	result := t.paste("leasehold failover status")
	if !printedNext.MatchString(result.Errors) {
		for _, step := range earlierRunbook {
			t.takeStep("leasehold failover " + step)
		}
		return
	}
	said := result.Errors
	for step := range maxSteps {
		if step == stepsBeforeRolloutEnds {
			t.finishChange()
		}
		next := printedNext.FindStringSubmatch(said)
		if next == nil {
			return
		}
		said = t.takeStep(next[1], auditFlags...)
	}
	t.T.Fatalf("the recovery does not end: %s\n%s", said, t.must("failover audit"))
}

// takeStep returns what the command has said.
func (t *trial) takeStep(line string, auditFlags ...string) string {
	applies := strings.Contains(line, "--apply")
	if !applies {
		auditFlags = nil
	}
	if strings.Contains(line, " release ") {
		t.note("release")
	}
	result := t.paste(line, auditFlags...)
	out := result.Must(t.T)
	switch {
	case strings.Contains(line, " acknowledge "):
		t.startRoles()
		t.applyPause(wholeQueue, false)
	case applies:
		t.read()
		findings := fromJSON[[]finding](out)
		for _, j := range t.jobs {
			j.heed(findings)
		}
		t.rest()
	}
	return result.Errors
}

// heed takes the next step of the runbook for one job.
func (j *activeJob) heed(all []finding) {
	if retry, lost := find(j.lost, isRetry); lost {
		j.lost = nil
		j.history.setSuperseded(j.name, false)
		retry.recovery = true
		retry.lostAt = 0
		j.history.attempt(retry, func() bool { return j.paste(retry.command).Code == 0 })
		return
	}
	findings := filter(all, func(f finding) bool {
		return jobOf(f.Operation) == j.name || slices.ContainsFunc(j.runs, func(r run) bool { return r.Task == f.Task })
	})
	// The runbook of earlier releases says to look up the held calls of an unauditable tool.
	for _, o := range filter(j.operations, func(o operation) bool { return j.programs.Prebuilt && o.heldForLoss() }) {
		findings = append(findings, finding{Verdict: "may have happened", Operation: o.ID})
	}
	_ = len(filter(findings, j.heedCall)) > 0 || slices.ContainsFunc(findings, j.heedTask) || j.attend() || slices.ContainsFunc(findings, j.heedLeftover)
}

// heedCall records a held call that has happened, and denies one that was rejected or denied.
func (j *activeJob) heedCall(f finding) bool {
	o, held := find(j.operations, func(o operation) bool { return o.ID == f.Operation && o.heldForLoss() })
	if !held || f.Verdict == "catching up" {
		return false
	}
	lostFailure := func(e event) bool {
		return e.lostAt > 0 && (e.kind == rejected || e.is("deny")) && e.request == o.Request && e.tool == o.Tool
	}
	// A call that was not found needs no search, unless a model may have given it another id.
	absent := (f.Verdict == "not listed" || f.Verdict == "not found") && j.Kind != agentJob
	return !absent && j.lookUp(o) || slices.ContainsFunc(j.events(), lostFailure) && j.deny(o)
}

func (j *activeJob) heedTask(f finding) bool {
	switch f.Verdict {
	case "may be signalled":
		return slices.ContainsFunc(j.events(), func(e event) bool { return e.is("signal") && e.lostAt > 0 }) && j.signal()
	case "may be undone":
		o, _ := find(j.operations, func(o operation) bool { return o.ID == f.Operation })
		undone := slices.ContainsFunc(j.events(), func(e event) bool { return e.kind == executed && o.RemoteID != "" && e.request.Undoes == o.RemoteID })
		return undone && j.actOnTask("cancel", f.Task)
	}
	return false
}

// heedLeftover decides a call that stays held because its task has an effect that no call accounts for.
func (j *activeJob) heedLeftover(f finding) bool {
	o, held := find(j.operations, func(o operation) bool { return o.ID == f.Operation && o.needsApproval() })
	if held && strings.Contains(f.Detail, "deny its held call, or if") {
		return j.lookUp(o) || j.deny(o)
	}
	return held && f.Verdict == "catching up" && strings.Contains(f.Detail, "record, approve or deny") && (j.lookUp(o) || j.approveOrDeny(o))
}
