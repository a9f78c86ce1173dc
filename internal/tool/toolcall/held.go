package toolcall

import (
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// LostRequest rebuilds the request of a call that may have been sent in the lost history of a failover or restore. The
// request is that of a first attempt.
func LostRequest(tool string, id protocol.OperationID, c dbquery.HeldCall) (tools.Request, error) {
	return NewRequest(store.ClaimedOperation{
		Claim: protocol.Claim{OperationID: id}, RunID: c.RunID, StepID: c.StepID, Tool: tool, Digest: c.Digest, Body: c.Body,
		Capabilities: c.Capabilities, Attempt: 1, FirstSentAt: c.FirstSentAt, RemoteID: c.RemoteID, Fence: c.Fence,
	})
}
