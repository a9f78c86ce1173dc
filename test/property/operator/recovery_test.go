//go:build suite

package operator_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

func TestRecoveryOutlastsAKilledReconciler(t *testing.T) {
	t.Parallel()
	tr := losePlans(t, "order", "parcel parcel parcel", "vault parcel")
	tr.note("stall")
	tr.startRecovery()
	tr.Until("the lookups are under way", func() bool {
		return tr.Number(`SELECT count(*) FROM leasehold.operation_holds WHERE reason = 'lookup' AND due_at > now()`) == 2
	})
	tr.roles["reconciler"].Kill()
	tr.note("repair")
	tr.startRole("reconciler")
	tr.finishRecovery()
	tr.awaitSuccess(5)
	if decisions := tr.history.where(func(e event) bool { return e.is("confirm", "stopped") }); len(decisions) > 0 {
		t.Errorf("decisions: %v", decisions)
	}
}

// The first recovery sends a call, and the second restore loses that too. The model orders its calls differently each time.
func TestSecondRestoreMidwayRepeatsNothing(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"the same backup", "a backup of the recovery"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			steps := []script.Step{{ID: "s1", Tool: "mail"}, {ID: "s2", Tool: "order"}, {ID: "s3", Tool: "label"}}
			tr := newTrial(t, scenario{Advised: true, fixed: true, Jobs: map[string]job{
				"agent": {Kind: agentJob, Steps: steps}, "family": {Kind: familyJob, Steps: steps}, "plan": {Kind: planJob, Steps: steps},
			}})
			tr.play([]string{"pause queue", "agent submit", "family submit", "plan submit", "backup", "pause order", "resume queue"})
			tr.Until("the mails are sent", func() bool { return tr.countEffects() == 3 })
			first := *tr.point
			first.recorded = map[string]bool{}
			tr.loseHistory(false)
			tr.startRecovery()
			tr.refresh()
			tr.point = &first
			if from != "the same backup" {
				tr.takeBackup()
			}
			tr.confirmInputs(tr.questions())
			tr.Until("an order is placed", func() bool {
				tr.refresh()
				tr.answerQuestions(tr.questions())
				return slices.ContainsFunc(tr.history.where(event.isEffect), func(e event) bool { return e.tool == "order" })
			})
			tr.restore("")
			tr.awaitSuccess(9)
		})
	}
}

// Only reconcilers write heartbeats. Without them, the default time of a repeated signal is too early, and a late signal seems to be in time.
func TestLateSignalAfterTheLastHeartbeatDoesNotTakeBothPaths(t *testing.T) {
	t.Parallel()
	tr := newTrial(t, scenario{Advised: true, fixed: true, Jobs: map[string]job{"job": {Kind: timedJob, Slow: true, Steps: []script.Step{
		{ID: "s1", Kind: script.Expect, TimeoutSeconds: 10},
		{ID: "s2", Tool: "label", After: "s1"},
		{ID: "s3", Tool: "label", After: "s1", Late: true},
		{ID: "s4", Kind: script.Wait},
	}}}})
	tr.play([]string{"job submit"})
	tr.observe()
	tr.play([]string{"backup"})
	tr.roles["reconciler"].Kill()
	tr.Until("the wait has timed out", func() bool { return tr.countEffects() == 1 })
	tr.play([]string{"job send", "restore"})
	tr.finish()
	if tr.countEffects() != 1 {
		t.Errorf("%d effects: %v", tr.countEffects(), tr.violations())
	}
}
