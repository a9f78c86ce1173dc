package secret

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/leasehold/leasehold/internal/text/redact"
)

const (
	shortest = 6
	redacted = "***"
	// maxSecrets limits the number of remembered secrets. A tool has only a few, but short-lived
	// access tokens would otherwise accumulate and be searched for in every response.
	maxSecrets = 64
)

// Redactor removes known secrets from text. The zero value knows none. It is safe for concurrent
// use.
type Redactor struct {
	parent *Redactor // may be nil

	mu     sync.RWMutex // guards all below
	recent []string     // least recently learned first
	known  [][]byte     // their usual forms, the longest first
}

// Child returns a Redactor that also removes the secrets of r. What it learns is not added to r.
func (r *Redactor) Child() *Redactor { return &Redactor{parent: r} }

// secrets returns the secrets of r and its parents, and their usual forms.
func (r *Redactor) secrets() (plain []string, forms [][]byte) {
	for ; r != nil; r = r.parent {
		r.mu.RLock()
		plain = append(plain, r.recent...)
		forms = append(forms, r.known...)
		r.mu.RUnlock()
	}
	return plain, forms
}

// Learn adds a secret to redact.
func (r *Redactor) Learn(secret string) {
	if len(secret) < shortest || r.isLatest(secret) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.Index(r.recent, secret); i >= 0 {
		r.recent = append(slices.Delete(r.recent, i, i+1), secret)
		return
	}
	r.recent = append(r.recent, secret)
	if len(r.recent) > maxSecrets {
		r.recent = slices.Delete(r.recent, 0, 1)
	}
	r.known = nil
	for _, secret := range r.recent {
		r.known = append(r.known, usualForms(secret)...)
	}
	// Sort longest first, because one secret may be a prefix of another.
	slices.SortFunc(r.known, func(a, b []byte) int { return cmp.Or(len(b)-len(a), bytes.Compare(a, b)) })
	r.known = slices.CompactFunc(r.known, bytes.Equal)
}

// isLatest avoids the write lock in the usual case that every call uses the same secret.
func (r *Redactor) isLatest(secret string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.recent) > 0 && r.recent[len(r.recent)-1] == secret
}

// usualForms returns the encodings in which Head and Tail recognize a truncated secret: plain, URL-escaped, and JSON
// with and without HTML escapes.
func usualForms(secret string) [][]byte {
	forms := [][]byte{[]byte(secret), []byte(url.QueryEscape(secret))}
	for _, escapeHTML := range []bool{true, false} {
		var b bytes.Buffer
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(escapeHTML)
		_ = enc.Encode(secret) // encoding a string to memory cannot fail
		quoted := bytes.TrimSpace(b.Bytes())
		forms = append(forms, quoted[1:len(quoted)-1])
	}
	return forms
}

// Bytes returns b with secrets redacted. It does not modify b.
func (r *Redactor) Bytes(b []byte) []byte {
	plain, _ := r.secrets()
	if len(plain) == 0 || len(b) == 0 {
		return b
	}
	return []byte(redact.Values(string(b), redacted, plain))
}

// Text is Bytes for a string.
func (r *Redactor) Text(s string) string {
	plain, _ := r.secrets()
	if len(plain) == 0 || s == "" {
		return s
	}
	return redact.Values(s, redacted, plain)
}

// Head is Bytes for a text whose end was truncated. It also removes a partial secret at the end.
func (r *Redactor) Head(b []byte) []byte {
	_, forms := r.secrets()
	for _, k := range forms {
		for n := min(len(k)-1, len(b)); n > 0; n-- {
			if bytes.HasSuffix(b, k[:n]) {
				b = b[:len(b)-n]
				break
			}
		}
	}
	return r.Bytes(b)
}

// Tail is Bytes for a text whose start was truncated. It also removes a partial secret at the
// start.
func (r *Redactor) Tail(b []byte) []byte {
	_, forms := r.secrets()
	for _, k := range forms {
		for n := min(len(k)-1, len(b)); n > 0; n-- {
			if bytes.HasPrefix(b, k[len(k)-n:]) {
				b = b[n:]
				break
			}
		}
	}
	return r.Bytes(b)
}

// JSON is Bytes for a JSON document. If redaction makes the document invalid, as it
// does for a secret that appears as a number, the whole document is replaced.
func (r *Redactor) JSON(doc []byte) []byte {
	out := r.Bytes(doc)
	if !bytes.Equal(out, doc) && !json.Valid(out) {
		return []byte(`{"redacted": true}`)
	}
	return out
}

// Line is Text for an outcome's detail: one short line without control characters.
func (r *Redactor) Line(s string) string {
	const limit = 500
	blank := func(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) }
	s = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(r.Text(s), "\uFFFD"), blank), " ")
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "") + "…"
	}
	return s
}
