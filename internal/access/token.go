package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
)

// tokenPrefix makes a token that was published by mistake easy to find.
const tokenPrefix = "lsh_"

// NewToken makes a token of 160 random bits and what the configuration has of it.
func NewToken() (token, digest string) {
	token = tokenPrefix + rand.Text() + rand.Text()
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

// bearer is the token that a request brings; given tells that it brings any
// credentials of that kind.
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
