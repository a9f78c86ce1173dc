// Package openai is an [agent.Model] for servers that implement OpenAI's chat completions API or its
// Responses API.
//
// It sends one request per call, follows no redirect, and ignores the OPENAI_ environment variables,
// so a key goes only to the server that it is configured for. Each request has the whole conversation,
// and refers to nothing that the server has stored.
package openai

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// DefaultTimeout is the default of [Config.Timeout].
const DefaultTimeout = wire.DefaultTimeout

// Config describes a model on a server.
type Config struct {
	// BaseURL is the URL without "/chat/completions" or "/responses". It may have a query. With
	// Responses, the default is OpenAI's.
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

	// Responses selects the Responses API, which always streams.
	Responses bool
	// Stream makes chat completions stream.
	Stream bool
	// Headers maps the names of further headers to their values. HeaderFiles maps header names to files that hold
	// secret values. The files are read for each request.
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
	if cfg.Responses {
		cfg.BaseURL = cmp.Or(cfg.BaseURL, "https://api.openai.com/v1")
	}
	endpoint, err := wire.New(wire.Config{
		BaseURL: cfg.BaseURL, APIKeyFile: cfg.APIKeyFile, Headers: cfg.Headers, HeaderFiles: cfg.HeaderFiles, Timeout: cfg.Timeout,
		APIKeyEnv: cfg.APIKeyEnv, HeaderEnv: cfg.HeaderEnv,
		KeyHeader: "Authorization", KeyScheme: "Bearer ",
	})
	if err != nil {
		return nil, err
	}
	return &Model{cfg: cfg, endpoint: endpoint}, nil
}

// Info describes the model for traces and compaction.
func (m *Model) Info() agent.ModelInfo {
	info := agent.ModelInfo{Provider: "openai", Name: m.cfg.Model, API: "chat", ContextTokens: m.cfg.ContextTokens}
	if m.cfg.Responses {
		info.API = "responses"
	}
	return info
}

// Complete implements [agent.Model].
func (m *Model) Complete(ctx context.Context, req agent.Request) (agent.Response, error) {
	base := strings.TrimSuffix(m.endpoint.URL, "/")
	api := wire.API{URL: base + "/chat/completions", Encode: m.encodeChat, NewReader: newChatReader}
	if m.cfg.Responses {
		api = wire.API{URL: base + "/responses", Encode: m.encodeResponses, NewReader: newResponsesReader}
	}
	api.Model = m.cfg.Model
	resp, err := m.endpoint.Complete(ctx, api, req)
	if m.cfg.Responses && m.endsAtLimit(ctx, resp) {
		resp.FinishReason = "length"
	}
	return resp, err
}

// endsAtLimit reports whether a response that claims to be complete has exactly max_output_tokens. That is the only sign that
// llama.cpp has truncated a response. A higher count is no such sign: it shows that the server did not apply the limit.
func (m *Model) endsAtLimit(ctx context.Context, resp agent.Response) bool {
	params := m.cfg.Params
	if x, ok := ctx.Value(relay.ExchangeKey{}).(*relay.Exchange); ok {
		params = wire.Object(x.Body)
	}
	limit, _ := strconv.Atoi(wire.Text(params["max_output_tokens"]))
	return limit > 0 && resp.Usage.OutputTokens == limit && (resp.FinishReason == "stop" || resp.FinishReason == "tool_calls")
}

func imageURL(image agent.Image) string {
	return cmp.Or(image.URL, "data:"+image.MediaType+";base64,"+image.Data)
}
