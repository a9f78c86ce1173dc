package reconciler

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// Reasons for manual review, in addition to those of tools.Converge and package sending.
const (
	attentionNoResponse = "the remote service confirmed the effect, but its response is not in the ledger and the tool does not support queries"
	attentionUnstorable = "the response could not be stored"
	attentionRefused    = "the ledger refused the conclusion that was drawn"
	attentionReadBug    = "the tool has a bug; the read is resent until that is fixed"
	attentionWriteBug   = "the tool has a bug, and a query found no effect; fix the tool, and resend the call"
	attentionUncovered  = "the remote service rejected one attempt, but another attempt may have taken effect"
	attentionEndlessJob = "the job has been in progress for over a day; it is still being polled"
)

// longestJob is the age at which an accepted job enters the inbox.
const longestJob = 24 * time.Hour

// Values of an operation's resolved_by column.
const (
	byQuery        = "query"
	byRetry        = "retry"
	byCancel       = "cancel"
	byLateResponse = "late_response"
	byCallback     = "callback"
)

// conclusion is the result of a round that has yet to be stored.
type conclusion struct {
	store.Resolution

	tool   string
	age    time.Duration // how long the operation has been unknown
	rounds int
	span   *tracing.Span
}

// unresolved returns a conclusion that leaves the operation unknown and its basis unchanged.
func (rd round) unresolved() conclusion {
	return conclusion{
		tool: rd.op.Tool,
		age:  rd.op.UnknownSince + rd.after.Elapsed(), rounds: rd.op.Rounds,
		Resolution: store.Resolution{
			Claim:  rd.op.Claim,
			Call:   protocol.NewCallID(),
			Digest: rd.op.Digest,
			Status: protocol.OperationUnknown,
			Basis:  rd.op.LastBasis,
		},
	}
}

func (rd round) fromLateResponse(late store.LateAnswer) conclusion {
	c := rd.unresolved()
	reason := "a response arrived after its claim was lost"
	c.Status, c.RemoteID, c.Result, c.ResolvedBy = late.Status, late.RemoteID, late.Result, byLateResponse
	if late.CalledBack {
		reason, c.ResolvedBy = "the tool called back", byCallback
	}
	c.Basis = string(tools.Rejected)
	if late.Status == protocol.OperationSucceeded {
		c.Basis = string(tools.Succeeded)
	}
	c.Evidence = roundEvidence(reason, sending.Verdict{})
	return c
}

// succeeded concludes success from the response to a query or cancellation. Without such a
// response, the run would lack the operation's result, so it requests manual review instead.
func (rd round) succeeded(f tools.Facts, reply sending.Verdict) conclusion {
	c := rd.unresolved()
	if reply.Kind != tools.Succeeded {
		c.Attention = attentionNoResponse
		return c
	}
	c.Status, c.RemoteID, c.Result, c.ResolvedBy = reply.Status, reply.RemoteID, reply.Result, byQuery
	c.Basis, c.Evidence = string(reply.Kind), roundEvidence("a query confirmed the effect", reply)
	if f.Cancelled != "" {
		c.ResolvedBy, c.Evidence = byCancel, roundEvidence("the request took effect before it could be cancelled", reply)
	}
	return c
}

// failed concludes that the effect does not and will not exist. The database checks the basis
// against the stored capabilities again.
func (rd round) failed(f tools.Facts, s tools.Step, reply sending.Verdict) conclusion {
	c := rd.unresolved()
	c.Status, c.ResolvedBy, c.Basis = protocol.OperationFailedFinal, byRetry, string(f.Basis)
	c.Evidence = roundEvidence(s.Reason, reply)
	switch {
	case f.Cancelled != "":
		c.ResolvedBy, c.Basis = byCancel, string(f.Cancelled)
	case f.Asked != "":
		c.ResolvedBy, c.Basis = byQuery, string(f.Asked)
	}
	c.Result = reply.Result
	if c.Result == nil {
		c.Result = jsonObject("reason", s.Reason)
	}
	return c
}

