package workflow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// normalize rewrites storable JSON as PostgreSQL prints a jsonb value. The first execution of a
// step then sees the same bytes as every replay, whichever release wrote the journal.
func normalize(storable json.RawMessage) (json.RawMessage, error) {
	return appendNormalized(nil, jsontext.NewDecoder(bytes.NewBuffer(storable), jsontext.AllowDuplicateNames(true)))
}

func appendNormalized(out []byte, dec *jsontext.Decoder) ([]byte, error) {
	token, err := dec.ReadToken()
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '"':
		return jsontext.AppendQuote(out, token.String())
	case '0':
		return append(out, plainDecimal(token.String())...), nil
	case '{':
		return appendMembers(out, dec)
	case '[':
		out = append(out, '[')
		for separator := ""; dec.PeekKind() != ']'; separator = ", " {
			if out, err = appendNormalized(append(out, separator...), dec); err != nil {
				return nil, err
			}
		}
		_, err = dec.ReadToken()
		return append(out, ']'), err
	}
	return append(out, token.String()...), nil
}

// appendMembers orders names by length and then by bytes. Of duplicates it keeps the last.
func appendMembers(out []byte, dec *jsontext.Decoder) ([]byte, error) {
	type member struct {
		name  string
		value []byte
	}
	var members []member
	for dec.PeekKind() != '}' {
		token, err := dec.ReadToken()
		if err != nil {
			return nil, err
		}
		m := member{name: token.String()}
		if m.value, err = appendNormalized(nil, dec); err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	slices.SortStableFunc(members, func(a, b member) int {
		return cmp.Or(cmp.Compare(len(a.name), len(b.name)), cmp.Compare(a.name, b.name))
	})
	out, separator := append(out, '{'), ""
	for i, m := range members {
		if i+1 < len(members) && members[i+1].name == m.name {
			continue
		}
		named, err := jsontext.AppendQuote(append(out, separator...), m.name)
		if err != nil {
			return nil, err
		}
		out, separator = append(append(named, ": "...), m.value...), ", "
	}
	_, err := dec.ReadToken()
	return append(out, '}'), err
}

// plainDecimal removes the exponent and the sign of zero, and keeps trailing zeros.
// protocol.ToStorable has bounded the number of digits.
func plainDecimal(number string) string {
	mantissa, exponent, scientific := strings.Cut(strings.ToLower(number), "e")
	if !scientific && !strings.HasPrefix(number, "-0") {
		return number
	}
	value, ok := new(big.Rat).SetString(number)
	if !ok {
		return number
	}
	shift, _ := strconv.Atoi(exponent) // 0 without an exponent
	_, fraction, _ := strings.Cut(mantissa, ".")
	return value.FloatString(max(len(fraction)-shift, 0))
}
