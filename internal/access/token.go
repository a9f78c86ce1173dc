package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
)

// tokenPrefix makes leaked tokens easy to search for.
const tokenPrefix = "lsh_"

// NewToken returns a token of at least 160 random bits, and its digest for the configuration.
func NewToken() (token, digest string) { return TokenFrom(rand.Text() + rand.Text()) }

// TokenFrom is NewToken with the caller's random text.
func TokenFrom(random string) (token, digest string) {
	token = tokenPrefix + random
	return token, digestOf(token)
}

func digestOf(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

func checkDigest(digest string) error {
	if b, err := hex.DecodeString(digest); err != nil || len(b) != sha256.Size || digest != strings.ToLower(digest) {
		return errors.New("a token's SHA256 must be 64 lowercase hexadecimal digits, as printed by `leasehold console new-token`")
	}
	return nil
}

// TokenHolder returns the user of r's bearer token. given reports whether r has an Authorization header. known reports
// whether r's token is one of tokens.
func TokenHolder(r *http.Request, tokens []Token) (p Person, given, known bool) {
	token, given := bearer(r)
	digest := digestOf(token)
	for _, t := range tokens {
		if given && t.SHA256 == digest {
			p, known = Person{t.Name, t.Role, t.Scope}, true
		}
	}
	return p, given, known
}

// bearer returns the request's bearer token. given reports whether it has any Authorization header.
func bearer(r *http.Request) (token string, given bool) {
	h := r.Header.Get("Authorization")
	if h == "" {
		return "", false
	}
	scheme, token, _ := strings.Cut(h, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", true
	}
	return strings.TrimSpace(token), true
}
