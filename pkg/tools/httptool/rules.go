package httptool

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// callKinds and queryKinds return the outcomes that a rule may assign. No response can mean
// not_sent. Queries also exclude not_executed, which would say nothing about the operation.
func callKinds() []string {
	return []string{
		string(tools.Succeeded), string(tools.Rejected), string(tools.InProgress),
		string(tools.NotExecuted), string(tools.KeyConflict), string(tools.Unknown),
	}
}

func queryKinds() []string {
	return []string{
		string(tools.Succeeded), string(tools.Rejected), string(tools.InProgress),
		string(tools.KeyConflict), string(tools.Absent), string(tools.Unknown),
	}
}

type rule struct {
	name    string // its key in the configuration
	status  []int
	reads   bool // whether the rule reads the body
	pointer string
	in      []template
	texts   []string // the raw response must contain one of these
	means   tools.Kind
}

func (c *checker) rule(key string, r Rule, allowed, kinds []string) rule {
	made := rule{
		name: key, status: r.Status, pointer: r.Pointer, texts: r.Contains, means: tools.Kind(r.Means),
		reads: r.Pointer != "" || len(r.In) > 0,
	}
	if !slices.Contains(kinds, r.Means) {
		c.refuse(key+".means", "%q is not one of %s", r.Means, strings.Join(kinds, ", "))
	}
	for _, s := range r.Status {
		if s < 200 || s > 599 {
			c.refuse(key+".status", "%d is not a final HTTP status", s)
		}
	}
	if len(r.Status) == 0 && !made.reads && len(r.Contains) == 0 {
		c.refuse(key, "has neither status nor pointer and would match every response")
	}
	if slices.Contains(r.Contains, "") {
		c.refuse(key+".contains", "contains an empty string, which matches every response")
	}
	c.pointer(key+".pointer", r.Pointer)
	for i, value := range r.In {
		t, err := parseTemplate(value, always(asText), allowed...)
		c.add(fmt.Sprintf("%s.in[%d]", key, i), err)
		made.in = append(made.in, t)
	}
	return made
}

// bind prepares the rule for evaluation against the response x. r.pointer is resolved in the body passed to Eval, which may be
// a part of the response. r.texts are searched for in the whole response.
func (r rule) bind(x response, v values) verdict.Rule {
	return verdict.Rule{Name: r.name, Eval: func(b verdict.Body) (tools.Kind, error) {
		if len(r.status) > 0 && !slices.Contains(r.status, x.Status) {
			return "", nil
		}
		if ok, err := x.payload.Matches(verdict.Condition{Contains: r.texts}); !ok {
			return "", err
		}
		c := verdict.Condition{Pointer: r.pointer}
		var unrendered error
		for _, t := range r.in {
			if want, err := t.render(v); err != nil {
				unrendered = err
			} else {
				c.In = append(c.In, want)
			}
		}
		if ok, err := b.Matches(c); !ok || unrendered != nil && c.In == nil {
			if value, _ := b.Lookup(r.pointer); value != nil {
				err = unrendered // the response may match the entry of r.in that could not be rendered
			}
			return "", err
		}
		return r.means, nil
	}}
}

// readsBodies reports whether classifying a response depends on its body.
func (e endpoint) readsBodies() bool {
	return e.search != nil && e.search.Found != "" || e.owner.readsBodies() || slices.ContainsFunc(e.rules, func(r rule) bool { return r.reads })
}

// byHTTP classifies a call's response that no rule matches.
func byHTTP(status int, class tools.Class, attempt int) (tools.Kind, string) {
	switch status {
	case http.StatusAccepted:
		return tools.InProgress, "accepted and in progress"
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		// The credentials are at fault, not the request. It is resent once they are fixed.
		return tools.NotExecuted, "the credentials were refused"
	case http.StatusTooManyRequests:
		return tools.NotExecuted, "too many requests"
	case http.StatusConflict:
		if class == tools.ClassIdempotencyKey {
			return tools.InProgress, "another request with the same key is in progress"
		}
		return tools.Unknown, "a conflict, possibly with an earlier attempt"
	case http.StatusUnprocessableEntity:
		if class == tools.ClassIdempotencyKey && attempt > 1 {
			return tools.KeyConflict, "the resend differs from the key's original request"
		}
		return tools.Rejected, "refused"
	case http.StatusBadRequest, http.StatusPaymentRequired, http.StatusUnavailableForLegalReasons:
		return tools.Rejected, "refused"
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotAcceptable,
		http.StatusGone, http.StatusLengthRequired, http.StatusRequestEntityTooLarge,
		http.StatusRequestURITooLong, http.StatusUnsupportedMediaType,
		http.StatusRequestHeaderFieldsTooLarge:
		if attempt > 1 {
			// A router can return these without reaching the application. For a first attempt that
			// still means no effect. But an earlier attempt may have been executed before the route
			// changed.
			return tools.Unknown, "the resend was refused, possibly by an intermediary"
		}
		return tools.Rejected, "refused"
	}
	switch {
	case status >= 200 && status < 300:
		return tools.Succeeded, "confirmed"
	case status >= 300 && status < 400:
		return tools.Unknown, "a redirect, which is not followed"
	}
	return tools.Unknown, "inconclusive response"
}

// queryByHTTP classifies a query's response that no rule matches.
func queryByHTTP(status int) (tools.Kind, string) {
	switch {
	case status == http.StatusAccepted:
		return tools.InProgress, "accepted and in progress"
	case status >= 200 && status < 300:
		return tools.Succeeded, "found"
	case status == http.StatusNotFound:
		return tools.Absent, "not found"
	}
	return tools.Unknown, "inconclusive response"
}
