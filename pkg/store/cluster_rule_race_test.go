//go:build ci

package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// A decision is one transaction, but each of its statements may see newer rules than the one before. The test commits
// each change after each read of the rules. The calls must end as they do if the change comes first, or if it comes last.
func TestRuleChangeDuringADecisionHasTheEffectsOfASerialOrder(t *testing.T) {
	t.Parallel()
	for name, decision := range ruleDecisions {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.asSuperuser(pausableRulesSQL)
			orderMatters, paused := false, false
			for name, change := range ruleChanges {
				serial := []string{b.newRuleTrial(decision, change).changeFirst(), b.newRuleTrial(decision, change).decideFirst()}
				orderMatters = orderMatters || serial[0] != serial[1]
				for _, beginsEarly := range []bool{false, true} {
					for read, reached := 1, true; reached; read++ {
						var got string
						got, reached = b.newRuleTrial(decision, change).interleave(read, beginsEarly)
						if !slices.Contains(serial, got) {
							t.Errorf("%s after read %d (begun before the decision: %t): %q, want one of %q", name, read, beginsEarly, got, serial)
						}
						paused = paused || reached
					}
				}
			}
			if !orderMatters || !paused {
				t.Errorf("nothing was tested: a change affects the decision: %t; it was paused: %t", orderMatters, paused)
			}
		})
	}
}

// pausableRulesSQL makes each read of the rules count down a sequence. The read that reaches zero waits for an advisory
// lock. Its statement has a snapshot by then, so it still gets the old rules.
const pausableRulesSQL = `
CREATE SEQUENCE leasehold.reads_left INCREMENT -1 MAXVALUE 1000 START -1;
GRANT ALL ON leasehold.reads_left TO PUBLIC;
ALTER FUNCTION leasehold.rules_of RENAME TO unpaused_rules_of;
CREATE FUNCTION leasehold.rules_of(p_tool text) RETURNS SETOF leasehold.tool_rules LANGUAGE plpgsql STABLE ROWS 1 SET lock_timeout = 0 AS $$
BEGIN
  IF nextval('leasehold.reads_left') = 0 THEN
    PERFORM pg_advisory_xact_lock_shared(1);
  END IF;
  RETURN QUERY SELECT * FROM leasehold.unpaused_rules_of(p_tool);
END $$`

// ruleTrial is one order of a decision and a change, with a tool and a run of its own.
type ruleTrial struct {
	*bundle

	tool   string
	run    *held
	change ruleChange
	decide func() error
	// claims has the calls that the decision has claimed.
	claims []store.ClaimedOperation
	// unshared is set if a fan-out was refused, so that its worker must register the calls in the usual way.
	unshared bool
}

// newRuleTrial starts with a call that succeeded two hours ago. So dayWindow stops its repeat, and hourWindow does not.
func (b *bundle) newRuleTrial(decision ruleDecision, change ruleChange) *ruleTrial {
	r := &ruleTrial{bundle: b, run: b.running(), change: change}
	r.tool = fmt.Sprint("pay-", b.tasks.Load())
	earlier := r.run.plan("earlier", r.tool, ownWindow)
	r.finishNext(r.tool, protocol.OperationSucceeded)
	r.aged("2 hours", earlier.ID)
	r.decide = decision(r)
	return r
}

func (r *ruleTrial) exec(sql string) { r.begin(sql)() }

func (r *ruleTrial) begin(sql string) (commit func()) {
	return r.hold(strings.ReplaceAll(sql, "TOOL", r.tool))
}

func (r *ruleTrial) reportEarlierRules() {
	if r.change.stopped != "" {
		r.exec(reportSQL("stopped", r.change.stopped) + stopSQL("stopped"))
	}
	if r.change.live != "" {
		r.exec(reportSQL("live", r.change.live))
	}
}

func (r *ruleTrial) changeFirst() (effects string) {
	r.exec(r.change.sql)
	r.noError(r.decide())
	return r.effects()
}

func (r *ruleTrial) decideFirst() (effects string) {
	r.noError(r.decide())
	r.exec(r.change.sql)
	return r.effects()
}

// interleave commits the change after the given read of the decision. With beginsEarly, the change is made before the
// decision starts, and so has an earlier timestamp. reached is false if the decision ended, or waited for the change, before that read.
func (r *ruleTrial) interleave(read int, beginsEarly bool) (effects string, reached bool) {
	commit := func() { r.exec(r.change.sql) }
	if beginsEarly {
		commit = r.begin(r.change.sql)
	}
	resume := r.hold(`SELECT pg_advisory_xact_lock(1), setval('leasehold.reads_left', $1)`, read)
	done := make(chan error, 1)
	go func() { done <- r.decide() }()
	r.until("the decision has ended or waits", func() bool { return len(done) == 1 || r.waits("") })
	reached = r.text(`SELECT last_value::text FROM leasehold.reads_left`) == "0"
	r.asSuperuser(`SELECT setval('leasehold.reads_left', -1)`)
	commit()
	resume()
	err := <-done
	effects = r.effects()
	if err != nil {
		return err.Error(), reached
	}
	return effects, reached
}

// effects sends every call that can be sent, and describes how the calls end. It then removes the trial's work and reports.
func (r *ruleTrial) effects() (text string) {
	if r.unshared {
		text = "registered after a refusal: "
		r.noError(r.registration(classNone)())
	}
	for _, c := range r.claims {
		r.finish(c, protocol.OperationSucceeded)
	}
	r.exec(renewSQL)
	before, after := "", r.describeCalls()
	for before != after {
		r.decideRepeats()
		r.sendAll(r.tool)
		r.sendAll(r.tool) // a claim that gives calls their rules may leave them to the next one
		before, after = after, r.describeCalls()
	}
	r.noError(r.operator.CancelRun(r.ctx, r.run.lease.RunID, ann))
	r.decideRepeats()
	r.exec(`DELETE FROM leasehold.rule_reports; DELETE FROM leasehold.process_reports; DELETE FROM leasehold.tool_rules`)
	return text + after
}

// describeCalls leaves out the calls' ids, because their requests are equal.
func (r *ruleTrial) describeCalls() string {
	return r.text(`SELECT string_agg(state, '; ' ORDER BY state)
		FROM leasehold.tool_operations, concat(status, ', sent ', attempts, ' times', ', held for ' || hold) AS state
		WHERE run_id = $1 AND step_id <> 'earlier'`, r.run.lease.RunID.String())
}
