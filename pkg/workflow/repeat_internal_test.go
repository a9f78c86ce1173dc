package workflow

import "testing"

func TestPurgedResultIsNil(t *testing.T) {
	t.Parallel()
	if e := new(Run).newRepeatError(operation{}, []byte(`{"$purged": true}`)); !e.Purged || e.Result != nil {
		t.Errorf("purged is %t, and the result %q", e.Purged, e.Result)
	}
}
