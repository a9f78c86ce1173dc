package sending

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// AttentionKeyConflict is the reason for manual review when the remote service has seen the operation's idempotency key
// with another request. Neither resending nor waiting can resolve that.
const AttentionKeyConflict = "the tool knows this operation's key for another request"

const attentionStillRunning = "its function is still running after its limit, and could overwrite a later step: resend the call once that has ended"

// longestRetryAfter limits the delay that a remote service can request, so that a bad header cannot
// postpone an operation for years.
const longestRetryAfter = 24 * time.Hour

// maxErrorText is the number of bytes of [tools.Outcome.ErrorText] that are stored.
const maxErrorText = 4 << 10

// Verdict is the outcome of a call, query or cancellation, in the form that the ledger stores.
type Verdict struct {
	// Kind is the kind that the adapter returned, or Unknown if that kind is invalid for the
	// request.
	Kind tools.Kind
	// Status is succeeded or failed_final if the outcome is proven, and otherwise unknown. It is unknown even for the
	// kind NotSent, because an operation never returns to prepared.
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	// Evidence is a JSON object with the data that supports Kind.
	Evidence json.RawMessage
	// Detail is a one-line summary for operators.
	Detail string
	// Attention, if not empty, is the reason why the operation needs manual review. No round follows until an operator acts.
	Attention string
	// RetryAfter is the delay that the remote service requested.
	RetryAfter time.Duration
	// Accepted is [tools.Outcome.Accepted].
	Accepted bool
	// Busy is set if the request was not executed because its resource is locked.
	Busy bool
	// Local is set if this process caused the outcome, for example by a shutdown or a missed
	// deadline. The outcome then says nothing about the tool.
	Local bool
	// RequestScoped is set if the request was not executed for a reason that need not apply to the
	// tool's other requests.
	RequestScoped bool
	// PauseReason is shown as the reason if this outcome pauses the tool. It is also shown on other tasks that wait for
	// the tool, so it never quotes the response.
	PauseReason string
	// ClientError is set if the outcome is unknown, but a 4xx shows that the service is up.
	ClientError bool
	// Stranded is set if an unknown outcome counts towards a pause of the tool. For a tool that is repeatable or has limited attempts,
	// only a first attempt counts. For any other tool, a call counts if the reconciler would not resend it automatically.
	// Stranded is never set together with ClientError, or for a call that is annotated as read-only.
	Stranded bool
	// Repeatable is set with Stranded if the call will soon be resent. That resend then shows whether the tool is down.
	Repeatable bool
	// AwaitsFix is set for a read that has used up its attempts, but is resent because its tool has a bug.
	AwaitsFix bool
	// Advanced is set if the attempt of a resumable call has stored new progress.
	Advanced bool
	// Tenant is the call's tenant. PauseByTenant is set if the tool's settings or the adapter ask to pause only that tenant's
	// calls.
	Tenant        string
	PauseByTenant bool
	// Took is the duration of the adapter call, or 0 if there was none.
	Took time.Duration

	// lastError is the result with which [RejectExhaustedRead] would reject the call, or nil.
	lastError json.RawMessage
	// bug is set if the attempt ended in a programming error, and panicked if the adapter panicked. [RejectExhaustedRead] never
	// fails a read after a panic.
	bug, panicked bool
}

// requestKind determines which outcomes are valid. Only a query can report Absent. Only a call can
// report NotSent or NotExecuted, because an unsent query says nothing about the operation. A
// cancellation has the same valid outcomes as a query.
type requestKind int

const (
	forCall requestKind = iota
	forQuery
	forCancel
)

func (r requestKind) allows(k tools.Kind) bool {
	switch k {
	case tools.Succeeded, tools.Rejected, tools.InProgress, tools.KeyConflict, tools.Unknown:
		return true
	case tools.NotSent, tools.NotExecuted:
		return r == forCall
	case tools.Absent:
		return r != forCall
	}
	return false
}

// skip returns the verdict for a request that was not passed to the adapter.
func (r requestKind) skip(detail string) Verdict {
	kind := tools.NotSent
	if r != forCall {
		kind = tools.Unknown
	}
	v := r.verdict(tools.Outcome{Kind: kind, Detail: detail}, attemptFacts{})
	v.Local = true
	return v
}

func (r requestKind) verdict(o tools.Outcome, facts attemptFacts) Verdict {
	v := Verdict{
		Kind:       o.Kind,
		RemoteID:   Text(o.RemoteID),
		Detail:     Text(o.Detail),
		RetryAfter: min(max(0, o.RetryAfter), longestRetryAfter),
		Accepted:   facts.Accepted,
		Busy:       facts.Busy,
	}
	if !r.allows(o.Kind) {
		v.Kind = tools.Unknown
		v.Detail = strings.TrimSpace(
			fmt.Sprintf("the adapter returned the invalid outcome %q. %s", Text(string(o.Kind)), v.Detail))
	}
	v.Status = resolution.AfterSend(v.Kind).Status
	if v.Status.Final() {
		v.Result = document(o.Result)
	}
	if v.Kind == tools.KeyConflict {
		v.Attention = AttentionKeyConflict
	}
	if facts.Ended == tools.EndedAmbiguously {
		v.Attention = resolution.AfterAmbiguousResponse().Attention
	}
	if facts.Ended == tools.EndedWithoutStop {
		v.Attention = attentionStillRunning
	}
	v.Evidence = evidence(v.Detail, o, facts)
	return v
}

// evidence encodes the details of an outcome for operators. If encoding fails, it returns a
// placeholder. The SQL function rejection_covers_all reads the member "replayed", and
// decision_detail the member "error_text".
func evidence(detail string, o tools.Outcome, facts attemptFacts) json.RawMessage {
	b, err := json.Marshal(struct {
		attemptFacts

		Detail    string          `json:"detail,omitempty"`
		Answer    json.RawMessage `json:"answer,omitempty"`
		Replayed  bool            `json:"replayed,omitempty"`
		ErrorText string          `json:"error_text,omitempty"`
	}{facts, detail, document(o.Answer), o.Replayed, Text(o.ErrorText[:min(len(o.ErrorText), maxErrorText)])})
	if err != nil {
		return json.RawMessage(`{"detail":"the evidence could not be encoded"}`)
	}
	return b
}
