package store

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// merged returns the Hint that listeners get for several notifications, each about a list of operations.
func merged(t *testing.T, lists ...[]protocol.OperationID) Hint {
	t.Helper()
	channels, payloads, _ := mergeNotifications(mapSlice(lists, func(ids []protocol.OperationID) notification {
		return notification{channel: ChannelResults, names: mapSlice(ids, HintName)}
	}))
	if len(channels) != 1 || channels[0] != ChannelResults {
		t.Fatalf("notified %v", channels)
	}
	return Hint{payloads[0]}
}

func operations(n int) []protocol.OperationID {
	ids := make([]protocol.OperationID, n)
	for i := range ids {
		ids[i] = protocol.OperationID(fmt.Sprintf("default/0192-run/step-%d/1", i))
	}
	return ids
}

func TestNotificationConcernsOnlyNamedOperations(t *testing.T) {
	t.Parallel()
	ids := operations(maxNotifiedNames + 1)
	hint := merged(t, ids[:maxNotifiedNames/2], ids[maxNotifiedNames/2:maxNotifiedNames])
	if n := len(hint.named); n == 0 || n >= 8000 {
		t.Errorf("a notification of %d bytes", n)
	}
	for _, id := range ids[:maxNotifiedNames] {
		if !hint.Concerns(id) {
			t.Fatalf("does not concern %s", id)
		}
	}
	if hint.Concerns(ids[maxNotifiedNames]) {
		t.Error("concerns what it does not name")
	}
}

func TestOversizedOrUnnamedNotificationConcernsAllOperations(t *testing.T) {
	t.Parallel()
	ids := operations(maxNotifiedNames + 2)
	for name, lists := range map[string][][]protocol.OperationID{
		"too many":            {ids[:maxNotifiedNames], ids[maxNotifiedNames : maxNotifiedNames+1]},
		"unnamed":             {nil},
		"unnamed, then named": {nil, ids[:1]},
		"named, then unnamed": {ids[:1], nil},
	} {
		if hint := merged(t, lists...); !hint.Concerns(ids[maxNotifiedNames+1]) {
			t.Errorf("%s: concerns only the operations in %q", name, hint.named)
		}
	}
}
