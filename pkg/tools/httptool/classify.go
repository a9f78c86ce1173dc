package httptool

import (
	"encoding/json"
	"net/http"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// judge classifies a response: by the configured rules, then by the endpoint's
// conventions, then by its status.
func (e endpoint) judge(x response, v values, byStatus func(int) (tools.Kind, string)) tools.Outcome {
	kind, why := byStatus(x.Status)
	fallback := verdict.Decision{Kind: kind, Reason: why}
	if kind == tools.Succeeded && document(x) == nil && (e.readsBodies() || x.Undelimited && !x.Oversized && isJSON(x.Header)) {
		// A gateway's page with status 200 is not the remote's confirmation.
		fallback = verdict.Unknown("the response is not readable as JSON, which its rules need")
		_, fallback.Cause = x.payload.Bytes()
	}
	body := x.payload
	var rules []verdict.Rule
	switch {
	case e.search != nil && showsEffect(x.Status):
		var miss verdict.Decision
		body, miss = e.locate(x, v)
		if miss.Kind != "" {
			return e.outcome(e.judgeMiss(x, v, miss), x, verdict.Body{})
		}
		rules = e.envelopeRules(x, v, body)
	case e.search != nil && x.Status == http.StatusAccepted:
		if value, _ := e.search.Find(body); value != nil {
			body = verdict.Complete(value)
		}
	}
	for _, r := range e.rules {
		rules = append(rules, r.bind(x, v))
	}
	for _, c := range e.conventions {
		rules = append(rules, c(x))
	}
	return e.outcome(verdict.Decide(body, rules, fallback), x, body)
}

// locate returns this operation's effect in a query's response, or a decision if
// the response does not show it.
func (e endpoint) locate(x response, v values) (verdict.Body, verdict.Decision) {
	body := x.payload
	if e.search.Found != "" || isEmptyList(body) {
		value, miss := e.search.Find(body)
		if value == nil {
			return body, miss
		}
		body = verdict.Complete(value)
	}
	return e.owner.find(x, body, v, *e.search)
}

func isEmptyList(b verdict.Body) bool {
	value, _ := b.Lookup("") // what is unreadable is not an empty list
	return isList(value) && verdict.Empty(value)
}

func isList(value json.RawMessage) bool { return len(value) > 0 && value[0] == '[' }

// envelopeRules returns the rules to try on a query's whole response, before the effect inside that response is examined. It
// keeps only the rules that mean unknown or in progress. A field outside the effect, such as "status" beside a list, describes
// the query and so cannot decide the operation's outcome.
func (e endpoint) envelopeRules(x response, v values, effect verdict.Body) []verdict.Rule {
	var rules []verdict.Rule
	for _, r := range e.rules {
		if !r.reads || r.means != tools.Unknown && r.means != tools.InProgress {
			continue
		}
		if value, err := effect.Lookup(r.pointer); value != nil || err != nil {
			continue // the rule is about the effect
		}
		eval := r.bind(x, v).Eval
		rules = append(rules, verdict.Rule{Name: r.name, Eval: func(verdict.Body) (tools.Kind, error) { return eval(x.payload) }})
	}
	return rules
}

// judgeMiss applies the rules to a whole response that does not show the effect.
func (e endpoint) judgeMiss(x response, v values, miss verdict.Decision) verdict.Decision {
	if miss.Kind == tools.KeyConflict {
		return miss
	}
	var rules []verdict.Rule
	for _, r := range e.rules {
		// If the query has owner conditions, the response may list other clients' effects. A rule without a pointer
		// could match their text, so skip it.
		if r.means == tools.Succeeded || !r.reads && e.owner != nil {
			continue
		}
		if r.reads && (r.means == tools.Rejected || r.means == tools.KeyConflict) {
			r.means = tools.Unknown // the query failed, not the operation
		}
		rules = append(rules, r.bind(x, v))
	}
	d := verdict.Decide(x.payload, rules, miss)
	if _, more := nextLink(x.Header); d.Kind == tools.Absent && (more || x.Status == http.StatusPartialContent || x.Status == http.StatusMultiStatus) {
		return verdict.Unknown("not on this page of the list, and there are more")
	}
	return d
}

func (e endpoint) outcome(d verdict.Decision, x response, body verdict.Body) tools.Outcome {
	d.Reason = status(x) + ": " + d.Reason
	if !x.Oversized && document(x) == nil {
		return d.Outcome(verdict.Complete(wrapped(x)), verdict.Fields{})
	}
	return d.Outcome(body, e.fields)
}
