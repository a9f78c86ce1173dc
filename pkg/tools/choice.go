package tools

import "time"

// Decision is an operator action on an operation.
type Decision string

// The decisions.
const (
	// DecideHappened resolves the operation as succeeded.
	DecideHappened Decision = "happened"
	// DecideDidNotHappen resolves the operation as failed, with no effect.
	DecideDidNotHappen Decision = "did_not_happen"
	// DecideQuery requests an immediate query.
	DecideQuery Decision = "query"
	// DecideResend authorizes one resend with the same operation ID.
	DecideResend Decision = "resend"
	// DecideStop stops a resumable call, and keeps its work.
	DecideStop Decision = "stop"
	// DecideSettle marks any effect of the operation as compensated.
	DecideSettle Decision = "settle"
	// DecideApprove releases an operation that needs approval.
	DecideApprove Decision = "approve"
	// DecideDeny cancels an operation that needs approval.
	DecideDeny Decision = "deny"
	// DecideAmend replaces the request of an unsent operation.
	DecideAmend Decision = "amend"
	// DecideAcknowledge marks a contradiction as reviewed.
	DecideAcknowledge Decision = "acknowledge"
)

// Choice describes whether a decision is currently allowed.
type Choice struct {
	Decision Decision `json:"decision"`
	Allowed  bool     `json:"allowed"`
	// Why explains why the decision is unavailable, or what it does.
	Why string `json:"why,omitempty"`
	// NotBefore is the time until the decision is allowed or takes effect.
	NotBefore time.Duration `json:"-"`
	// AcceptDuplicate reports whether the operator must accept the risk of a second
	// effect.
	AcceptDuplicate bool `json:"accept_duplicate,omitempty"`
	// ResultFields names the fields of the result that a workflow or an undo reads, such as "/id, /total".
	ResultFields string `json:"result_fields,omitempty"`
}

// Desk is the state of an operation as [Choices] needs it.
type Desk struct {
	// Status is the operation's status in the ledger.
	Status string
	Facts
	// SeenSucceeded reports whether trusted evidence shows the effect.
	SeenSucceeded bool
	// Settled reports whether the operation is marked compensated.
	Settled bool
	// InHand is the time left on a reconciler's claim.
	InHand time.Duration
	// Paused is the time left on the tool's pause.
	Paused time.Duration
	// NeedsApproval reports whether the operation awaits approval.
	NeedsApproval bool
	// Contradicted reports whether there is an unacknowledged contradiction.
	Contradicted bool
}

// Choices returns the decisions that apply to an operation's status, and whether
// each is allowed. The result is for display: the database checks again when a
// decision is made.
func Choices(c Capabilities, d Desk) []Choice {
	switch d.Status {
	case "prepared":
		return beforeSend(d)
	case "dispatching":
		return []Choice{{Decision: DecideAmend, Why: "the request is being sent"}}
	case "unknown":
		return []Choice{happened(), didNotHappen(d), query(c, d), resendChoice(c, d), settle(d)}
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

func resendChoice(c Capabilities, d Desk) Choice {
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
	yes := Choice{Decision: DecideResend, Allowed: true, NotBefore: max(d.Paused, 0)}
	if !overlaps(c, d.Facts) {
		yes.NotBefore = max(yes.NotBefore, d.ResendAfter)
	}
	if yes.NotBefore > 0 {
		yes.Why = "the resend waits until no attempt is in flight and the tool is not paused"
	}
	notExecuted := d.CoversAll && (d.Basis == NotSent || d.Basis == NotExecuted)
	if !notExecuted && !c.deduplicates(d.Facts) {
		yes.AcceptDuplicate = true
		yes.Why = "the remote service may not deduplicate this request, so a resend can cause a second effect"
	}
	return yes
}

// deduplicates reports whether a resend cannot cause a second effect.
func (c Capabilities) deduplicates(f Facts) bool {
	switch c.Class {
	case ClassIdempotencyKey:
		return c.ReadOnly || f.RetentionLeft > 0
	case ClassDeterministicID:
		return c.ReadOnly || !f.MayForgetID
	case ClassOperationQuery, ClassNone:
	}
	return c.ReadOnly || c.Repeatable
}

func settle(d Desk) Choice {
	if d.Settled {
		return Choice{Decision: DecideSettle, Why: "the operation is marked compensated"}
	}
	return Choice{Decision: DecideSettle, Allowed: true, Why: "the operation stays unknown and leaves the inbox once no run waits for it"}
}
