package verdict

import (
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Rule classifies a response.
type Rule struct {
	// Name identifies the rule in an outcome's detail.
	Name string
	// Eval returns "" if the rule does not match, and an error if it cannot tell.
	Eval func(Body) (tools.Kind, error)
	// Ended is the ending of an outcome that this rule decides, if any.
	Ended tools.Ending
}

// When returns a rule that gives kind to a body that matches c.
func When(name string, c Condition, kind tools.Kind) Rule {
	return Rule{Name: name, Eval: func(b Body) (tools.Kind, error) {
		if ok, err := b.Matches(c); !ok {
			return "", err
		}
		return kind, nil
	}}
}

// Decision is what a response proves, and why.
type Decision struct {
	Kind tools.Kind
	// Reason must not quote the request or the response, because it is stored and logged even under a data policy.
	Reason string
	// Cause, if any, follows Reason in the detail. It may quote the service.
	Cause error
	Ended tools.Ending
}

// Unknown is the decision for a response that proves nothing.
func Unknown(reason string) Decision { return Decision{Kind: tools.Unknown, Reason: reason} }

// Unevaluated is the decision for a response to which the named rule could not be applied.
func Unevaluated(rule string, cause error) Decision {
	return Decision{Kind: tools.Unknown, Reason: rule + " cannot be evaluated", Cause: cause}
}

func (d Decision) final() bool { return d.Kind == tools.Succeeded || d.Kind == tools.Rejected }

// Decide returns the decision of the first rule that matches. If none does, it
// returns fallback: what the protocol itself says, such as an HTTP status.
//
// If an earlier rule could not be evaluated, the decision is unknown, with two
// exceptions. "In progress" stands because it concludes nothing. Other decisions
// that are not final stand if the body merely is not JSON, because a 404 or 429
// often has an empty or HTML body.
func Decide(b Body, rules []Rule, fallback Decision) Decision {
	d := fallback
	var skipped string
	var cause error
	for _, r := range rules {
		kind, err := r.Eval(b)
		if err != nil {
			if cause == nil || !errors.Is(err, ErrNotJSON) {
				skipped, cause = r.Name, err
			}
		} else if kind != "" {
			d = Decision{Kind: kind, Reason: r.Name + " says " + string(kind), Ended: r.Ended}
			break
		}
	}
	if cause == nil || d.Kind == tools.InProgress || errors.Is(cause, ErrNotJSON) && !d.final() {
		return d
	}
	return Unevaluated(skipped, cause)
}

// Fields holds the JSON Pointers to a response's remote id ("" for none) and
// result ("" for the whole body).
type Fields struct{ RemoteID, Result string }

// Outcome completes a decision with the remote id and, if it is final, the result.
// An oversized result becomes {"limit":N,"oversized":true}, and the detail says so.
func (d Decision) Outcome(b Body, f Fields) tools.Outcome {
	o := tools.Outcome{Kind: d.Kind, Ended: d.Ended}
	Append(&o, d.Reason, d.Cause)
	if f.RemoteID != "" {
		o.RemoteID, _ = b.Text(f.RemoteID) // optional: no verdict depends on it
	}
	switch {
	case !d.final():
	case b.limit > 0:
		o.Result = protocol.OversizedResult(b.limit)
		Append(&o, "; result dropped", b.err)
	case f.Result == "":
		o.Result = b.data
	default:
		var err error
		// A missing result reaches the workflow as null. An unreadable one must not pass for null, so the outcome becomes unknown.
		if o.Result, err = b.Lookup(f.Result); err != nil && d.Kind == tools.Succeeded {
			o.Kind = tools.Unknown
			Append(&o, ", but result cannot be read", err)
		}
	}
	return o
}
