package callback

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// MaxBody bounds a callback's body in bytes.
const MaxBody = 256 << 10

// MaxRemoteID bounds a remote id in bytes.
const MaxRemoteID = 500

// Message reports the outcome of one operation.
type Message struct {
	OperationID protocol.OperationID `json:"operation_id"`
	// RunID must match the run in OperationID.
	RunID protocol.RunID `json:"run_id"`
	// Outcome is tools.Succeeded, tools.Rejected or tools.InProgress.
	Outcome tools.Kind `json:"outcome"`
	// RemoteID is the remote service's ID for the effect.
	RemoteID string `json:"remote_id,omitempty"`
	// Result is the operation's result. It may be any JSON value.
	Result json.RawMessage `json:"result,omitempty"`
	// RequestDigest is the optional hex SHA-256 of the canonical request, before
	// templates.
	RequestDigest string `json:"request_digest,omitempty"`
}

// Encode returns m as the body of a callback. The error wraps
// protocol.ErrInvalid.
func (m Message) Encode() ([]byte, error) {
	if err := m.validate(); err != nil {
		return nil, err
	}
	body, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("%w: result: %w", protocol.ErrInvalid, err)
	}
	if len(body) > MaxBody {
		return nil, fmt.Errorf("%w: body has %d bytes; at most %d are allowed", protocol.ErrInvalid, len(body), MaxBody)
	}
	return body, nil
}

// Parse decodes a callback body and rejects unknown and duplicate keys. Errors
// wrap [protocol.ErrInvalid] and name the key.
func Parse(body []byte) (Message, error) {
	var m Message
	seen := map[string]bool{}
	// The result may contain duplicate keys and invalid UTF-8. See protocol.ToStorable.
	d := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if t, err := d.ReadToken(); err != nil || t.Kind() != jsontext.KindBeginObject {
		return Message{}, fmt.Errorf("%w: body is not a JSON object", protocol.ErrInvalid)
	}
	for d.PeekKind() == jsontext.KindString {
		t, err := d.ReadToken()
		if err != nil {
			return Message{}, fmt.Errorf("%w: body is not JSON: %w", protocol.ErrInvalid, err)
		}
		key := t.String()
		if seen[key] {
			return Message{}, fmt.Errorf("%w: key %q appears twice", protocol.ErrInvalid, key)
		}
		seen[key] = true
		value, err := d.ReadValue()
		if err != nil {
			return Message{}, fmt.Errorf("%w: body is not JSON: %w", protocol.ErrInvalid, err)
		}
		if err := m.set(key, bytes.Clone(value)); err != nil {
			return Message{}, err
		}
	}
	if t, err := d.ReadToken(); err != nil || t.Kind() != jsontext.KindEndObject {
		return Message{}, fmt.Errorf("%w: body is not one JSON object", protocol.ErrInvalid)
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return Message{}, fmt.Errorf("%w: unexpected data after the JSON object", protocol.ErrInvalid)
	}
	return m, m.validate()
}

func (m *Message) set(key string, value jsontext.Value) error {
	if key == "result" {
		m.Result = json.RawMessage(value)
		return nil
	}
	var text string
	if value.Kind() != jsontext.KindString || !utf8.Valid(value) || json.Unmarshal(value, &text) != nil {
		return fmt.Errorf("%w: %s must be text", protocol.ErrInvalid, printable(key))
	}
	var err error
	switch key {
	case "operation_id":
		m.OperationID = protocol.OperationID(text)
	case "run_id":
		m.RunID, err = protocol.ParseRunID(text)
	case "outcome":
		m.Outcome = tools.Kind(text)
	case "remote_id":
		m.RemoteID = text
	case "request_digest":
		m.RequestDigest = text
	default:
		err = fmt.Errorf("%w: unknown key %q", protocol.ErrInvalid, printable(key))
	}
	return err
}

// Digests are compared as text, so only lower case is accepted.
var digest = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (m Message) validate() error {
	if _, err := protocol.ParseOperationID(m.OperationID); err != nil {
		return fmt.Errorf("operation_id: %w", err)
	}
	if m.RunID.IsZero() {
		return fmt.Errorf("%w: run_id is missing", protocol.ErrInvalid)
	}
	switch m.Outcome {
	case tools.Succeeded, tools.Rejected, tools.InProgress:
	case tools.NotSent, tools.NotExecuted, tools.KeyConflict, tools.Absent, tools.Unknown:
		// A remote service cannot know what the sender did, and unknown adds no information.
		fallthrough
	default:
		return fmt.Errorf("%w: outcome must be %s, %s or %s, not %q", protocol.ErrInvalid,
			tools.Succeeded, tools.Rejected, tools.InProgress, printable(string(m.Outcome)))
	}
	if len(m.RemoteID) > MaxRemoteID || printable(m.RemoteID) != m.RemoteID {
		return fmt.Errorf("%w: remote_id must be printable text of at most %d bytes", protocol.ErrInvalid, MaxRemoteID)
	}
	if m.RequestDigest != "" && !digest.MatchString(m.RequestDigest) {
		return fmt.Errorf("%w: request_digest must be 64 hex digits in lower case", protocol.ErrInvalid)
	}
	return nil
}

// printable replaces the characters that a log or text column cannot hold, and truncates s.
func printable(s string) string {
	out := make([]rune, 0, len(s))
	for _, r := range s {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			r = '?'
		}
		if len(out) > MaxRemoteID {
			break
		}
		out = append(out, r)
	}
	return string(out)
}
