package card

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Card configures how a tool's operations are shown to operators. The zero value
// has no summary or link.
type Card struct {
	// Summary is the effect in one sentence, such as
	// "charge ${request/amount} to ${request/customer}".
	Summary string `yaml:"summary,omitempty"`
	// LookupURL links to the effect at the remote service. It may contain
	// ${operation_id}, ${remote_id} and ${request/...}.
	LookupURL string `yaml:"lookup_url,omitempty"`
	// DecideWithin is how long an operation may await a decision. Zero means [Day].
	DecideWithin time.Duration `yaml:"decide_within,omitempty"`
}

// Day is the default for Card.DecideWithin.
const Day = 24 * time.Hour

// Subject is the operation to render. Request must be masked.
type Subject struct {
	OperationID, RemoteID string
	Request               json.RawMessage
}

// Validate reports every invalid setting by its key.
func (c Card) Validate() error {
	var errs []error
	if _, err := parse(c.Summary, "request"); err != nil {
		errs = append(errs, fmt.Errorf("summary: %w", err))
	}
	if c.LookupURL != "" {
		if err := CheckURL(c.LookupURL, false, "operation_id", "remote_id", "request"); err != nil {
			errs = append(errs, fmt.Errorf("lookup_url: %w", err))
		}
	}
	return errors.Join(errs...)
}

// Sentence renders the summary, or returns "" if there is none.
func (c Card) Sentence(s Subject) string {
	parts, err := parse(c.Summary, "request")
	if err != nil {
		return ""
	}
	var b strings.Builder
	for _, p := range parts {
		b.WriteString(p.literal)
		if p.name != "" {
			b.WriteString(Value(s.Request, p.pointer))
		}
	}
	return b.String()
}

// Lookup renders the link, or returns "" if a value is unavailable.
func (c Card) Lookup(s Subject) string {
	return URL(c.LookupURL, func(name, pointer string) string {
		switch name {
		case "operation_id":
			return s.OperationID
		case "remote_id":
			return s.RemoteID
		}
		text, ok := scalar(s.Request, pointer)
		if !ok {
			return "" // text is a placeholder, which would make a dead link
		}
		return text
	})
}

// The placeholders for values that a summary cannot show.
const (
	hidden  = "(hidden)"
	missing = "(none)"
)

// maxValueRunes limits the length of a value in a summary.
const maxValueRunes = 80

// Value formats the value at a JSON Pointer of a masked request for a summary.
func Value(request json.RawMessage, pointer string) string {
	text, ok := scalar(request, pointer)
	if !ok {
		return text
	}
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) }), " ")
	if runes := []rune(text); len(runes) > maxValueRunes {
		text = string(runes[:maxValueRunes]) + "…"
	}
	return text
}

// scalar returns the string, number or boolean at pointer. If there is none, it returns a
// placeholder and false.
func scalar(request json.RawMessage, pointer string) (string, bool) {
	value, err := protocol.Lookup(request, pointer)
	// The lookup also fails if a parent of the field is masked.
	for at := pointer; err != nil && at != ""; {
		at = at[:strings.LastIndexByte(at, '/')]
		var above json.RawMessage
		if above, err = protocol.Lookup(request, at); err == nil && !masked(above) {
			return missing, false
		} else if err == nil {
			return hidden, false
		}
	}
	switch {
	case err != nil || len(value) == 0 || value[0] == 'n':
		return missing, false
	case masked(value):
		return hidden, false
	case value[0] == '{' || value[0] == '[':
		return "…", false
	case value[0] != '"':
		return string(value), true
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return missing, false
	}
	return text, true
}

func masked(value json.RawMessage) bool {
	var m struct {
		Masked string `json:"$masked"`
	}
	return json.Unmarshal(value, &m) == nil && m.Masked != ""
}

// CheckURL validates a URL template. The template must contain a placeholder, and may use only those listed in names.
// The host must be fixed. The scheme must be https, but http is allowed if plain is set or the host is loopback.
func CheckURL(src string, plain bool, names ...string) error {
	parts, err := parse(src, names...)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(parts, func(p part) bool { return p.name != "" }) {
		return fmt.Errorf("must contain one of ${%s}", strings.Join(names, "}, ${"))
	}
	var host string
	for _, with := range []string{"a", "b"} {
		u, err := url.Parse(URL(src, func(string, string) string { return with }))
		switch {
		case err != nil || u.Host == "" || u.User != nil:
			return errors.New("must be a URL such as https://pay.example.com/${remote_id}, without user and password")
		case u.Scheme != "https" && (u.Scheme != "http" || !plain && !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname())):
			return errors.New("must begin with https://")
		case host != "" && host != u.Host:
			return errors.New("must not have a placeholder in its host")
		}
		host = u.Host
	}
	return nil
}

// URL expands a template that passed [CheckURL]. It returns "" if a value is
// empty, "." or "..".
func URL(src string, value func(name, pointer string) string) string {
	parts, err := parse(src)
	if err != nil {
		return ""
	}
	var b strings.Builder
	for _, p := range parts {
		b.WriteString(p.literal)
		if p.name == "" {
			continue
		}
		switch text := value(p.name, p.pointer); {
		case text == "" || text == "." || text == "..":
			return ""
		case strings.Contains(b.String(), "?"):
			b.WriteString(url.QueryEscape(text))
		default:
			b.WriteString(url.PathEscape(text))
		}
	}
	return b.String()
}

type part struct {
	literal       string
	name, pointer string // of a placeholder
}

// parse splits a template into literals and placeholders. The syntax is that of tool URLs:
// ${remote_id}, or ${request/customer/name} with a JSON Pointer. If names is empty, any name is
// allowed.
func parse(src string, names ...string) ([]part, error) {
	var parts []part
	for {
		before, rest, found := strings.Cut(src, "${")
		parts = append(parts, part{literal: before})
		if !found {
			return parts, nil
		}
		expr, after, closed := strings.Cut(rest, "}")
		if !closed {
			return nil, fmt.Errorf("placeholder %q has no closing brace", "${"+rest)
		}
		p := part{name: expr}
		if name, pointer, has := strings.Cut(expr, "/"); has || name == "request" {
			p.name, p.pointer = name, "/"+pointer
			if !has || name != "request" {
				return nil, fmt.Errorf("placeholder ${%s}: write ${request/...} for a field of the request", expr)
			}
			if err := protocol.ValidatePointer(p.pointer); err != nil {
				return nil, fmt.Errorf("placeholder ${%s}: %w", expr, err)
			}
		}
		if len(names) > 0 && !slices.Contains(names, p.name) {
			return nil, fmt.Errorf("placeholder ${%s} is not one of ${%s}", expr, strings.Join(names, "}, ${"))
		}
		parts = append(parts, p)
		src = after
	}
}
