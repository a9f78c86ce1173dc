package reconciler

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestOldOperationBacksOffOnlyAfterAnInconclusiveQuery(t *testing.T) {
	t.Parallel()
	r := &Reconciler{cfg: DefaultConfig()}
	old := round{op: store.Doubt{Rounds: 10}}
	for name, c := range map[string]struct {
		facts    tools.Facts
		backsOff bool
	}{
		"the query was too early": {tools.Facts{Asked: tools.Absent, SettleLeft: time.Minute, Authorized: true}, false},
		"it proves nothing":       {tools.Facts{Asked: tools.Absent}, true},
		"it has a Retry-After":    {tools.Facts{Asked: tools.Absent, RetryAfter: time.Second}, true},
		"it failed":               {tools.Facts{Asked: tools.Unknown, SettleLeft: time.Minute}, true},
	} {
		step := tools.Converge(tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: 1000}, c.facts)
		if delay := r.delay(old, c.facts, step); step.Do != tools.ActionWait || delay < step.Wait || (delay > time.Minute) != c.backsOff {
			t.Errorf("%s: %+v is followed after %s", name, step, delay)
		}
	}
}
