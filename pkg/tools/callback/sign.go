package callback

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The headers of a callback.
const (
	HeaderTool      = "Leasehold-Tool"
	HeaderTimestamp = "Leasehold-Timestamp"
	HeaderSignature = "Leasehold-Signature"
)

// PathPrefix begins the path of every callback.
const PathPrefix = "/callbacks/"

// signingPrefix is the first line of the signed text. It includes the version, so that a signature
// is valid for one version only.
const signingPrefix = "leasehold-callback-v1"

const scheme = "v1="

// Path returns the signed URL path for an operation's callbacks.
func Path(id protocol.OperationID) string { return PathPrefix + string(id) }

// Sign returns the signature header's value. During a rotation, the header may
// hold several values separated by commas.
func Sign(secret []byte, tool string, at time.Time, id protocol.OperationID, body []byte) string {
	return scheme + hex.EncodeToString(mac(secret, tool, strconv.FormatInt(at.Unix(), 10), id, body))
}

func mac(secret []byte, tool, timestamp string, id protocol.OperationID, body []byte) []byte {
	h := hmac.New(sha256.New, secret)
	for _, line := range []string{signingPrefix, tool, timestamp, http.MethodPost, Path(id)} {
		h.Write([]byte(line))
		h.Write([]byte{'\n'})
	}
	h.Write(body)
	return h.Sum(nil)
}

// Fingerprint identifies a message by tool, operation and body, regardless of
// timestamp and secret.
func Fingerprint(tool string, id protocol.OperationID, body []byte) string {
	h := sha256.New()
	for _, line := range []string{signingPrefix, tool, Path(id)} {
		h.Write([]byte(line))
		h.Write([]byte{'\n'})
	}
	h.Write(body)
	return hex.EncodeToString(h.Sum(nil))
}

// NewRequest returns a signed request for the reconciler at base, such as "https://leasehold.example". If m cannot be
// encoded as a valid message, the error wraps [protocol.ErrInvalid].
//
// The caller should send the request again after a 5xx or no response. Once the signing time, at, is older than the
// receiver's tolerance ([DefaultWindow] by default), the caller must sign a new request.
func NewRequest(
	ctx context.Context, base, tool string, secret []byte, at time.Time, m Message,
) (*http.Request, error) {
	body, err := m.Encode()
	if err != nil {
		return nil, err
	}
	url := strings.TrimSuffix(base, "/") + Path(m.OperationID)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make callback request: %w", err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(HeaderTool, tool)
	req.Header.Set(HeaderTimestamp, strconv.FormatInt(at.Unix(), 10))
	req.Header.Set(HeaderSignature, Sign(secret, tool, at, m.OperationID, body))
	return req, nil
}
