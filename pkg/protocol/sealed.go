package protocol

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Sealed is an encrypted value in a JSON document:
//
//	{"$sealed": {"box": "...", "for": "...", "mac": "...", "v": 1}}
//
// Encrypting a value again for the same purpose changes Box but not MAC. [Digest]
// excludes Box, so it is stable across encryption keys and cannot be brute-forced
// without the digest key.
type Sealed struct {
	// Box is the ciphertext, in unpadded base64url.
	Box string `json:"box"`
	// For is the purpose: an operation or task, and a location in it.
	For string `json:"for"`
	// MAC authenticates the value under the digest key, as "KEY.HEX".
	MAC string `json:"mac"`
	// Version is 1.
	Version int `json:"v"`
}

const sealedVersion = 1

// sealedName is the first token of every sealed value. The same text inside a string does not
// match, because its quotes are escaped.
var sealedName = []byte(`"$sealed"`)

// The fields of a sealed value allow only characters that need no JSON escape, so each has one
// spelling.
var (
	boxText  = `[A-Za-z0-9_-]+`
	macText  = `[0-9]{1,10}\.[0-9a-f]{32,64}`
	forText  = `[A-Za-z0-9._:/#~$+@%&=-]{1,1000}`
	validBox = regexp.MustCompile(`^` + boxText + `$`)
	validMAC = regexp.MustCompile(`^` + macText + `$`)
	validFor = regexp.MustCompile(`^` + forText + `$`)

	// canonicalBox matches the sealed values in a canonical document. It cannot match inside a
	// string, where quotes are escaped.
	canonicalBox = regexp.MustCompile(`(\{"\$sealed":\{)"box":"` + boxText + `",("for":"` + forText + `","mac":"` + macText + `","v":1\}\})`)
)

// Encode returns s as canonical JSON.
func (s Sealed) Encode() json.RawMessage {
	return json.RawMessage(fmt.Sprintf(`{"$sealed":{"box":"%s","for":"%s","mac":"%s","v":%d}}`, s.Box, s.For, s.MAC, s.Version))
}

// NewSealed builds a Sealed from its parts. Errors wrap [ErrInvalid].
func NewSealed(box, purpose, mac string) (Sealed, error) {
	s := Sealed{Box: box, For: purpose, MAC: mac, Version: sealedVersion}
	if !validBox.MatchString(box) || !validFor.MatchString(purpose) || !validMAC.MatchString(mac) {
		return Sealed{}, fmt.Errorf("%w: not the parts of a sealed value for %q", ErrInvalid, shorten(purpose))
	}
	return s, nil
}

// ParseSealed decodes value and reports whether it is an encrypted value.
func ParseSealed(value []byte) (Sealed, bool) {
	if !bytes.Contains(value, sealedName) {
		return Sealed{}, false
	}
	var outer map[string]json.RawMessage
	if json.Unmarshal(value, &outer) != nil || len(outer) != 1 {
		return Sealed{}, false
	}
	var s Sealed
	dec := json.NewDecoder(bytes.NewReader(outer["$sealed"]))
	dec.DisallowUnknownFields()
	if dec.Decode(&s) != nil || s.Version != sealedVersion {
		return Sealed{}, false
	}
	_, err := NewSealed(s.Box, s.For, s.MAC)
	return s, err == nil
}

// HoldsSealed quickly reports whether doc may contain an encrypted value. Any
// member named "$sealed" can cause a false positive.
func HoldsSealed(doc []byte) bool { return bytes.Contains(doc, sealedName) }

// digestForm returns a canonical document without its ciphertexts, as input for the digest.
func digestForm(canonical []byte) []byte {
	if !HoldsSealed(canonical) {
		return canonical
	}
	return canonicalBox.ReplaceAll(canonical, []byte("$1$2"))
}

// Sealing records how a request was encrypted at registration, so that replay computes the same digest after the data
// policy or the primary encryption key changes.
type Sealing struct {
	// Fields are JSON Pointers into the request.
	Fields []string `json:"fields"`
	// Key is the ID of the digest key.
	Key uint32 `json:"key"`
	// Intent has those of Fields that are part of a once_within intent. Their digests do not
	// depend on the operation.
	Intent []string `json:"intent,omitempty"`
}

// ReplaceSealed replaces each encrypted value in doc with the result of f, leaving
// other bytes unchanged.
func ReplaceSealed(doc []byte, f func(Sealed) (json.RawMessage, error)) (json.RawMessage, error) {
	if !HoldsSealed(doc) {
		return doc, nil
	}
	return ReplaceEach(doc, func(_ string, value json.RawMessage) (json.RawMessage, error) {
		s, ok := ParseSealed(value)
		if !ok {
			return nil, nil
		}
		return f(s)
	})
}

// ReplaceEach calls f with each value in doc and its JSON Pointer, outermost
// first. A non-nil result replaces the value; nil keeps it and visits its
// children. Other bytes are unchanged.
func ReplaceEach(doc []byte, f func(pointer string, value json.RawMessage) (json.RawMessage, error)) (json.RawMessage, error) {
	value, err := checkText(doc)
	if err != nil {
		return nil, err
	}
	out := splice{raw: value}
	if err := replaceEach(value, "", &out, f); err != nil {
		return nil, err
	}
	return out.result(), nil
}

// replaceEach walks value, which must be valid JSON and a subslice of out.raw.
func replaceEach(value []byte, pointer string, out *splice, f func(string, json.RawMessage) (json.RawMessage, error)) error {
	with, err := f(pointer, value)
	if err != nil {
		return err
	}
	if with != nil {
		out.replacePart(value, with)
		return nil
	}
	i := 0
	for quoted, child := range children(value) {
		step := strconv.Itoa(i)
		if quoted != nil {
			name, _ := jsontext.AppendUnquote(nil, quoted) // a lone surrogate becomes U+FFFD
			step = strings.ReplaceAll(strings.ReplaceAll(string(name), "~", "~0"), "/", "~1")
		}
		if err := replaceEach(child, pointer+"/"+step, out, f); err != nil {
			return err
		}
		i++
	}
	return nil
}
