package protocol

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"regexp"
	"strings"

	"github.com/google/uuid"
)

// This file derives keys for remote services that cannot accept an operation ID as it is. Each key
// comes from the SHA-256 of the ID, which an operator can compute with
//
//	printf %s "$operation_id" | sha256sum
//
// The derivations must never change. A later release may query or resend an unknown operation, and
// must use the key of its first attempt.

// Length limits of derived keys. 26 base-32 characters hold 130 bits.
const (
	MinShortKey      = 26
	MaxShortKey      = 52
	MaxDNSLabel      = 63
	MaxDNSLabelStart = MaxDNSLabel - len("-") - MinShortKey
)

var dnsLabelStart = regexp.MustCompile(`^[a-z]([a-z0-9-]*[a-z0-9])?$`)

// ShortKey derives a key of at most limit letters and digits (a-z, 2-7). limit
// must be at least MinShortKey, below which keys could collide; no key is
// longer than MaxShortKey.
func ShortKey(id OperationID, limit int) (string, error) {
	if limit < MinShortKey {
		return "", fmt.Errorf("%w: key limit %d is less than %d", ErrInvalid, limit, MinShortKey)
	}
	return base32Digest(id)[:min(limit, MaxShortKey)], nil
}

// UUIDKey derives a UUID of version 8 (RFC 9562), in its usual text form.
func UUIDKey(id OperationID) string {
	sum := sha256.Sum256([]byte(id))
	u := uuid.UUID(sum[:16])
	u[6] = u[6]&0x0f | 0x80 // version 8: custom
	u[8] = u[8]&0x3f | 0x80 // RFC 9562 variant
	return u.String()
}

// DNSLabelKey derives a DNS-1123 label: start, a hyphen and 26 letters and digits. It requires start to begin with a
// letter, so the label is a DNS-1035 label too.
func DNSLabelKey(id OperationID, start string) (string, error) {
	if len(start) > MaxDNSLabelStart || !dnsLabelStart.MatchString(start) {
		return "", fmt.Errorf("%w: start %q is not 1 to %d of a-z 0-9 - beginning with a letter", ErrInvalid, shorten(start), MaxDNSLabelStart)
	}
	return start + "-" + base32Digest(id)[:MinShortKey], nil
}

func base32Digest(id OperationID) string {
	sum := sha256.Sum256([]byte(id))
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:]))
}
