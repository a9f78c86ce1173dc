package worker

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestOnlyAdoptionsAndCancellationsAmongEventsAreRelayed(t *testing.T) {
	t.Parallel()
	for payload, want := range map[string]bool{
		`{"child": {"task_id": "c", "input": {"adopt": true, "cancel": {}}}}`: false,
		`{"received": {"event_id": 1, "data": {"cancel": {}}}}`:               false,
		`{"child": {"task_id": "c", "adopt": true}}`:                          true,
		`{"cancel": {"child": "c"}}`:                                          true,
	} {
		if got := new(session).mayQueueChildUpdate(store.Write{Kind: store.WriteEvent, Payload: []byte(payload)}); got != want {
			t.Errorf("%s: relayed is %t", payload, got)
		}
	}
}
