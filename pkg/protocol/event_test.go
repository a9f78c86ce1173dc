package protocol_test

import (
	"testing"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestIsChildRequiresAParentRunID(t *testing.T) {
	t.Parallel()
	parent := protocol.RunID(uuid.New())
	for id, want := range map[protocol.TaskID]bool{
		protocol.ChildTaskID(parent, "reserve"):              true,
		protocol.TaskID("child/" + parent.String()):          false,
		protocol.TaskID("x/child/" + parent.String() + "/s"): false,
		"child/1042":       false,
		"child/1042/enrol": false,
	} {
		if got := id.IsChild(); got != want {
			t.Errorf("%s: IsChild is %t", id, got)
		}
	}
}