// resent returns the conclusion of a resend. If the operation stays unknown, its next round is
// after left.
func (rd round) resent(v sending.Verdict, left time.Duration) conclusion {
	c := rd.unresolved()
	c.Status, c.RemoteID, c.Result, c.Attention = v.Status, v.RemoteID, v.Result, v.Attention
	c.Basis, c.Evidence = string(v.Kind), v.Evidence
	if v.Status.Final() {
		c.ResolvedBy = byRetry
		return c
	}
	c.Result = nil
	if c.Attention == "" {
		c.NextAttempt = left // with attention set, it waits for an operator instead
	}
	return c
}

// postpone leaves the operation for a later round. An inconclusive query is no evidence about the
// operation, so the basis changes only if the tool reported it as in progress.
func (rd round) postpone(f tools.Facts, s tools.Step, reply sending.Verdict, left time.Duration) conclusion {
	c := rd.unresolved()
	if f.Asked == tools.InProgress || f.Cancelled == tools.InProgress {
		c.Basis = string(tools.InProgress)
	}
	// After many rounds, s.Attention puts the operation in the inbox. The rounds continue.
	c.RemoteID, c.NextAttempt, c.Attention = reply.RemoteID, left, s.Attention
	if reply.Accepted && rd.op.SinceSend > longestJob {
		c.Attention = attentionEndlessJob
	}
	c.Evidence = roundRecord{
		Reason: s.Reason, Asked: reply.Kind, Answer: reply.Evidence, EarlyQuery: isEarlyQuery(f), AnsweredPoll: isAnsweredPoll(f),
	}.encode()
	return c
}

func (rd round) forReview(f tools.Facts, s tools.Step, reply sending.Verdict) conclusion {
	c := rd.postpone(f, s, reply, 0)
	if f.Asked == tools.KeyConflict || f.Cancelled == tools.KeyConflict {
		c.Basis = string(tools.KeyConflict)
	}
	c.Attention = s.Attention
	return c
}

func (rd round) corrupt(v sending.Verdict) conclusion {
	c := rd.unresolved()
	c.Evidence, c.Attention = v.Evidence, v.Attention
	return c
}

func (rd round) notGranted(what string, err error, left time.Duration) conclusion {
	c := rd.unresolved()
	c.Evidence = jsonObject("reason", fmt.Sprintf("%s was not granted: %v", what, err))
	c.NextAttempt = left
	return c
}

// asUnknown replaces a conclusion that the database did not accept with one that leaves the
// operation unknown. Its next round is after left. With attention and a left of 0, it waits for an
// operator.
func (c conclusion) asUnknown(reason string, err error, attention string, left time.Duration) conclusion {
	c.Call = protocol.NewCallID()
	c.Status = protocol.OperationUnknown
	c.RemoteID, c.Result, c.ResolvedBy = "", nil, ""
	c.Evidence = jsonObject("reason", fmt.Sprintf("%s: %v", reason, err))
	c.Attention, c.NextAttempt = attention, left
	return c
}

// roundRecord is the evidence of a round: the reason for its decision, and the tool's response, if any.
type roundRecord struct {
	Reason string          `json:"reason"`
	Asked  tools.Kind      `json:"asked,omitempty"`
	Answer json.RawMessage `json:"answer,omitempty"`
	// EarlyQuery tells the SQL function write_resolutions not to count the round.
	EarlyQuery bool `json:"early_query,omitempty"`
	// AnsweredPoll tells it to count from zero again.
	AnsweredPoll bool `json:"answered_poll,omitempty"`
}

func (r roundRecord) encode() json.RawMessage {
	b, err := json.Marshal(r)
	if err != nil {
		return jsonObject("reason", r.Reason)
	}
	return b
}

func roundEvidence(reason string, reply sending.Verdict) json.RawMessage {
	return roundRecord{Reason: reason, Asked: reply.Kind, Answer: reply.Evidence}.encode()
}

func jsonObject(key, value string) json.RawMessage {
	b, err := json.Marshal(map[string]string{key: sending.Text(value)})
	if err != nil {
		return nil
	}
	return b
}
