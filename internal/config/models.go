package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// The values of [Model.API].
const (
	APIChat      = "chat"
	APIResponses = "responses"
	APIAnthropic = "anthropic"
)

// Model is one entry of the models list.
type Model struct {
	// Unique name, used by tasks.
	Name string `yaml:"name"`
	// `chat` (the default) for chat completions, `responses` for OpenAI's Responses API, or `anthropic`.
	API string `yaml:"api,omitempty"`
	// URL of the API, without `/chat/completions`, `/responses` or `/messages`. It may have a query.
	// Required for `chat`. The other APIs default to OpenAI and Anthropic.
	BaseURL string `yaml:"base_url,omitempty"`
	// The server's name for the model.
	Model string `yaml:"model"`
	// Optional file with the API key. Only workers read it, for each call.
	APIKeyFile string `yaml:"api_key_file,omitempty"`
	// Environment variable with the API key, instead of that file.
	APIKeyEnv string `yaml:"api_key_env,omitempty"`
	// Further request headers. Each has a `name`, and a `value` or, for a secret, a `value_file` or `value_env`.
	Headers []ModelHeader `yaml:"headers,omitempty"`
	// Stream the replies of `chat` (default false). The other APIs always stream.
	Stream *bool `yaml:"stream,omitempty"`
	// Optional name of the model to call when this one fails.
	Fallback string `yaml:"fallback,omitempty"`
	// Optional size of the context window. Set it for servers that truncate a long request
	// instead of rejecting it.
	ContextTokens int `yaml:"context_tokens,omitempty"`
	// Limit for one call (default 10m).
	Timeout time.Duration `yaml:"timeout,omitempty"`
	// Further members of each request, such as `temperature` or `max_completion_tokens`.
	Params Document `yaml:"params,omitempty"`
}

// ModelHeader is an element of [Model.Headers].
type ModelHeader struct {
	Name      string `yaml:"name"`
	Value     string `yaml:"value,omitempty"`
	ValueFile string `yaml:"value_file,omitempty"`
	ValueEnv  string `yaml:"value_env,omitempty"`
}

// Document is a YAML section that is passed on as a JSON object.
type Document string

func readDocument(n *yaml.Node) (Document, error) {
	if n.Kind != yaml.MappingNode {
		return "", errors.New("must be a section with keys" + notThis(n))
	}
	raw, err := document.JSON(n)
	if e, ok := errors.AsType[*document.Error](err); ok {
		err = errors.New(strings.TrimPrefix(e.Field+": "+e.Cause, ": "))
	}
	return Document(raw), err
}

// JSON returns the document, or nil if it is empty.
func (d Document) JSON() json.RawMessage {
	if d == "" {
		return nil
	}
	return json.RawMessage(d)
}

// MarshalYAML prints the document as a section, so that it can be read again.
func (d Document) MarshalYAML() (any, error) {
	var n yaml.Node
	if err := yaml.Unmarshal([]byte(d), &n); err != nil {
		return nil, err
	}
	return n.Content[0], nil
}

// Fields returns the members of the document.
func (d Document) Fields() (fields agent.Fields) {
	_ = json.Unmarshal(d.JSON(), &fields) // an empty document has none
	return fields
}

func readModels(n *yaml.Node, file string, p *problems) []Model {
	return readList(n, modelsKey, "name, base_url and model", file, p, func(m *Model, _ string, earlier []Model, require requirer) {
		require(!slices.ContainsFunc(earlier, func(other Model) bool { return other.Name == m.Name }), "name", fmt.Sprintf("%q is defined twice", m.Name))
		require(!m.closesCycle(earlier), "fallback", fmt.Sprintf("leads back to %q", m.Name))
		m.check(require)
		m.checkURL(require)
		m.checkHeaders(require)
	})
}

// closesCycle reports whether the chain of fallbacks returns to m. A cycle is found at its last entry.
func (m Model) closesCycle(earlier []Model) bool {
	next := m.Fallback
	for range earlier {
		if i := slices.IndexFunc(earlier, func(other Model) bool { return other.Name == next }); i >= 0 {
			next = earlier[i].Fallback
		}
	}
	return next != "" && next == m.Name
}

