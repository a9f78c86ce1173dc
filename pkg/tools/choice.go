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
		return []Choice{{Decision: DecideAmend, Why: "it is on its way"}}
	case "unknown":
		return []Choice{happened(), didNotHappen(d), query(c, d), again(c, d), settle(d)}
	}
	if d.Contradicted {
		return []Choice{{Decision: DecideAcknowledge, Allowed: true, Why: "its end stays; what is to be put right at the tool is yours"}}
	}
	return nil
}

func beforeSend(d Desk) []Choice {
	const free = "it waits for no approval"
	approve, deny := Choice{Decision: DecideApprove, Why: free}, Choice{Decision: DecideDeny, Why: free}
	if d.NeedsApproval {
		approve = Choice{Decision: DecideApprove, Allowed: true}
		deny = Choice{Decision: DecideDeny, Allowed: true, Why: "it is cancelled, and its run learns that"}
	}
	return []Choice{approve, deny, {Decision: DecideAmend, Allowed: true, Why: "it is cancelled, and the new request takes its place"}}
}

func happened() Choice { return Choice{Decision: DecideHappened, Allowed: true} }

func didNotHappen(d Desk) Choice {
	if d.ResendAfter > 0 {
		return Choice{Decision: DecideDidNotHappen, Why: "a sender may be alive, or the tool still executing", NotBefore: d.ResendAfter}
	}
	return Choice{Decision: DecideDidNotHappen, Allowed: true}
}

func query(c Capabilities, d Desk) Choice {
	switch {
	case !c.Query:
		return Choice{Decision: DecideQuery, Why: "the tool cannot be asked"}
	case d.InHand > 0:
		return Choice{Decision: DecideQuery, Why: "a reconciler has it in hand", NotBefore: d.InHand}
	}
	return Choice{Decision: DecideQuery, Allowed: true}
}

func again(c Capabilities, d Desk) Choice {
	no := func(why string) Choice { return Choice{Decision: DecideResend, Why: why} }
	switch {
	case d.Settled:
		return no("it is settled")
	case d.SeenSucceeded:
		return no("the effect is known to exist")
	case d.Basis == KeyConflict:
		return no("the tool knows its key for another request")
	case d.Authorized:
		return no("it is authorised already, and is sent as soon as it may be")
	case d.InHand > 0:
		return Choice{Decision: DecideResend, Why: "a reconciler has it in hand", NotBefore: d.InHand}
	}
	yes := Choice{Decision: DecideResend, Allowed: true, NotBefore: max(d.ResendAfter, d.Paused, 0)}
	if yes.NotBefore > 0 {
		yes.Why = "it is sent once no sender can be alive and the tool is not paused"
	}
	notExecuted := d.CoversAll && (d.Basis == NotSent || d.Basis == NotExecuted)
	if !notExecuted && !c.recognises(d.RetentionLeft) {
		yes.AcceptDuplicate = true
		yes.Why = "the tool does not recognise the repetition: there may be a second effect"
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
		return Choice{Decision: DecideSettle, Why: "it is settled"}
	}
	return Choice{Decision: DecideSettle, Allowed: true, Why: "it stays unknown, and leaves the inbox once no run waits for it"}
}
