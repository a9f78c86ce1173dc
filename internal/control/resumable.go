package control

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// resumableView returns what operators see of a resumable call.
func (s *Service) resumableView(r dbquery.ResumableCall, family familyMask) *store.ResumableView {
	return &store.ResumableView{
		Running: r.Running, InProgress: r.InProgress, Progress: s.maskProgress(r, family), ProgressAt: r.ProgressAt,
		ResumesAt: r.ResumesAt, Failures: r.Failures, Stopping: r.Stopping, UndoWaits: r.UndoWaits, Stopped: r.Stopped, InFlightUntil: r.InFlightUntil,
	}
}

// maskProgress masks progress as a call's result is masked. A data policy names no fields of progress, so under one only an
// integer is shown.
func (s *Service) maskProgress(r dbquery.ResumableCall, family familyMask) json.RawMessage {
	progress := json.RawMessage(r.Progress)
	hasPolicy := r.HasPolicy || slices.Contains(s.privateTools, r.Tool) ||
		slices.ContainsFunc(s.Tools(), func(t Tool) bool { return t.Name == r.Tool && t.Encrypts })
	switch {
	case r.Progress == "":
		return nil
	case !json.Valid(progress), hasPolicy && json.Unmarshal(progress, new(int64)) != nil:
		return datapolicy.MaskWhole(json.RawMessage(`"text"`))
	}
	return family.cut(datapolicy.Mask(progress))
}

// DescribeResumable says in one line what a resumable call is doing, or returns "" for nil. The text is not escaped.
func DescribeResumable(r *store.ResumableView) string {
	if r == nil {
		return ""
	}
	var parts []string
	switch wait := time.Until(r.ResumesAt).Round(time.Second); {
	case r.Stopped && r.InFlightUntil.IsZero():
		parts = append(parts, "stopped")
	case r.Stopped:
		parts = append(parts, "stopping, and may write for up to "+max(time.Until(r.InFlightUntil).Round(time.Second), time.Second).String())
	case r.Running:
		parts = append(parts, "running")
	case r.ResumesAt.IsZero():
		parts = append(parts, "interrupted")
	case wait > 0:
		parts = append(parts, "interrupted, goes on in "+wait.String())
	default:
		parts = append(parts, "interrupted, goes on when a reconciler takes it")
	}
	if r.ProgressAt.IsZero() {
		parts = append(parts, "no progress saved")
	} else {
		progress := string(r.Progress)
		if strings.HasPrefix(progress, `{"$masked"`) {
			progress = HiddenText
		}
		parts = append(parts, fmt.Sprintf("progress %s, saved %s ago", progress, max(time.Since(r.ProgressAt), 0).Round(time.Second)))
	}
	switch {
	case r.Stopping && r.UndoWaits:
		parts = append(parts, "the run's undos wait until it has stopped and cleaned up")
	case r.Stopping:
		parts = append(parts, "no longer wanted, and has yet to stop and clean up")
	}
	return strings.Join(parts, "; ")
}

// ClassName returns a tool's class for people. A resumable tool has the class deterministic_id only because it is safe to repeat.
func ClassName(class string, resumable bool) string {
	if resumable {
		return "resumable"
	}
	return class
}

// explainResumableChoices says what the decisions mean for a resumable call.
func explainResumableChoices(choices []tools.Choice) {
	for i, c := range choices {
		switch {
		case !c.Allowed || c.Why != "":
		case c.Decision == tools.DecideResend:
			choices[i].Why = "the call goes on from its last progress"
		case c.Decision == tools.DecideDidNotHappen:
			choices[i].Why = "first remove what its attempts have left, because the function will not clean up"
		case c.Decision == tools.DecideHappened:
			choices[i].Why = "choose this only if its work is complete"
		}
	}
}

// stopChoice returns the choice to stop a resumable call that has been sent.
func stopChoice(stopped bool) tools.Choice {
	if stopped {
		return tools.Choice{Decision: tools.DecideStop, Why: "the call is already stopped"}
	}
	return tools.Choice{Decision: tools.DecideStop, Allowed: true}
}
