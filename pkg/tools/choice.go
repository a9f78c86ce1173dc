package tools

import "time"

// Decision is something that a person may do about an operation.
type Decision string

// The decisions.
const (
	// DecideHappened: the effect exists; it succeeded.
	DecideHappened Decision = "happened"
	// DecideDidNotHappen: there is no effect and will be none; it failed.
	DecideDidNotHappen Decision = "did_not_happen"
	// DecideQuery: ask the tool now.
	DecideQuery Decision = "query"
	// DecideResend: send it once more under its own id.
	DecideResend Decision = "resend"
	// DecideSettle: note that what it may have done was made good.
	DecideSettle Decision = "settle"
	// DecideApprove and DecideDeny: let it be sent, or never.
	DecideApprove Decision = "approve"
	DecideDeny    Decision = "deny"
	// DecideAmend: replace its request before it is sent.
	DecideAmend Decision = "amend"
	// DecideAcknowledge: note that an answer which contradicts its end was looked
	// at.
	DecideAcknowledge Decision = "acknowledge"
)

// Choice is one decision and whether it is a person's to make now.
type Choice struct {
	Decision Decision `json:"decision"`
	Allowed  bool     `json:"allowed"`
	// Why says why not, or what follows from it.
	Why string `json:"why,omitempty"`
	// NotBefore is how long until it may be made, or takes effect; 0 means now.
	NotBefore time.Duration `json:"-"`
	// AcceptDuplicate: a second effect must be accepted with it.
	AcceptDuplicate bool `json:"accept_duplicate,omitempty"`
}

// Desk is what a person's choices about one operation depend on.
type Desk struct {
	// Status as in the ledger.
	Status string
	Facts
	// SeenSucceeded: somebody under a real claim saw the effect.
	SeenSucceeded bool
	// Settled: a person noted that it was made good.
	Settled bool
	// InHand is for how long a reconciler has it at most.
	InHand time.Duration
	// Paused is for how long the tool is left alone.
	Paused time.Duration
	// NeedsApproval: it is not sent before a person allows it.
	NeedsApproval bool
	// Contradicted: an answer contradicts its end, and nobody has looked at it.
	Contradicted bool
}

// Choices says what a person may do about an operation now, and why not the rest.
// The database decides again when it is done; this is what to show. Choices that
// make no sense in the operation's state are left out.
func Choices(c Capabilities, d Desk) []Choice {
	switch d.Status {
	case "prepared":
		return beforeSend(d)
	case "dispatching":
		return []Choice{{Decision: DecideAmend, Why: "the request is being sent"}}
	case "unknown":
		return []Choice{happened(), didNotHappen(d), query(c, d), again(c, d), settle(d)}
	}
	if d.Contradicted {
		return []Choice{{Decision: DecideAcknowledge, Allowed: true, Why: "the recorded outcome does not change; make any correction at the remote service"}}
	}
	return nil
}

func beforeSend(d Desk) []Choice {
	const free = "the operation does not need approval"
	approve, deny := Choice{Decision: DecideApprove, Why: free}, Choice{Decision: DecideDeny, Why: free}
	if d.NeedsApproval {
		approve = Choice{Decision: DecideApprove, Allowed: true}
		deny = Choice{Decision: DecideDeny, Allowed: true, Why: "cancels the operation and reports the denial to its run"}
	}
	return []Choice{approve, deny, {Decision: DecideAmend, Allowed: true, Why: "cancels the operation and replaces it with the new request"}}
}

func happened() Choice { return Choice{Decision: DecideHappened, Allowed: true} }

func didNotHappen(d Desk) Choice {
	if d.ResendAfter > 0 {
		return Choice{Decision: DecideDidNotHappen, Why: "an attempt may still be in flight", NotBefore: d.ResendAfter}
	}
	return Choice{Decision: DecideDidNotHappen, Allowed: true}
}

func query(c Capabilities, d Desk) Choice {
	switch {
	case !c.Query:
		return Choice{Decision: DecideQuery, Why: "the tool does not support queries"}
	case d.InHand > 0:
		return Choice{Decision: DecideQuery, Why: "a reconciler is processing the operation", NotBefore: d.InHand}
	}
	return Choice{Decision: DecideQuery, Allowed: true}
}

func again(c Capabilities, d Desk) Choice {
	no := func(why string) Choice { return Choice{Decision: DecideResend, Why: why} }
	switch {
	case d.Settled:
		return no("the operation is marked compensated")
	case d.SeenSucceeded:
		return no("the effect is known to exist")
	case d.Basis == KeyConflict:
		return no("the key was used for a different request")
	case d.Authorized:
		return no("a resend is already authorized and pending")
	case d.InHand > 0:
		return Choice{Decision: DecideResend, Why: "a reconciler is processing the operation", NotBefore: d.InHand}
	}
	yes := Choice{Decision: DecideResend, Allowed: true, NotBefore: max(d.ResendAfter, d.Paused, 0)}
	if yes.NotBefore > 0 {
		yes.Why = "the resend waits until no attempt is in flight and the tool is not paused"
	}
	notExecuted := d.CoversAll && (d.Basis == NotSent || d.Basis == NotExecuted)
	if !notExecuted && !c.recognises(d.RetentionLeft) {
		yes.AcceptDuplicate = true
		yes.Why = "the remote service may not deduplicate this request, so a resend can cause a second effect"
	}
	return yes
}

// recognises: the tool tells a repeated request from a new one.
func (c Capabilities) recognises(retentionLeft time.Duration) bool {
	switch c.Class {
	case ClassIdempotencyKey:
		return c.ReadOnly || retentionLeft > 0
	case ClassDeterministicID:
		return true
	case ClassOperationQuery, ClassNone:
	}
	return c.ReadOnly
}

func settle(d Desk) Choice {
	if d.Settled {
		return Choice{Decision: DecideSettle, Why: "the operation is marked compensated"}
	}
	return Choice{Decision: DecideSettle, Allowed: true, Why: "the operation stays unknown and leaves the inbox once no run waits for it"}
}
