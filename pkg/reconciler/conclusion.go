package reconciler

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// Reasons for manual review, in addition to those of tools.Converge and the packages resolution and sending.
const (
	attentionUnstorable = "the response could not be stored"
	attentionReadBug    = "the tool has a bug; the read is resent until that is fixed"
	attentionWriteBug   = "the tool has a bug, and a query found no effect; fix the tool, and resend the call"
	attentionEndlessJob = "the job has been in progress for over a day; it is still being polled"
)

// longestJob is the age at which an accepted job enters the inbox.
const longestJob = 24 * time.Hour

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
		age:  rd.op.UnknownSince + rd.after.Elapsed(), rounds: max(rd.op.Rounds-rd.uncounted, 1),
		Resolution: store.Resolution{
			Claim:  rd.op.Claim,
			Call:   protocol.NewCallID(),
			Digest: rd.op.Digest,
			Status: protocol.OperationUnknown,
			Basis:  rd.op.LastBasis,
		},
	}
}

// decided returns the conclusion that stores d.
func (rd round) decided(d resolution.Decision) conclusion {
	c := rd.unresolved()
	c.Status, c.Basis, c.ResolvedBy, c.Attention = d.Status, string(d.Basis), d.ResolvedBy, d.Attention
	return c
}

func (rd round) fromLateResponse(d resolution.Decision, late store.LateAnswer) conclusion {
	c := rd.decided(d)
	reason := "a response arrived after its claim was lost"
	switch {
	case late.CalledBack:
		reason, c.ResolvedBy = "the tool called back", resolution.ByCallback
	case rd.op.Overlapped:
		reason = "a stored response decides it, now that no earlier attempt can interfere"
	}
	c.RemoteID, c.Result, c.Evidence = late.RemoteID, late.Result, roundEvidence(reason, sending.Verdict{})
	return c
}

// concluded returns the conclusion of a round without a resend. reply is the response to the round's query or
// cancellation, if it made one. left is the delay until the next round, if there is one.
func (rd round) concluded(f tools.Facts, s tools.Step, reply sending.Verdict, left time.Duration) conclusion {
	d := resolution.Conclude(tools.Kind(rd.op.LastBasis), f, s)
	c := rd.decided(d)
	record := roundRecord{Reason: s.Reason, Asked: reply.Kind, Answer: reply.Evidence}
	switch d.Status {
	case protocol.OperationSucceeded:
		c.RemoteID, c.Result = reply.RemoteID, reply.Result
	case protocol.OperationFailedFinal:
		c.Result = reply.Result
		if c.Result == nil {
			c.Result = jsonObject("reason", s.Reason)
		}
	case protocol.OperationUnknown:
		c.RemoteID = reply.RemoteID
		record.EarlyQuery, record.AnsweredPoll = isEarlyQuery(f), isAnsweredPoll(f)
		if !d.Parks {
			c.NextAttempt = left
		}
		if reply.Accepted && rd.op.SinceSend > longestJob {
			c.Attention = attentionEndlessJob
		}
	case protocol.OperationPrepared, protocol.OperationDispatching, protocol.OperationCancelled: // an unknown operation never becomes these
	}
	c.Evidence = record.encode()
	return c
}

// resent returns the conclusion of a resend. If the operation stays unknown, its next round is
// after left.
func (rd round) resent(v sending.Verdict, left time.Duration) conclusion {
	c := rd.decided(resolution.AfterSend(v.Kind))
	c.RemoteID, c.Result, c.Evidence, c.Attention = v.RemoteID, v.Result, v.Evidence, v.Attention
	if !c.Status.Final() && c.Attention == "" {
		c.NextAttempt = left // with attention set, it waits for an operator instead
	}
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

// asUnknown replaces a conclusion that the database did not accept with one that leaves the operation
// unknown. left is the delay until the next round. attention, if not empty, is the reason for manual review.
// If attention is set and left is 0, no round is scheduled, and the operation waits for an operator.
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
	// EarlyQuery is set if the query found no outcome while the effect could still appear. The SQL function write_resolutions
	// then does not count this round towards the backoff and manual review.
	EarlyQuery bool `json:"early_query,omitempty"`
	// AnsweredPoll is set if the service said that it is still working. write_resolutions then resets the count of rounds to
	// zero.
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
