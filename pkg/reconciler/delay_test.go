package reconciler

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestDelayAfterAQueryWithoutAnOutcome(t *testing.T) {
	t.Parallel()
	const second, minute, hour = time.Second, time.Minute, time.Hour
	const took = 10 * second
	r := &Reconciler{cfg: DefaultConfig()}
	for name, c := range map[string]struct {
		facts            tools.Facts
		age, least, most time.Duration
	}{
		"the call has just failed":    {tools.Facts{Asked: tools.Absent, ResendAfter: hour}, 0, second / 2, second},
		"it failed a while ago":       {tools.Facts{Asked: tools.Absent, ResendAfter: hour}, 16 * second, 6 * second, 10 * second},
		"it failed minutes ago":       {tools.Facts{Asked: tools.Absent, ResendAfter: hour}, 4 * minute, 22 * second, 38 * second},
		"it failed long ago":          {tools.Facts{Asked: tools.Absent, ResendAfter: hour}, 2 * hour, 5 * minute, 5 * minute},
		"the window ends soon":        {tools.Facts{Asked: tools.Absent, SettleLeft: minute}, hour, minute - took, minute - took},
		"the query failed before it":  {tools.Facts{Asked: tools.Unknown, SettleLeft: minute}, hour, minute - took, minute - took},
		"it ended during the query":   {tools.Facts{Asked: tools.Absent, SettleLeft: second}, hour, second / 2, second},
		"the query has a Retry-After": {tools.Facts{Asked: tools.NotExecuted, SettleLeft: minute, RetryAfter: hour}, 0, hour, hour},
		"absence proves nothing":      {tools.Facts{Asked: tools.Absent}, 0, 150 * second, 5 * minute},
		"a job has just begun":        {tools.Facts{Asked: tools.InProgress}, 0, second / 2, second},
		"its service names a delay":   {tools.Facts{Asked: tools.InProgress, RetryAfter: 5 * second}, 20 * second, 5 * second, 5 * second},
		"it began minutes ago":        {tools.Facts{Asked: tools.InProgress, RetryAfter: 5 * second}, 5 * minute, 30 * second, 30 * second},
		"it began hours ago":          {tools.Facts{Asked: tools.InProgress}, 2 * hour, 5 * minute, 5 * minute},
		"its poll failed":             {tools.Facts{Basis: tools.InProgress, Asked: tools.Unknown}, minute, 150 * second, 5 * minute},
		"a later query failed":        {tools.Facts{Asked: tools.Unknown, RetryAfter: second}, 0, 150 * second, 5 * minute},
	} {
		rd := round{op: store.Doubt{Rounds: 10, SinceSend: c.age, UnknownSince: 2 * hour}}
		step := tools.Converge(tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: 1000}, c.facts)
		if delay := r.delay(rd, c.facts, step, took); step.Do != tools.ActionWait || delay < c.least || delay > c.most {
			t.Errorf("%s: %+v is followed after %s, want %s to %s", name, step, delay, c.least, c.most)
		}
	}
}

func TestBusyCallIsResentAfterATenthOfItsWait(t *testing.T) {
	t.Parallel()
	r, rd := &Reconciler{cfg: DefaultConfig()}, round{op: store.Doubt{Rounds: 10, UnknownSince: 200 * time.Second}}
	if delay := r.resendDelay(rd, sending.Verdict{Kind: tools.NotExecuted, Busy: true}); delay != 20*time.Second {
		t.Errorf("the delay is %s", delay)
	}
}

func TestQuickResendsReachTheInboxNoSooner(t *testing.T) {
	t.Parallel()
	for _, base := range []time.Duration{100 * time.Millisecond, time.Second, 5 * time.Second, time.Minute} {
		r := &Reconciler{cfg: Config{RetryBase: base, RetryCap: 5 * time.Minute}}
		rd := round{capabilities: tools.Capabilities{Repeatable: true}, uncounted: r.quickRounds()}
		var quick, usual time.Duration
		for rd.op.Rounds = 1; rd.facts().Rounds < tools.RoundsBeforePerson; rd.op.Rounds++ {
			bound := backoff.Bound(min(quickBase, base), r.cfg.RetryCap, rd.op.Rounds)
			if got := r.backoff(rd); got < bound/2 || got > bound {
				t.Errorf("base %s: round %d waits %s, want up to %s", base, rd.op.Rounds, got, bound)
			}
			quick += bound
		}
		for n := range tools.RoundsBeforePerson {
			usual += backoff.Bound(base, r.cfg.RetryCap, n+1)
		}
		if quick < usual {
			t.Errorf("base %s: a repeatable call reaches the inbox after up to %s, and any other after %s", base, quick, usual)
		}
	}
}
