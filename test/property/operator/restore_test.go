//go:build suite

package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// losePlans runs a plan for each list of tools, and restores a backup from before their first calls.
// The calls of a paused tool are not made.
func losePlans(t *testing.T, paused string, plans ...string) *trial {
	s := scenario{Jobs: map[string]job{}, Advised: true, fixed: true}
	round := []string{"pause " + wholeQueue}
	for i, plan := range plans {
		j := job{Kind: planJob, Chained: true}
		for k, tool := range strings.Fields(plan) {
			j.Steps = append(j.Steps, script.Step{ID: fmt.Sprint("s", k), Tool: tool})
		}
		s.Jobs[fmt.Sprint("job", i)] = j
		round = append(round, fmt.Sprint("job", i, " submit"))
	}
	tr := newTrial(t, s)
	tr.play(append(round, "backup", "pause "+paused, "resume "+wholeQueue))
	calls := 0
	for _, plan := range plans {
		before, _, _ := strings.Cut(plan, paused)
		calls += len(strings.Fields(before))
	}
	tr.Until("the plans have made their calls", func() bool { return tr.countEffects() == calls })
	tr.loseHistory(false)
	return tr
}

func (t *trial) countEffects() int { return len(t.history.where(event.isEffect)) }

func (t *trial) awaitSuccess(effects int) {
	t.T.Helper()
	t.Until("every plan has succeeded", func() bool {
		return t.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status <> 'succeeded'`) == 0
	})
	t.observe()
	if found := t.violations(); len(found) > 0 || t.countEffects() != effects {
		t.T.Errorf("%d effects, want %d: %v", t.countEffects(), effects, found)
	}
}

func TestFortyPlansAreRestoredWithoutADecision(t *testing.T) {
	t.Parallel()
	tr := losePlans(t, "order", slices.Repeat([]string{
		"label parcel post", "parcel parcel parcel", "memo memo memo", "post label parcel",
		"charge vault memo", "parcel order parcel", "label order label", "vault label vault",
	}, 5)...)
	tr.startRecovery()
	tr.paste("leasehold failover recover --fenced").Must(t) // now that the runs move
	tr.finishRecovery()
	tr.awaitSuccess(120)
	decisions := tr.history.where(func(e event) bool { return e.is("confirm", "approve", "deny") })
	t.Logf("%d commands: %q", len(tr.pasted), tr.pasted)
	if len(decisions) > 0 || len(tr.pasted) > 12 {
		t.Errorf("%d commands, and the decisions %v", len(tr.pasted), decisions)
	}
	if n := tr.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'vault' AND NOT result -> 'at' ? '$masked'`); n > 0 {
		t.Errorf("%d results of a query are stored without their mask", n)
	}
}

func TestCallsWithDerivedIDsAreRestoredWithoutADecision(t *testing.T) {
	t.Parallel()
	family := job{Kind: familyJob, Steps: []script.Step{{ID: "s1", Tool: "parcel"}, {ID: "s2", Tool: "post"}, {ID: "s3", Tool: "vault"}}}
	family.deriveIDs()
	tr := newTrial(t, scenario{Advised: true, fixed: true, Jobs: map[string]job{"family": family}})
	tr.play([]string{"pause queue", "family submit", "backup", "resume queue"})
	tr.Until("the calls are made", func() bool { return tr.countEffects() == 3 })
	tr.loseHistory(false)
	tr.recoverAsAdvised("0s")
	tr.awaitSuccess(3)
	if decisions := tr.history.where(func(e event) bool { return e.is("confirm", "approve", "deny") }); len(decisions) > 0 {
		t.Errorf("decisions: %v", decisions)
	}
}

// verdicts applies an audit, and returns the verdicts of the calls that it has not recorded, by tool.
func (t *trial) verdicts(flags ...string) map[string]string {
	found := map[string]string{}
	for _, f := range fromJSON[[]finding](t.must("failover audit", append(flags, "--apply")...)) {
		if f.Operation != "" && f.Tool != "" && !slices.Contains(f.Apply, "record") {
			found[f.Tool] = f.Verdict
		}
	}
	return found
}

func TestReleaseCoversOnlyWhatAnAuditHasShown(t *testing.T) {
	t.Parallel()
	tr := losePlans(t, "index", "label parcel mail mail", "deed mail", "index", "gift")
	releaseNothing := func(why string) {
		t.Helper()
		tr.rest()
		said := tr.command("failover release", "--all").Errors
		tr.rest()
		if !strings.Contains(said, "left out task job0: "+why) || tr.countEffects() != 7 {
			t.Fatalf("%d effects after a release that says:\n%s", tr.countEffects(), said)
		}
	}
	tr.must("failover acknowledge", "--fenced", "--no-dispatch")
	tr.startRoles()
	tr.roles["reconciler"].Kill() // it would make the lookups of the audits below
	releaseNothing("it is paused")
	tr.applyPause(wholeQueue, false)
	tr.rest()
	got := tr.verdicts("--wait=0")
	if want := `{"deed":"happened","gift":"may have happened","index":"may have happened"}`; toJSON(got) != want {
		t.Errorf("verdicts %v, want %s", got, want)
	}
	releaseNothing("its call waits for the gate")
	tr.must("failover open")
	releaseNothing("no audit has looked up")

	tr.note("outage")
	failed := programs.Run(t, tr.dir, nil, "node", "failover", "audit", "--apply", "--wait=0", "--reason=test", "--config", tr.config)
	if failed.Code != 1 || strings.Contains(failed.Errors, "failover release") {
		t.Errorf("an audit whose queries fail: %+v", failed)
	}
	releaseNothing("no audit has looked up")
	tr.note("repair")

	tr.verdicts("--wait=0")
	tr.refresh()
	if got := tr.verdicts("--wait=0"); got["mail"] != "may have happened" {
		t.Errorf("verdicts %v", got)
	}
	mail := tr.job("job0").operations[2]
	for _, route := range []string{"/inbox", "/operations/" + mail.ID, "/runs/" + mail.Run} {
		if page := tr.request("GET", route, tr.operatorToken, ""); !strings.Contains(page, "may have happened") || strings.Contains(page, "awaiting approval") {
			t.Errorf("%s does not say that the call may have happened", route)
		}
	}
	tr.job("job0").lookUp(mail)
	releaseNothing("no audit has looked up")
}

// The operator only pastes the commands, and heeds no finding.
func TestPastedRecoveryRepeatsNothingAfterALostFailure(t *testing.T) {
	t.Parallel()
	plan := func(first, second script.Step) job {
		first.ID = "s1"
		second.ID = "s2"
		return job{Kind: planJob, Steps: []script.Step{first, second}}
	}
	tr := newTrial(t, scenario{Advised: true, fixed: true, Jobs: map[string]job{
		"refunded": plan(script.Step{Tool: "parcel", Undo: "recall"}, script.Step{Tool: "label", Fault: refuseOnce}),
		"rejected": plan(script.Step{Tool: "parcel", Undo: "void"}, script.Step{Tool: "parcel", Fault: refuse}),
		"keyed":    plan(script.Step{Tool: "gift"}, script.Step{Tool: "parcel"}),
	}})
	requests := func() int { return len(tr.history.where(func(e event) bool { return e.kind == executed })) }
	tr.play([]string{"pause queue", "refunded submit", "rejected submit", "keyed submit", "backup", "resume queue"})
	tr.Until("the plans have ended", func() bool { return requests() == 6 })
	tr.loseHistory(false)
	tr.must("failover acknowledge", "--fenced", "--no-dispatch")
	tr.startRoles()
	tr.applyPause(wholeQueue, false)
	for _, step := range []string{"audit --apply", "open", "audit --apply", "release --all"} {
		tr.rest()
		tr.paste("leasehold failover " + step).Must(t)
	}
	tr.Until("each failed plan has a held call", func() bool {
		tr.refresh()
		return requests() > 6 || len(filter(tr.jobs, func(j *activeJob) bool { return slices.ContainsFunc(j.operations, operation.heldForLoss) })) == 2 &&
			tr.job("keyed").ended()
	})
	if found := tr.verdicts(); requests() != 6 || found["void"] != "may have happened" || found["recall"] != "orphan" {
		t.Errorf("%d executed requests, and the verdicts %v", requests(), found)
	}
}
