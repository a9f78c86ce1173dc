package tools_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestResendWaitsForTheClockOnlyIfNoEndWasRecorded(t *testing.T) {
	t.Parallel()
	proof := column(keyQuery)
	proof.AbsenceIsProof = true
	resumable := tools.Capabilities{Class: tools.ClassDeterministicID, KeyCheckedFirst: true, OnCancel: tools.OnCancelComplete, MaxRequestMS: 1000, HeartbeatMS: 60_000}
	for name, c := range map[string]struct {
		caps           tools.Capabilities
		asked          tools.Kind
		ended, runLive bool
		want           tools.Action
	}{
		"a key, after a recorded end":        {proof, tools.Absent, true, true, tools.ActionResend},
		"a key, after a crash":               {proof, tools.Absent, false, true, tools.ActionWait},
		"a proof of absence":                 {proof, tools.Absent, true, false, tools.ActionWait},
		"a resumable call, after its return": {resumable, "", true, true, tools.ActionResend},
		"a resumable call, after a crash":    {resumable, "", false, true, tools.ActionWait},
	} {
		f := tools.Facts{Basis: tools.Unknown, Asked: c.asked, Ended: c.ended, RunLive: c.runLive, RetentionLeft: time.Hour, ClockLeft: time.Minute}
		if got := tools.Converge(c.caps, f); got.Do != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}

func TestSuccessThatWaitsNeedsNoOperator(t *testing.T) {
	t.Parallel()
	c := tools.Capabilities{Class: tools.ClassNone, Repeatable: true, MaxRequestMS: 1000}
	f := tools.Facts{RunLive: true, Rounds: tools.RoundsBeforePerson}
	f.Basis, f.SucceedAfter = tools.Succeeded, time.Minute
	if s := tools.Converge(c, f); s.Do != tools.ActionWait || s.Attention != "" {
		t.Errorf("a success that waits for an unanswered attempt: %+v", s)
	}
}

func TestRepeatableRefusesSettingsThatWouldStopItsResends(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]tools.Capabilities{
		"a key without retention": {Class: tools.ClassIdempotencyKey},
		"attempts":                {Class: tools.ClassOperationQuery, Query: true, AbsenceIsProof: true, Attempts: 2},
	} {
		c.MaxRequestMS = 1000
		if err := c.Validate(); err != nil {
			t.Fatal(err)
		}
		if c.Repeatable = true; c.Validate() == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
