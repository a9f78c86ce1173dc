// Package wire is what the model clients share: the connection, credentials, the classification of
// errors, and the journal form of a reply's reasoning.
//
// An [Endpoint] sends one request per call and follows no redirect, so a credential goes only to the
// server that it is configured for. It does not retry.
package wire

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// DefaultTimeout limits a call unless [Config.Timeout] is set.
const DefaultTimeout = 10 * time.Minute

// Config has the settings that all clients have.
type Config struct {
	BaseURL, APIKeyFile, APIKeyEnv  string
	Headers, HeaderFiles, HeaderEnv map[string]string
	Timeout                         time.Duration

	// KeyHeader is the header that carries the key, after KeyScheme.
	KeyHeader, KeyScheme string
	// APIHeaders are the headers that the API requires. Headers override them.
	APIHeaders map[string]string
}

// Endpoint is a model server.
type Endpoint struct {
	// URL is the base URL without its query, which errors must not show.
	URL string

	cfg    Config
	query  string
	client *http.Client
}

// New returns an endpoint. It reads the credentials, but does not connect.
func New(cfg Config) (*Endpoint, error) {
	e := &Endpoint{cfg: cfg, client: &http.Client{
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			TLSHandshakeTimeout:    10 * time.Second,
			IdleConnTimeout:        time.Second, // short, because a request on a connection that the server closed counts as a lost reply
			MaxIdleConnsPerHost:    100,
			MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	e.URL, e.query, _ = strings.Cut(cfg.BaseURL, "?")
	if _, err := e.newCall(); err != nil {
		return nil, err
	}
	return e, nil
}

// call is one request and its response.
type call struct {
	endpoint *Endpoint
	header   http.Header
	// secrets are removed from the server's messages.
	secrets []string
	// hasFields is set if the request sends back the Extra of a reply.
	hasFields bool
	resp      *http.Response
	// exchange is set if the request comes from an agent framework in a Python app; see package relay.
	exchange *relay.Exchange
}

func (e *Endpoint) newCall() (*call, error) {
	c := &call{endpoint: e, header: http.Header{
		"Accept": {"application/json"}, "Content-Type": {"application/json"}, "User-Agent": {"leasehold"},
	}}
	for name, value := range e.cfg.APIHeaders {
		c.header.Set(name, value)
	}
	for _, s := range []struct {
		field, name string
		read        secretReader
	}{{"api_key_file", e.cfg.APIKeyFile, os.ReadFile}, {"api_key_env", e.cfg.APIKeyEnv, readVariable}} {
		if s.name == "" {
			continue
		}
		key, err := readSecret(s.read, s.name, "the key", '!')
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.field, err)
		}
		c.header.Set(e.cfg.KeyHeader, e.cfg.KeyScheme+key)
		c.secrets = append(c.secrets, key)
	}
	for name, value := range e.cfg.Headers {
		c.header.Set(name, value)
	}
	return c, cmp.Or(c.setSecretHeaders("value_file", e.cfg.HeaderFiles, os.ReadFile), c.setSecretHeaders("value_env", e.cfg.HeaderEnv, readVariable))
}

func (c *call) setSecretHeaders(field string, sources map[string]string, read secretReader) error {
	for name, source := range sources {
		value, err := readSecret(read, source, "the header's value", ' ')
		if err != nil {
			return fmt.Errorf("headers: %s of %s: %w", field, name, err)
		}
		c.header.Set(name, value)
		// For a value such as "Bearer abc", also redact "abc", which a server's error may quote alone.
		c.secrets = append(c.secrets, value, value[strings.LastIndexByte(value, ' ')+1:])
	}
	return nil
}

// secretReader returns the content of a file or of a variable.
type secretReader func(name string) ([]byte, error)

func readVariable(name string) ([]byte, error) {
	value := os.Getenv(name)
	if value == "" {
		return nil, errors.New("the variable is not set") // the name may be the key itself, by mistake
	}
	return []byte(value), nil
}

// readSecret reads a secret that has printable ASCII characters from lowest up.
func readSecret(read secretReader, name, what string, lowest rune) (string, error) {
	content, err := read(name)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(strings.TrimPrefix(string(content), "\ufeff"))
	if secret == "" || strings.ContainsFunc(secret, func(c rune) bool { return c < lowest || c > '~' }) {
		return "", fmt.Errorf("%s must hold only %s, as ASCII text", name, what)
	}
	return secret, nil
}

// API is the part of a call that differs between providers.
type API struct {
	// URL has no query.
	URL string
	// Model is the server's name for the model.
	Model string
	// Encode returns the body of a request.
	Encode func(agent.Request) ([]byte, error)
	// NewReader gets the function to call with each piece of streamed text.
	NewReader func(onText func(string)) Reader
}

// send posts the request with the configured query and headers, and sets c.resp.
func (c *call) send(ctx context.Context, api API, req agent.Request) error {
	body, err := api.Encode(req)
	if err != nil {
		return err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, api.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	post.URL.RawQuery, post.Header = c.endpoint.query, c.header
	resp, err := c.endpoint.client.Do(post) //nolint:bodyclose // Complete closes it
	if err != nil {
		return errors.Unwrap(err) // a *url.Error quotes the query
	}
	c.resp = resp
	return nil
}

// Complete makes one call.
func (e *Endpoint) Complete(ctx context.Context, api API, req agent.Request) (agent.Response, error) {
	c, err := e.newCall()
	if err != nil {
		return agent.Response{}, &agent.ModelError{Kind: agent.Unavailable, Message: err.Error()}
	}
	if x, ok := ctx.Value(relay.ExchangeKey{}).(*relay.Exchange); ok {
		api = api.relayed(x)
		c.exchange = x
		if x.Beta != "" {
			c.header.Add("Anthropic-Beta", x.Beta)
		}
	}
	c.hasFields = slices.ContainsFunc(req.Messages, hasFields)
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(e.cfg.Timeout, DefaultTimeout))
	defer cancel()
	var dialed, connected atomic.Bool
	err = c.send(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { dialed.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), api, req)
	switch {
	case c.resp == nil && connected.Load():
		return agent.Response{}, fmt.Errorf("no reply from %s: %w", e.URL, err)
	case c.resp == nil && (dialed.Load() || ctx.Err() != nil):
		return agent.Response{}, &agent.ModelError{Kind: agent.Unavailable, Message: fmt.Sprintf("connect to %s: %s", e.URL, err)}
	case c.resp == nil: // waiting does not cure a request that cannot be encoded
		return agent.Response{}, &agent.ModelError{Kind: agent.Rejected, Message: fmt.Sprintf("build the request to %s: %s", e.URL, err)}
	}
	defer c.resp.Body.Close()
	text := &thinkFilter{onText: req.OnText}
	resp, err := c.read(api.NewReader(text.write))
	if err != nil {
		return agent.Response{}, err
	}
	text.flush()
	thought, answer := splitThink(resp.Message.Content)
	resp.Message.Role, resp.Message.Content, resp.Reasoning = agent.RoleAssistant, answer, Paragraphs(resp.Reasoning, thought)
	return resp, nil
}

func hasFields(m agent.Message) bool {
	return len(m.Extra) > 0 || slices.ContainsFunc(m.Calls, func(c agent.ToolCall) bool { return len(c.Extra) > 0 })
}
