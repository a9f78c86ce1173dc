package callbacks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/callback"
)

// Store records callbacks. It is implemented by a *store.Store that connects as leasehold_callback.
type Store interface {
	// ReceiveCallback stores a verified message. After an error, it may not have been stored.
	ReceiveCallback(ctx context.Context, c store.Callback) (store.CallbackAnswer, error)
}

// Tool configures the verification of one tool's callbacks.
type Tool struct {
	// Secrets returns the current signing secrets. It is called for each message.
	Secrets func() ([][]byte, error)
	Window  time.Duration
	// Guard applies the tool's data policy before a message is stored. It may be nil.
	Guard tools.Guard
}

type handler struct {
	Options

	now      func() time.Time
	inFlight chan struct{} // semaphore for requests in flight
}

// request accumulates what the checks learn about a callback.
type request struct {
	tool      string // "" unless the request names a configured tool
	operation protocol.OperationID
	message   callback.Message
	stored    store.CallbackAnswer
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := h.now()
	var s request
	a := h.receive(w, r, &s)
	h.log(r.Context(), s, a)
	a.write(w, s)
	h.Received(s.tool, a.code, h.now().Sub(began))
}

// receive runs all checks, the cheap ones first. Responses that reveal ledger data come only after
// the signature check.
func (h *handler) receive(w http.ResponseWriter, r *http.Request, s *request) response {
	path, ok := strings.CutPrefix(r.URL.Path, callback.PathPrefix)
	if !ok {
		return responseFor(codeNotFound).because("callbacks are at " + callback.PathPrefix + "{operation_id}")
	}
	if r.Method != http.MethodPost {
		return responseFor(codeMethod).because("a callback is a POST")
	}
	select {
	case h.inFlight <- struct{}{}:
		defer func() { <-h.inFlight }()
	default:
		return responseFor(codeUnavailable).because("too many callbacks at once")
	}
	s.operation = protocol.OperationID(path)
	if _, err := protocol.ParseOperationID(s.operation); err != nil {
		s.operation = ""
		return responseFor(codeInvalid).because("path: " + err.Error())
	}
	name := r.Header.Get(callback.HeaderTool)
	tool, known := h.Tools[name]
	if !known {
		// Respond as for a wrong secret, so that callers cannot discover tool names.
		return responseFor(codeSignature).because(callback.ErrSignature.Error())
	}
	s.tool = name
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, callback.MaxBody))
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return responseFor(codeTooLarge).because(fmt.Sprintf("body has more than %d bytes", callback.MaxBody))
	}
	if err != nil {
		return responseFor(codeInvalid).because("body did not arrive")
	}
	if a, ok := h.verify(r, tool, *s, body); !ok {
		return a
	}
	return h.record(r.Context(), tool, body, s)
}

func (h *handler) verify(r *http.Request, tool Tool, s request, body []byte) (response, bool) {
	secrets, err := tool.Secrets()
	if err != nil {
		// This is not the sender's fault. A retry succeeds once the secret is readable.
		h.Logger.ErrorContext(r.Context(), "secrets of callbacks cannot be read", "tool", s.tool, "error", err)
		return responseFor(codeUnavailable).because("signatures cannot be verified at present"), false
	}
	v := callback.Verifier{Tool: s.tool, Secrets: secrets, Window: tool.Window}
	err = v.Verify(r.Header, s.operation, body, h.now())
	switch {
	case errors.Is(err, callback.ErrStale):
		return responseFor(codeStale).because(err.Error()), false
	case err != nil:
		return responseFor(codeSignature).because(err.Error()), false
	}
	return response{}, true
}

