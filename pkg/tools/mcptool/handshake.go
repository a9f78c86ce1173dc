package mcptool

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

const (
	// sessionVersion is the last protocol version that has the initialize handshake.
	sessionVersion = "2025-11-25"
	// statelessVersion replaces the handshake with server/discover.
	statelessVersion = "2026-07-28"
)

// transport is an mcp.Transport that can explain a failed handshake.
type transport interface {
	mcp.Transport
	// responded reports whether the server replied, so that another protocol version
	// may help.
	responded() bool
	// diagnosis returns redacted details that the SDK's error lacks, or "".
	diagnosis() string
}

func (s *shared) transport() transport {
	if s.client != nil {
		return &remote{server: s.server, known: s.known, client: s.client}
	}
	return &command{server: s.server, known: s.known, stderr: &stderr{known: s.known, log: s.log}}
}

// negotiate opens a session with the initialize handshake, and falls back to server/discover if the server refuses that. This
// order is the safe one: a stateless server must refuse initialize with an error, whereas an older stdio server may ignore
// server/discover or exit on it.
func (s *shared) negotiate(ctx context.Context) (*mcp.ClientSession, error) {
	first := s.transport()
	made, err := handshake(ctx, first, sessionVersion)
	if err == nil || !first.responded() || ctx.Err() != nil {
		return made, err
	}
	made, statelessErr := handshake(ctx, s.transport(), statelessVersion)
	switch {
	case statelessErr == nil:
	case statelessErr.Error() == err.Error():
		return nil, fmt.Errorf("protocols %s and %s: %w", sessionVersion, statelessVersion, err)
	default:
		return nil, fmt.Errorf("protocol %s: %w; protocol %s: %w", sessionVersion, err, statelessVersion, statelessErr)
	}
	if s.client != nil {
		// List the tools, because the SDK learns from the list which arguments it must repeat in HTTP headers. Ignore an
		// error: only calls that need such a header then fail, and their errors name the cause.
		_, _ = list(ctx, made)
	}
	return made, nil
}

func handshake(ctx context.Context, t transport, version string) (*mcp.ClientSession, error) {
	client := mcp.NewClient(&mcp.Implementation{Name: "leasehold", Version: "1"}, &mcp.ClientOptions{
		Capabilities:   &mcp.ClientCapabilities{},                  // no roots, sampling or elicitation
		MultiRoundTrip: &mcp.MultiRoundTripOptions{Disabled: true}, // each round would be another send
	})
	client.AddSendingMiddleware(exactSchemas, withoutResend)
	made, err := client.Connect(ctx, t, &mcp.ClientSessionOptions{ProtocolVersion: version})
	if err == nil {
		return made, nil
	}
	var versions mcp.UnsupportedProtocolVersionData
	if e := protocolError(err); e != nil && json.Unmarshal(e.Data, &versions) == nil && len(versions.Supported) > 0 {
		return nil, fmt.Errorf("%w; the server supports %s", err, strings.Join(versions.Supported, ", "))
	}
	if details := t.diagnosis(); details != "" {
		return nil, fmt.Errorf("%w; %s", err, details)
	}
	return nil, err
}
