// Package anthropic is an [agent.Model] for Anthropic's Messages API. It streams, and uses the prompt cache.
//
// It sends one request per call, follows no redirect, and reads only the environment variables that [Config] names, so
// a key goes only to the server that it is configured for. It does not sign requests for Bedrock or Vertex AI.
package anthropic

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// Config describes a model on a server.
type Config struct {
	// BaseURL is the URL without "/messages", with or without "/v1". It may have a query. The default is Anthropic's.
	BaseURL string
	// Model is the server's name for the model.
	Model string
	// APIKeyFile optionally holds the key for the header x-api-key. It is read for each call.
	APIKeyFile string
	// ContextTokens is [agent.ModelInfo.ContextTokens].
	ContextTokens int
	// Timeout limits one call. The default is 10 minutes.
	Timeout time.Duration
	// Params are further members of each request, such as "thinking". The default of "max_tokens" is 32000.
	Params agent.Fields
	// Headers maps the names of further headers to their values. HeaderFiles maps them to files that hold secret
	// values. The files are read for each call.
	Headers, HeaderFiles map[string]string
	// APIKeyEnv and HeaderEnv are like APIKeyFile and HeaderFiles, but name environment variables.
	APIKeyEnv string
	HeaderEnv map[string]string
}

// Model calls one model.
type Model struct {
	cfg      Config
	endpoint *wire.Endpoint
}

// New returns a model. It reads the key file, but does not connect.
func New(cfg Config) (*Model, error) {
	endpoint, err := wire.New(wire.Config{
		BaseURL: cmp.Or(cfg.BaseURL, "https://api.anthropic.com"), APIKeyFile: cfg.APIKeyFile,
		Headers: cfg.Headers, HeaderFiles: cfg.HeaderFiles, Timeout: cfg.Timeout,
		APIKeyEnv: cfg.APIKeyEnv, HeaderEnv: cfg.HeaderEnv,
		KeyHeader: "X-Api-Key", APIHeaders: map[string]string{"Anthropic-Version": "2023-06-01"},
	})
	if err != nil {
		return nil, err
	}
	return &Model{cfg: cfg, endpoint: endpoint}, nil
}

// Info describes the model for traces and compaction.
func (m *Model) Info() agent.ModelInfo {
	return agent.ModelInfo{Provider: "anthropic", Name: m.cfg.Model, API: "anthropic", ContextTokens: m.cfg.ContextTokens}
}

// Complete implements [agent.Model].
func (m *Model) Complete(ctx context.Context, req agent.Request) (agent.Response, error) {
	base := strings.TrimSuffix(strings.TrimRight(m.endpoint.URL, "/"), "/v1")
	return m.endpoint.Complete(ctx, wire.API{URL: base + "/v1/messages", Model: m.cfg.Model, Encode: m.encode, NewReader: newReader}, req)
}
