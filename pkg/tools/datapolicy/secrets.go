package datapolicy

import (
	"encoding/json"
	"encoding/json/jsontext"
	"slices"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// secrets holds the values to redact from one call's outcome. Masking their fields is not enough: a response can echo
// the request, and the raw response in the evidence repeats the result.
type secrets struct {
	hidden scrubber // encrypted and masked values
	all    scrubber // those, and values that are stored but never displayed
}

func newSecrets() *secrets { return &secrets{} }

func (s *secrets) learn(value json.RawMessage, a Action) {
	texts := scalars(value)
	s.all.learn(texts)
	if a != ActionOmit {
		s.hidden.learn(texts)
	}
}

// scrubber redacts complete copies of the values that were passed to learn. A value shorter than shortestInside is
// redacted only where it is a whole string or number. A value shorter than shortest is never redacted.
type scrubber struct {
	exact map[string]bool
	// forms holds the spellings to search for inside a text. lengths maps a prefix of shortestInside bytes to the lengths
	// of the spellings that start with it. A search looks up each position of the text in lengths, so its cost hardly
	// depends on the number of spellings.
	forms   map[string]bool
	lengths map[string][]int
}

const (
	scrubbed = "***"
	// shortest is the minimum length of a redacted value, so that 0 and "ok" are left alone.
	shortest = 3
	// shortestInside is the minimum length of a value that is redacted inside a longer text.
	shortestInside = 6
)

func (s *scrubber) learn(texts []string) {
	if s.exact == nil {
		s.exact, s.forms, s.lengths = map[string]bool{}, map[string]bool{}, map[string][]int{}
	}
	for _, text := range texts {
		if len(text) < shortest || s.exact[text] {
			continue
		}
		s.exact[text] = true
		if len(text) < shortestInside {
			continue
		}
		for _, form := range spellings(text) {
			s.forms[form] = true
			if prefix := form[:shortestInside]; !slices.Contains(s.lengths[prefix], len(form)) {
				s.lengths[prefix] = append(s.lengths[prefix], len(form))
			}
		}
	}
}

func (s *scrubber) text(t string) string {
	if s.exact[t] {
		return scrubbed
	}
	if len(s.forms) == 0 {
		return t
	}
	return redact.Replace(t, scrubbed, s.find)
}

func (s *scrubber) find(t string) (found []redact.Span) {
	for i := 0; i+shortestInside <= len(t); i++ {
		for _, n := range s.lengths[t[i:i+shortestInside]] {
			if i+n <= len(t) && s.forms[t[i:i+n]] {
				found = append(found, redact.Span{From: i, To: i + n})
			}
		}
	}
	return found
}

// document scrubs the texts and numbers of a JSON document.
func (s *scrubber) document(doc json.RawMessage) json.RawMessage {
	if len(s.exact) == 0 || len(doc) == 0 {
		return doc
	}
	return each(doc, func(token []byte) []byte {
		before := plain(token)
		after := s.text(before)
		if after == before {
			return nil
		}
		quoted, err := jsontext.AppendQuote(nil, after)
		if err != nil {
			return []byte(`"` + scrubbed + `"`)
		}
		return quoted
	})
}

// plain returns a token's text without JSON quoting.
func plain(token []byte) string {
	if token[0] != '"' {
		return string(token)
	}
	text, _ := jsontext.AppendUnquote(nil, token) // a lone surrogate becomes U+FFFD
	return string(text)
}

// each replaces every string and number in doc with the result of f, unless f returns nil. It skips encrypted values:
// they reveal nothing, and their purpose label could match a secret by chance.
func each(doc json.RawMessage, f func(token []byte) []byte) json.RawMessage {
	out, err := protocol.ReplaceEach(doc, func(_ string, value json.RawMessage) (json.RawMessage, error) {
		if _, sealed := protocol.ParseSealed(value); sealed {
			return value, nil
		}
		switch value[0] {
		case '{', '[', 't', 'f', 'n':
			return nil, nil
		}
		return f(value), nil
	})
	if err != nil {
		return json.RawMessage(maskedValue) // invalid JSON could contain anything
	}
	return out
}

// scalars returns the strings and numbers of a JSON text.
func scalars(doc json.RawMessage) []string {
	var texts []string
	each(doc, func(token []byte) []byte {
		texts = append(texts, plain(token))
		return nil
	})
	return texts
}

// spellings returns the forms in which a text may quote a value. In an error, a URL has already lost its query's values, but
// its path may be secret too.
func spellings(value string) []string {
	forms := redact.Spellings(value)
	if masked := redact.Error(value); masked != value && len(masked) >= shortestInside {
		forms = append(forms, masked)
	}
	return forms
}
