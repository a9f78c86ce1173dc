// Package reply names the value that a workflow publishes to answer a request, which is a signal that asks for a reply.
// The Python and TypeScript clients derive the same name, so that any client can repeat another's request.
package reply

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// prefix starts the name of every reply. The sender of a signal chooses the reply's name. Without a required prefix,
// the sender could make the reply overwrite another published value, such as the workflow's status.
const prefix = "reply."

// Request is the data of a signal that asks for a reply.
type Request struct {
	Data    json.RawMessage `json:"data"`
	ReplyTo string          `json:"reply_to"`
}

// NewRequest wraps the data of the signal with this name and key.
func NewRequest(signal, key string, data json.RawMessage) Request {
	sum := sha256.Sum256([]byte(signal + "/" + key)) // a signal's name has no slash
	if len(data) == 0 {
		data = nil
	}
	return Request{Data: data, ReplyTo: prefix + hex.EncodeToString(sum[:16])}
}

// Validate returns an error unless a signal's data names a value that can be published as its reply.
func Validate(data json.RawMessage) error {
	var r Request
	if json.Unmarshal(data, &r) != nil || !strings.HasPrefix(r.ReplyTo, prefix) || protocol.ValidateSignalName(r.ReplyTo) != nil {
		return errors.New(`reply_to: must be a valid name that begins with "reply."; send the signal as a request`)
	}
	return nil
}
