package httptool

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A template is text with placeholders such as ${operation_id} or ${request/amount}. $${ is a
// literal ${. Each value is escaped for its position, so that a slash in an ID adds no path segment
// and a quote in a name does not end a JSON string.
type template struct{ parts []part }

type part struct {
	literal string
	expr    string // "" for a literal
	escape  escape
	// optional is set for ${?request/...}. In a JSON object, literal is then the member's name and colon.
	optional bool
}

// escape selects how a value is encoded.
type escape int

const (
	asText       escape = iota // headers, parameters (encoded later), conditions
	asPath                     // a part of a URL's path
	asQuery                    // a part of a URL's query, or of a form
	asJSON                     // a JSON value, copied token by token
	asJSONString               // a part of a JSON string
)

// placement chooses a placeholder's escape from the literal text before it.
type placement func(before string) escape

func always(e escape) placement { return func(string) escape { return e } }

func inURL(before string) escape {
	if strings.Contains(before, "?") {
		return asQuery
	}
	return asPath
}

func inJSON(before string) escape {
	open := false
	for i := 0; i < len(before); i++ {
		switch {
		case before[i] == '\\' && open:
			i++
		case before[i] == '"':
			open = !open
		}
	}
	if open {
		return asJSONString
	}
	return asJSON
}

// parseTemplate parses src, which may use only the allowed placeholders.
func parseTemplate(src string, place placement, allowed ...string) (template, error) {
	t, err := parseWithOptional(src, place, allowed)
	if err == nil && t.hasOptional() {
		err = errors.New("optional placeholders work only in params, headers, form and a JSON body")
	}
	return t, err
}

func parseWithOptional(src string, place placement, allowed []string) (template, error) {
	var t template
	var before strings.Builder
	literal := func(s string) {
		if s != "" {
			before.WriteString(s)
			t.parts = append(t.parts, part{literal: s})
		}
	}
	for {
		i := strings.Index(src, "${")
		if i < 0 {
			literal(src)
			return t, nil
		}
		if i > 0 && src[i-1] == '$' {
			literal(src[:i-1] + "${")
			src = src[i+2:]
			continue
		}
		literal(src[:i])
		expr, rest, closed := strings.Cut(src[i+2:], "}")
		if !closed {
			return t, fmt.Errorf("placeholder %q has no closing brace", src[i:])
		}
		optional := strings.HasPrefix(expr, "?"+exprRequest+"/")
		if optional {
			expr = expr[1:]
		}
		if err := checkExpr(expr, allowed); err != nil {
			return t, err
		}
		t.parts = append(t.parts, part{expr: expr, escape: place(before.String()), optional: optional})
		src = rest
	}
}

func checkExpr(expr string, allowed []string) error {
	name, pointer, has := cutPointer(expr)
	for _, a := range allowed {
		if a != name {
			continue
		}
		if !has {
			return nil
		}
		if name != exprRequest {
			return fmt.Errorf("placeholder ${%s}: only ${%s/...} takes a pointer", expr, exprRequest)
		}
		return protocol.ValidatePointer(pointer)
	}
	return fmt.Errorf("placeholder ${%s} is not one of ${%s}", expr, strings.Join(allowed, "}, ${"))
}

func cutPointer(expr string) (name, pointer string, has bool) {
	name, pointer, has = strings.Cut(expr, "/")
	if has {
		pointer = "/" + pointer
	}
	return name, pointer, has
}

// uses reports whether t contains any of the named placeholders.
func (t template) uses(names ...string) bool {
	for _, p := range t.parts {
		name, _, _ := cutPointer(p.expr)
		for _, n := range names {
			if p.expr != "" && name == n {
				return true
			}
		}
	}
	return false
}

func (t template) render(v values) (string, error) {
	var b strings.Builder
	for _, p := range t.parts {
		b.WriteString(p.literal)
		if p.expr == "" {
			continue
		}
		s, err := v.write(p)
		if err != nil {
			return "", fmt.Errorf("${%s}: %w", p.expr, err)
		}
		b.WriteString(s)
	}
	return b.String(), nil
}

// The placeholders.
const (
	exprOperation = "operation_id"
	exprRun       = "run_id"
	exprStep      = "step_id"
	exprTool      = "tool"
	exprTenant    = "tenant"
	exprKey       = "key"
	exprRequest   = "request"
	exprRemote    = "remote_id"
	exprDigest    = "digest"

	exprIncarnation = "incarnation"
	exprEpoch       = "epoch"

	// The time range of a list.
	exprSince     = "since"
	exprSinceUnix = "since_unix"
	exprUntil     = "until"
	exprUntilUnix = "until_unix"
)

// values holds the values of the placeholders. They stay JSON tokens, so that numbers from the
// request keep their digits.
type values struct {
	texts   map[string]string
	request json.RawMessage
	// remoteIDIsPath keeps the slashes of ${remote_id} in a path.
	remoteIDIsPath bool
	// preview reads no secret, and accepts a masked request.
	preview bool
}

var (
	errNotScalar = errors.New("is not a string, number or boolean")
	errEmpty     = errors.New("is empty, which would change the URL's path")
	errDots      = errors.New("is a dot segment, which would change the URL's path")
)

func (v values) write(p part) (string, error) {
	token, err := v.token(p.expr)
	if err != nil {
		return "", err
	}
	if p.escape == asJSON {
		return string(token), nil
	}
	text, err := scalar(token)
	if err != nil {
		return "", err
	}
	switch p.escape {
	case asPath:
		if p.expr == exprRemote && v.remoteIDIsPath {
			return escapePath(strings.Split(text, "/"))
		}
		return escapePath([]string{text})
	case asQuery:
		return url.QueryEscape(text), nil
	case asJSONString:
		quoted := quote(text)
		return string(quoted[1 : len(quoted)-1]), nil
	case asText, asJSON:
	}
	return text, nil
}

func escapePath(segments []string) (string, error) {
	for i, segment := range segments {
		switch segment {
		case "":
			return "", errEmpty
		case ".", "..":
			return "", errDots
		}
		segments[i] = url.PathEscape(segment)
	}
	return strings.Join(segments, "/"), nil
}

func (v values) token(expr string) (json.RawMessage, error) {
	name, pointer, _ := cutPointer(expr)
	if name == exprRequest && v.preview {
		return lookupMasked(v.request, pointer)
	}
	if name == exprRequest {
		return protocol.Lookup(v.request, pointer)
	}
	text, ok := v.texts[name]
	if !ok {
		// Only the remote ID can be missing. checkExpr has validated the other names.
		return nil, errors.New("the remote ID is not known yet")
	}
	switch name {
	case exprIncarnation, exprEpoch, exprSinceUnix, exprUntilUnix:
		return json.RawMessage(text), nil
	}
	return quote(text), nil
}

// scalar returns the text of a JSON string, number or boolean.
func scalar(token json.RawMessage) (string, error) {
	if len(token) == 0 {
		return "", errNotScalar
	}
	switch token[0] {
	case '{', '[', 'n':
		return "", errNotScalar
	case '"':
		var s string
		if err := json.Unmarshal(token, &s); err != nil {
			return "", fmt.Errorf("read string: %w", err)
		}
		return s, nil
	}
	return string(token), nil
}

// quote encodes s as a JSON string. It omits the standard encoder's HTML escapes, which could break
// a service's signature check.
func quote(s string) json.RawMessage {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(s) // encoding a string to memory cannot fail
	return json.RawMessage(strings.TrimSuffix(b.String(), "\n"))
}
