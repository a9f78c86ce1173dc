package callback

import (
	"crypto/hmac"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// DefaultWindow is the default tolerance for a message's timestamp.
const DefaultWindow = 5 * time.Minute

// MinSecret is the minimum secret length in bytes. Use 32 random bytes to resist
// offline guessing.
const MinSecret = 16

// maxSignatures limits the number of signatures in one message.
const maxSignatures = 4

var (
	// ErrSignature means that the signature matches none of the tool's secrets.
	ErrSignature = errors.New("the signature does not match the tool's secrets")
	// ErrStale means that the signature is valid but its timestamp is outside the
	// window.
	ErrStale = errors.New("the message was signed too long ago, or in the future")
)

// Verifier verifies one tool's callbacks. It is safe for concurrent use.
type Verifier struct {
	Tool string
	// Secrets are the accepted secrets, several during a rotation.
	Secrets [][]byte
	// Window is how far the message's time may be from now, on both sides.
	Window time.Duration
}

// Verify checks a callback's signature and timestamp. Errors wrap [ErrSignature]
// or [ErrStale] and reveal neither the secret nor the expected signature.
func (v Verifier) Verify(header http.Header, id protocol.OperationID, body []byte, now time.Time) error {
	if tool, err := singleHeader(header, HeaderTool); err != nil || tool != v.Tool {
		return fmt.Errorf("%w: it is not the tool that %s names", ErrSignature, HeaderTool)
	}
	// With a line break in the ID, bytes could move between the ID and the body without changing
	// the signature.
	if _, err := protocol.ParseOperationID(id); err != nil {
		return fmt.Errorf("%w: %w", ErrSignature, err)
	}
	timestamp, err := singleHeader(header, HeaderTimestamp)
	if err != nil {
		return err
	}
	// The signature covers the timestamp's text, so only its canonical form is accepted.
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || strconv.FormatInt(seconds, 10) != timestamp {
		return fmt.Errorf("%w: %s is not a whole number of seconds", ErrSignature, HeaderTimestamp)
	}
	signatures, err := singleHeader(header, HeaderSignature)
	if err != nil {
		return err
	}
	if !v.matches(signatures, timestamp, id, body) {
		return ErrSignature
	}
	// Check the time last, so that only an authenticated sender learns that it is wrong.
	if at := time.Unix(seconds, 0); at.Before(now.Add(-v.Window)) || at.After(now.Add(v.Window)) {
		return fmt.Errorf("%w: allowed are %s", ErrStale, v.Window)
	}
	return nil
}

// matches reports whether any signature is valid. It always tries every secret, so that its timing
// reveals nothing.
func (v Verifier) matches(signatures, timestamp string, id protocol.OperationID, body []byte) bool {
	given := strings.Split(signatures, ",")
	if len(given) > maxSignatures {
		return false
	}
	found := false
	for _, secret := range v.Secrets {
		if len(secret) < MinSecret {
			continue // a short or empty secret can be guessed
		}
		want := mac(secret, v.Tool, timestamp, id, body)
		for _, s := range given {
			text, known := strings.CutPrefix(strings.TrimSpace(s), scheme)
			got, err := hex.DecodeString(text)
			if known && err == nil && hmac.Equal(got, want) {
				found = true
			}
		}
	}
	return found
}

// singleHeader returns a header that must appear exactly once. With two values, a proxy and this
// process could each use a different one.
func singleHeader(header http.Header, name string) (string, error) {
	values := header.Values(name)
	if len(values) != 1 || values[0] == "" {
		return "", fmt.Errorf("%w: header %s must be given once", ErrSignature, name)
	}
	return values[0], nil
}
