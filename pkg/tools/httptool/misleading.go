package httptool

import (
	"bytes"
	"encoding/json/jsontext"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// The conventions of this file are for responses whose status alone would give a false verdict.

// lacksRoute reports whether x looks like the page of a gateway or router that cannot reach the service, as during a deploy.
// A service that refuses a request usually says why in JSON.
func lacksRoute(x response) bool {
	if x.Status != http.StatusNotFound && x.Status != http.StatusMethodNotAllowed || x.Proxied {
		return false
	}
	if body := bytes.TrimSpace(document(x)); len(body) > 0 {
		return !isJSON(x.Header) && body[0] != '{' && body[0] != '[' // the text 404 is valid JSON too
	}
	return !x.Oversized || !isJSON(x.Header)
}

// missingRoute classifies a response for which lacksRoute holds. A write waits for the route. A read gets an error,
// because a missing file or page is a normal result for it.
func (s *spec) missingRoute(response) verdict.Rule {
	kind := tools.Rejected
	if s.writes() {
		kind = tools.NotExecuted
	}
	rule := builtin("the lack of a JSON body", true, func(*fieldReader) tools.Kind { return kind })
	rule.Ended = tools.EndedWithoutRoute
	return rule
}

// errorInBody withholds a verdict on a success status whose body reports an error. That can mean a declined request, a
// partial effect or only a warning.
func errorInBody(x response) verdict.Rule {
	has := func(text string) bool { return bytes.Contains(x.Body, []byte(text)) }
	suspect := showsEffect(x.Status) && slices.ContainsFunc([]string{"false", `"error`, `"Error`, `"ERROR`}, has)
	return verdict.Rule{Name: "the error in the response", Ended: tools.EndedAmbiguously, Eval: func(b verdict.Body) (tools.Kind, error) {
		body, err := b.Bytes()
		if err != nil {
			body = x.Body // the start of an oversized response
		}
		if suspect && reportsError(body) {
			return tools.Unknown, nil
		}
		return "", nil
	}}
}

// reportsError reports whether a JSON object has a false member "ok" or "success", an "error" or "errors" that is not
// empty, or the "status" "error". It reads as far as it can, so that a cut or malformed body is judged by what it shows.
func reportsError(body []byte) bool {
	d := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if start, err := d.ReadToken(); err != nil || start.Kind() != '{' {
		return false
	}
	for {
		token, err := d.ReadToken()
		if err != nil || token.Kind() != '"' {
			return false
		}
		name := strings.ToLower(token.String())
		value, err := d.ReadValue()
		switch name {
		case "ok", "success":
			if string(value) == "false" || string(value) == `"false"` {
				return true
			}
		case "status":
			if strings.EqualFold(string(value), `"error"`) {
				return true
			}
		case "error", "errors":
			if err != nil || !verdict.Empty(value) && string(value) != "0" {
				return true
			}
		}
		if err != nil {
			return false
		}
	}
}
