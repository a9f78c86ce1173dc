// Package openai is an [agent.Model] for servers that implement OpenAI's chat completions API.
//
// It sends one request per call, follows no redirect, and ignores the OPENAI_ environment variables,
// so a key goes only to the server that it is configured for. It does not stream.
package openai

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// DefaultTimeout is the default of [Config.Timeout].
const DefaultTimeout = 10 * time.Minute

const maxResponseBytes = 16 << 20

// Config describes a model on a server.
type Config struct {
	// BaseURL is the URL without "/chat/completions".
	BaseURL string
	// Model is the server's name for the model.
	Model string
	// APIKeyFile optionally holds a bearer token. It is read for each call.
	APIKeyFile string
	// ContextTokens is [agent.ModelInfo.ContextTokens].
	ContextTokens int
	// Timeout limits one call.
	Timeout time.Duration
	// Params are further members of each request, such as "temperature".
	Params agent.Fields
}

// Model calls one model.
type Model struct {
	cfg     Config
	service sdk.ChatCompletionService
}

// New returns a model. It reads the key file, but does not connect.
func New(cfg Config) (*Model, error) {
	client := &http.Client{
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			TLSHandshakeTimeout:    10 * time.Second,
			IdleConnTimeout:        time.Second, // a request on a connection that the server has closed counts as lost
			MaxIdleConnsPerHost:    100,
			MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	m := &Model{cfg: cfg, service: sdk.NewChatCompletionService(
		option.WithBaseURL(cfg.BaseURL), option.WithHTTPClient(client), option.WithMaxRetries(0), option.WithMiddleware(limitBody),
	)}
	if _, err := m.key(); err != nil {
		return nil, err
	}
	return m, nil
}

func limitBody(req *http.Request, next option.MiddlewareNext) (*http.Response, error) {
	resp, err := next(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	}
	return resp, err
}

// Info describes the model for traces and compaction.
func (m *Model) Info() agent.ModelInfo {
	return agent.ModelInfo{Provider: "openai", Name: m.cfg.Model, ContextTokens: m.cfg.ContextTokens}
}

// Complete implements [agent.Model].
func (m *Model) Complete(ctx context.Context, req agent.Request) (agent.Response, error) {
	key, err := m.key()
	if err != nil {
		return agent.Response{}, &agent.ModelError{Kind: agent.Unavailable, Message: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(m.cfg.Timeout, DefaultTimeout))
	defer cancel()
	var (
		connected atomic.Bool
		resp      *http.Response
		body      []byte
	)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	// The body is decoded here, because the client's types lose what compatible servers send differently.
	options := []option.RequestOption{option.WithResponseInto(&resp), option.WithResponseBodyInto(&body)}
	if key != "" {
		options = append(options, option.WithAPIKey(key))
	}
	_, err = m.service.New(ctx, m.encode(req), options...)
	switch {
	case resp != nil && resp.StatusCode != http.StatusOK:
		return agent.Response{}, m.statusError(resp, key)
	case err != nil && !connected.Load():
		return agent.Response{}, &agent.ModelError{Kind: agent.Unavailable, Message: fmt.Sprintf("connect to %s: %s", m.cfg.BaseURL, err)}
	case err != nil:
		return agent.Response{}, fmt.Errorf("no reply from %s: %w", m.cfg.BaseURL, err)
	case !json.Valid(body):
		return agent.Response{}, &agent.ModelError{Kind: agent.Rejected, Message: m.cfg.BaseURL + " did not respond with JSON; check base_url"}
	}
	return decode(body, key)
}

func (m *Model) key() (string, error) {
	if m.cfg.APIKeyFile == "" {
		return "", nil
	}
	content, err := os.ReadFile(m.cfg.APIKeyFile)
	if err != nil {
		return "", fmt.Errorf("api_key_file: %w", err)
	}
	key := strings.TrimSpace(strings.TrimPrefix(string(content), "\ufeff"))
	if key == "" || strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return "", errors.New("api_key_file: " + m.cfg.APIKeyFile + " must hold only the key, as ASCII text")
	}
	return key, nil
}