// record parses a verified body and stores it.
func (h *handler) record(ctx context.Context, tool Tool, body []byte, s *request) response {
	m, err := callback.Parse(body)
	if err != nil {
		return responseFor(codeInvalid).because(err.Error())
	}
	s.message = m
	if m.OperationID != s.operation {
		return responseFor(codeInvalid).because("operation_id is not the one in the path")
	}
	if tool.Guard != nil {
		kept := tool.Guard.Keep(m.OperationID, tools.Outcome{Kind: m.Outcome, RemoteID: m.RemoteID, Result: m.Result})
		m.RemoteID, m.Result = kept.RemoteID, kept.Result
		// A fingerprint of the plain body would let a reader guess the protected values.
		if body, err = fingerprinted(m); err != nil {
			return responseFor(codeInvalid).because(err.Error())
		}
	}
	var result json.RawMessage
	if m.Result != nil {
		if result, _, err = protocol.ToStorable(m.Result); err != nil {
			return responseFor(codeInvalid).because("result: " + err.Error())
		}
	}
	s.stored, err = h.Store.ReceiveCallback(ctx, store.Callback{
		OperationID: m.OperationID, RunID: m.RunID, Tool: s.tool, Digest: m.RequestDigest,
		Status: statusOf(m.Outcome), RemoteID: m.RemoteID, Result: result, Evidence: evidence(s.tool, m),
		Message: callback.Fingerprint(s.tool, m.OperationID, body),
	})
	if err != nil {
		h.Logger.WarnContext(ctx, "failed to store callback",
			"operation_id", m.OperationID, "run_id", m.RunID, "tool", s.tool, "error", err)
		return responseFor(codeUnavailable).because("the message could not be kept; send it again")
	}
	return responseFor(string(s.stored.Outcome))
}

// fingerprinted returns the bytes from which a message's fingerprint is computed. The tool's data policy must already
// have been applied to m. Encrypted values are replaced with their MACs, because the ciphertext differs when the
// message is repeated.
func fingerprinted(m callback.Message) ([]byte, error) {
	result, err := protocol.ReplaceSealed(m.Result, func(s protocol.Sealed) (json.RawMessage, error) {
		return json.Marshal(s.MAC)
	})
	if err != nil {
		return nil, fmt.Errorf("result: %w", err)
	}
	m.Result = result
	return json.Marshal(m)
}

func statusOf(k tools.Kind) protocol.OperationStatus {
	switch k {
	case tools.Succeeded:
		return protocol.OperationSucceeded
	case tools.Rejected:
		return protocol.OperationFailedFinal
	case tools.InProgress, tools.NotSent, tools.NotExecuted, tools.KeyConflict, tools.Absent, tools.Unknown:
	}
	return protocol.OperationUnknown
}

// evidence returns the message's fields other than the result, for the journal.
func evidence(tool string, m callback.Message) json.RawMessage {
	b, err := json.Marshal(map[string]any{"callback": struct {
		Tool    string         `json:"tool"`
		RunID   protocol.RunID `json:"run_id"`
		Outcome tools.Kind     `json:"outcome"`
		Digest  string         `json:"request_digest,omitempty"`
	}{tool, m.RunID, m.Outcome, m.RequestDigest}})
	if err != nil {
		return nil // unreachable: all fields are strings
	}
	return b
}

func (h *handler) log(ctx context.Context, s request, a response) {
	log := h.Logger.With("tool", s.tool, "outcome", a.code)
	if s.operation != "" {
		log = log.With("operation_id", s.operation)
	}
	if !s.message.RunID.IsZero() {
		log = log.With("run_id", s.message.RunID)
	}
	if s.stored.Status != "" {
		log = log.With("revision", s.stored.Revision, "status", s.stored.Status)
	}
	level, text := slog.LevelInfo, "callback was received"
	if a.status >= http.StatusBadRequest {
		level, text = slog.LevelWarn, "callback was refused"
		log = log.With("reason", a.detail)
	}
	if a.code == string(store.CallbackContradiction) {
		text = "callback contradicts the ledger"
	}
	log.Log(ctx, level, text) //nolint:sloglint // one of three constant sentences, above
}