func (m Model) check(require requirer) {
	const minContextTokens = 1000
	api := cmp.Or(m.API, APIChat)
	reserved, known := map[string][]string{
		APIChat:      {"model", "messages", "tools", "stream", "n"},
		APIResponses: {"model", "input", "instructions", "tools", "stream", "store", "previous_response_id", "conversation", "background"},
		APIAnthropic: {"model", "messages", "system", "tools", "stream"},
	}[api]
	require(toolName.MatchString(m.Name), "name", "must be 1 to 100 letters, digits, dots, dashes and underscores")
	require(known, "api", "must be chat, responses or anthropic")
	require(m.Model != "", "model", "is missing: give the server's name for the model")
	require(api == APIChat || m.Stream == nil || *m.Stream, "stream", "can be false only with api: chat")
	require(m.ContextTokens == 0 || m.ContextTokens >= minContextTokens, "context_tokens", fmt.Sprint("must be at least ", minContextTokens))
	require(m.APIKeyFile == "" || m.APIKeyEnv == "", "api_key_env", "cannot be used together with api_key_file")
	require(optionalVariable.MatchString(m.APIKeyEnv), "api_key_env", "must be the name of a variable")
	require(m.Timeout >= 0, "timeout", "must not be negative")
	params := m.Params.Fields()
	for _, name := range reserved {
		require(params[name] == nil, "params."+name, "is set by the agent")
	}
}

// checkURL does not quote the URL, because it may hold a key.
func (m Model) checkURL(require requirer) {
	api := cmp.Or(m.API, APIChat)
	if m.BaseURL == "" && api != APIChat {
		return
	}
	u, err := url.Parse(m.BaseURL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		require(false, "base_url", "must begin with http:// or https:// and a host")
		return
	}
	query, err := url.ParseQuery(u.RawQuery)
	require(err == nil && !strings.Contains(u.RawQuery, " ") && (u.RawQuery == "" || u.Fragment == ""), "base_url", "has a query that is not URL-encoded")
	require(u.User == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(query)), namesCredential), "base_url",
		"must have no password and no key; put a key in api_key_file, or in a header's value_file")
	path := map[string]string{APIChat: "/chat/completions", APIResponses: "/responses", APIAnthropic: "/messages"}[api]
	require(path == "" || !strings.HasSuffix(strings.TrimSuffix(u.Path, "/"), path), "base_url", "must end before "+path)
}

var (
	headerName       = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)
	optionalVariable = regexp.MustCompile(`^\w*$`)
	// shortCredential matches names such as key, Ocp-Apim-Subscription-Key and Helicone-Auth.
	shortCredential = regexp.MustCompile(`(?i)(^|[-_])(key|auth|sig|signature)$|^code$`)
)

func namesCredential(name string) bool {
	return secretName.MatchString(name) || shortCredential.MatchString(name)
}

func (m Model) checkHeaders(require requirer) {
	for i, h := range m.Headers {
		key := fmt.Sprintf("headers[%d]", i)
		is := func(name string) bool { return strings.EqualFold(name, h.Name) }
		require(headerName.MatchString(h.Name), key+".name", "must be letters, digits, dots, dashes and underscores")
		require(!slices.ContainsFunc(m.Headers[:i], func(other ModelHeader) bool { return is(other.Name) }), key+".name", "is defined twice")
		require(!slices.ContainsFunc([]string{"Host", "Content-Type", "Content-Length", "Transfer-Encoding", "Accept-Encoding"}, is), key+".name", "is set by the agent")
		sources := slices.DeleteFunc([]string{h.Value, h.ValueFile, h.ValueEnv}, func(source string) bool { return source == "" })
		require(len(sources) == 1, key, "needs either value or value_file or value_env")
		require(optionalVariable.MatchString(h.ValueEnv), key+".value_env", "must be the name of a variable")
		require(h.Value == "" || !namesCredential(h.Name), key+".value", "looks like a secret; put it in a file and set value_file")
		require(!strings.ContainsFunc(h.Value, unicode.IsControl), key+".value", "must be one line of text")
	}
}

// CheckFallbacks reports fallbacks that name neither a configured model nor one of linked.
func (c *Config) CheckFallbacks(linked map[string]agent.Model) error {
	var errs []error
	for i, m := range c.Models {
		if m.Fallback != "" && linked[m.Fallback] == nil && !slices.ContainsFunc(c.Models, func(other Model) bool { return other.Name == m.Fallback }) {
			errs = append(errs, fmt.Errorf("models[%d].fallback: there is no model named %q", i, m.Fallback))
		}
	}
	return errors.Join(errs...)
}

// EffectiveModels returns the models section as YAML. It masks the values of all headers, and of all query parameters
// except api-version, because validation does not catch a secret under an unusual name.
func (c *Config) EffectiveModels() (string, error) {
	list := slices.Clone(c.Models)
	for i := range list {
		m := &list[i]
		m.Headers = slices.Clone(m.Headers)
		for j, h := range m.Headers {
			if h.Value != "" {
				m.Headers[j].Value = masked
			}
		}
		if address, query, _ := strings.Cut(m.BaseURL, "?"); query != "" {
			pairs := strings.Split(query, "&")
			for j, pair := range pairs {
				if name, _, ok := strings.Cut(pair, "="); !ok {
					pairs[j] = masked
				} else if name != "api-version" {
					pairs[j] = name + "=" + masked
				}
			}
			m.BaseURL = address + "?" + strings.Join(pairs, "&")
		}
	}
	return printList(modelsKey, list)
}
