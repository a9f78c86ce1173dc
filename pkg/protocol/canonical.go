package protocol

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
)

// Canonical returns the canonical encoding of a JSON value. It follows RFC 8785,
// except that numbers keep their exact decimal value instead of rounding to a
// double. For example, 1.0 and 10e-1 become 1, while 9007199254740993 is
// unchanged.
//
// It rejects duplicate keys, invalid UTF-8, lone surrogates, U+0000, trailing
// data, and values beyond [MaxNumberDigits] or [MaxDepth]. Errors wrap
// [ErrInvalid] and give the location as a JSON Pointer.
func Canonical(raw []byte) ([]byte, error) {
	s := newScanner(raw)
	out := splice{raw: raw}
	for {
		t, err := s.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		switch t.kind {
		case jsontext.KindNumber:
			d, fits, _ := parseDecimal(s.text(t))
			if !fits {
				return nil, s.fail("number has more than %d digits before or after the point", MaxNumberDigits)
			}
			out.replace(t.from, t.to, []byte(d.String()))
		case jsontext.KindString:
			if holdsNUL(s.text(t)) {
				return nil, s.fail("string holds U+0000")
			}
		}
	}
	v := jsontext.Value(out.result())
	// Numbers are already canonical, and the library would round them.
	if err := v.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)); err != nil {
		return nil, s.syntax(err)
	}
	return v, nil
}

// holdsNUL reports whether a quoted string contains U+0000. An escaped backslash followed by u0000
// does not count.
func holdsNUL(quoted []byte) bool {
	if !bytes.Contains(quoted, []byte(`\u0000`)) {
		return false
	}
	s, err := jsontext.AppendUnquote(nil, quoted)
	return err != nil || bytes.IndexByte(s, 0) >= 0
}

// PlainIntegers rewrites canonical JSON so that no whole number has an exponent. The canonical form uses an exponent
// for whole numbers of 22 or more digits, as in 1e+21, which a remote service would not recognize as an id. [Canonical]
// undoes the rewrite.
func PlainIntegers(canonical []byte) ([]byte, error) {
	if !bytes.Contains(canonical, []byte("e+")) {
		return canonical, nil
	}
	plain, _, err := recode(canonical, func(s *scanner, t jsonToken) ([]byte, error) {
		if t.kind != jsontext.KindNumber {
			return nil, nil
		}
		d, fits, _ := parseDecimal(s.text(t))
		if !fits || d.digits == "" || d.point < len(d.digits) {
			return nil, nil
		}
		digits := d.digits + strings.Repeat("0", d.point-len(d.digits))
		if d.neg {
			digits = "-" + digits
		}
		return []byte(digits), nil
	})
	return plain, err
}
