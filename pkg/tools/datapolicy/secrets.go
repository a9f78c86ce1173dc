package datapolicy

import (
	"encoding/json"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
)

// secrets is what is to be hidden of one call: a tool may repeat in its answer
// what it was sent, and repeats in the raw answer what is in the result.
type secrets struct {
	hidden scrubber // what is encrypted or masked
	all    scrubber // and what is stored but shown to nobody
}

func newSecrets() *secrets { return &secrets{} }

func (s *secrets) learn(value json.RawMessage, a Action) {
	texts := scalars(value)
	s.all.learn(texts)
	if a != ActionOmit {
		s.hidden.learn(texts)
	}
}

// scrubber replaces whole copies of what it has learnt. What is too short to be
// looked for inside a text is found where it is all of a value.
type scrubber struct {
	exact    map[string]bool
	redactor secret.Redactor
}

const (
	scrubbed = "***"
	// shortest keeps a 0 or an "ok" from being taken for a copy.
	shortest = 3
)

func (s *scrubber) learn(texts []string) {
	if s.exact == nil {
		s.exact = map[string]bool{}
	}
	for _, text := range texts {
		if len(text) >= shortest {
			s.exact[text] = true
		}
	}
	s.redactor.LearnAll(texts)
}

func (s *scrubber) text(t string) string {
	if len(s.exact) == 0 {
		return t
	}
	if s.exact[t] {
		return scrubbed
	}
	return s.redactor.Text(t)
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

// plain is what a token says.
func plain(token []byte) string {
	if token[0] != '"' {
		return string(token)
	}
	text, _ := jsontext.AppendUnquote(nil, token) // a lone surrogate is U+FFFD then
	return string(text)
}

// each offers the strings and numbers of a JSON text to f and puts what it returns
// in their place; nil leaves them. Sealed values are left alone: they tell nothing,
// and what they are for may look like a copy of anything.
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
		return json.RawMessage(maskedValue) // no JSON text, so nobody can say what is in it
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
