// Package toolcall turns a stored operation into an adapter's request. It sends nothing.
package toolcall

import (
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// NewRequest builds the adapter's request for an operation. It returns an error if the stored body
// does not match the planned digest. jsonb reformats documents, so the body is first converted back
// to the canonical form that was digested.
func NewRequest(op store.ClaimedOperation) (tools.Request, error) {
	body, digest, err := protocol.DigestRequest(op.Body)
	if err != nil {
		return tools.Request{}, fmt.Errorf("read request of %s: %w", op.Claim.OperationID, err)
	}
	if digest != op.Digest {
		return tools.Request{}, fmt.Errorf("check request of %s: digest %s, planned as %s",
			op.Claim.OperationID, digest, op.Digest)
	}
	var snapshot struct {
		protocol.RequestEncoding

		ReadOnly         bool   `json:"read_only"`
		TrustAnnotations bool   `json:"trust_annotations"`
		Signature        string `json:"signature"`
	}
	_ = json.Unmarshal(op.Capabilities, &snapshot) // without a snapshot, the canonical form applies
	if body, err = snapshot.Encode(body); err != nil {
		return tools.Request{}, fmt.Errorf("encode request of %s: %w", op.Claim.OperationID, err)
	}
	return tools.Request{
		OperationID: op.Claim.OperationID,
		RunID:       op.RunID,
		StepID:      op.StepID,
		Tool:        op.Tool,
		Body:        body,
		Digest:      digest,
		Attempt:     op.Attempt,
		FirstSentAt: op.FirstSentAt,
		RemoteID:    op.RemoteID,
		Fence:       op.Fence,
		Encoding:    snapshot.RequestEncoding,
		Signature:   snapshot.Signature,

		AnnotatedReadOnly: snapshot.ReadOnly && snapshot.TrustAnnotations,
	}, nil
}

// AdoptingGuard is a guard that adopts the fleet's data rules, and so differs between calls.
type AdoptingGuard interface {
	ForCall(req tools.Request) tools.Guard
}

// GuardFor returns the guard of one call, or nil.
func GuardFor(tool tools.Tool, req tools.Request) tools.Guard {
	if adopting, ok := tool.Guard.(AdoptingGuard); ok {
		return adopting.ForCall(req)
	}
	return tool.Guard
}

// Open decrypts a request for its tool. protect applies the tool's data policy to the outcome.
func Open(tool tools.Tool, req tools.Request) (opened tools.Request, protect func(tools.Outcome) tools.Outcome, err error) {
	if tool.Guard != nil {
		return tool.Guard.Open(req)
	}
	return req, func(o tools.Outcome) tools.Outcome { return o }, tools.RefuseSealed(req.Body)
}
