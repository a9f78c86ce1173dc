package mcptool

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// check reports every error in cfg by its key. It reads no secrets and opens nothing.
func check(cfg *Config) (tools.Capabilities, error) {
	var errs []error
	refuse := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	pointer := func(key, p string) {
		if err := protocol.ValidatePointer(p); err != nil {
			refuse("%s: %w", key, err)
		}
	}

	cfg.Server.check(refuse)
	cfg.checkErrors(refuse)
	pointer("remote_id", cfg.RemoteID)
	pointer("result", cfg.Result)
	if cfg.OperationID != "" && cfg.OperationID == cfg.RunID {
		refuse("run_id_argument: is the same as operation_id_argument")
	}
	if q := cfg.Query; q != nil {
		pointer("query.found", q.Found)
		pointer("query.more", q.More)
		switch {
		case q.Tool == "":
			refuse("query.tool: is missing")
		case q.Tool == cfg.Tool && !cfg.Capabilities.ReadOnly:
			// The query would repeat the effect.
			refuse("query.tool: is the tool itself, which is not read_only")
		}
		for _, name := range slices.Sorted(maps.Keys(q.Arguments)) {
			if err := checkPlaceholders(q.Arguments[name]); err != nil {
				refuse("query.arguments.%s: %w", name, err)
			}
		}
	}
	if cfg.List != nil {
		cfg.checkList(refuse)
	}
	declared := tools.CapabilityConfig(cfg.Capabilities)
	declared.MaxRequest = verdict.MaxRequest(declared.MaxRequest, cfg.Timeout)
	caps := declared.Capabilities(cfg.Query != nil)
	if !cfg.inPattern && (cfg.TrustAnnotations || cfg.Exclude != nil) {
		refuse("trust_annotations and exclude need a name such as fs.*, which stands for all tools of a server")
	}
	for i, name := range cfg.Exclude {
		if protocol.ToolPattern("x."+name) == "" {
			refuse("exclude[%d]: %q is not the exact name of a tool", i, name)
		}
	}
	caps.TrustAnnotations = cfg.TrustAnnotations && !caps.ReadOnly
	if err := caps.Validate(); err != nil {
		refuse("capabilities: %w", err)
	}
	if caps.Class == tools.ClassDeterministicID && cfg.OperationID == "" {
		refuse("operation_id_argument: a tool of class %q must send the operation's ID", caps.Class)
	}
	if cfg.Timeout <= 0 {
		refuse("timeout: must be above zero, not %s", cfg.Timeout)
	}
	if cfg.Timeout > declared.MaxRequest {
		refuse("capabilities.max_request: must be at least timeout (%s): the server can execute a request for at least that long", cfg.Timeout)
	}
	return caps, errors.Join(errs...)
}

func (s Server) check(refuse func(string, ...any)) {
	switch {
	case s.Command == "" && s.URL == "":
		refuse("server: needs command or url")
	case s.Command != "" && s.URL != "":
		refuse("server: has both command and url")
	case s.URL != "":
		u, err := url.Parse(s.URL)
		switch {
		case err != nil:
			refuse("server.url: cannot be read")
		case u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
			refuse("server.url: must begin with http:// or https:// and a host")
		case u.User != nil:
			refuse("server.url: must not hold a password: use a header with value_env or value_file")
		}
		if len(s.Args) > 0 || len(s.Env) > 0 || s.Dir != "" {
			refuse("server: args, env and dir belong to command")
		}
		if s.ProcessPerTenant != nil {
			refuse("server.process_per_tenant: belongs to command; with url, each tenant has its own session")
		}
		for _, err := range s.clientSettings().Check() {
			refuse("server.%w", err)
		}
	case len(s.Headers) > 0:
		refuse("server.headers: belong to url")
	case s.Auth != httptool.Auth{} || s.TLS != httptool.TLS{} || s.Proxy != httptool.Proxy{}:
		refuse("server: auth, tls and proxy belong to url")
	}
	if s.MaxSessions < 0 {
		refuse("server.max_sessions: must not be negative")
	}
	if s.MaxAnswer < 1 || s.MaxAnswer > 64<<20 {
		refuse("server.max_answer: must be between 1 and %d bytes, not %d", 64<<20, s.MaxAnswer)
	}
	for i, p := range s.Env {
		p.check(fmt.Sprintf("server.env[%d]", i), refuse)
	}
	for i, p := range s.Headers {
		at := fmt.Sprintf("server.headers[%d]", i)
		p.check(at, refuse)
		switch name := http.CanonicalHeaderKey(p.Name); name {
		case "Accept", "Connection", "Content-Length", "Content-Type", "Expect", "Host", "Last-Event-Id",
			"Mcp-Protocol-Version", "Mcp-Session-Id", "Transfer-Encoding":
			refuse("%s.name: %s belongs to the connection and cannot be set", at, name)
		case "Authorization":
			if s.Auth != (httptool.Auth{}) {
				refuse("server.auth: conflicts with %s, which sets Authorization too: keep one of them", at)
			}
		}
	}
}

func (p Param) check(at string, refuse func(string, ...any)) {
	if p.Name == "" || strings.ContainsAny(p.Name, "=: \t\r\n\x00") {
		refuse("%s.name: %q is not a valid name", at, p.Name)
	}
	given := 0
	for _, v := range []string{p.Value, p.ValueEnv, p.ValueFile} {
		if v != "" {
			given++
		}
	}
	if given != 1 {
		refuse("%s: needs exactly one of value, value_env and value_file", at)
	}
}

func (cfg *Config) checkErrors(refuse func(string, ...any)) {
	kinds := []tools.Kind{tools.Rejected, tools.NotExecuted, tools.InProgress, tools.KeyConflict, tools.Unknown}
	if cfg.ErrorMeans != "" && !slices.Contains(kinds, tools.Kind(cfg.ErrorMeans)) {
		refuse("error_means: %q is not one of %q", cfg.ErrorMeans, kinds)
	}
	for i, r := range cfg.Errors {
		if !slices.Contains(kinds, tools.Kind(r.Means)) {
			refuse("errors[%d].means: %q is not one of %q", i, r.Means, kinds)
		}
		if err := protocol.ValidatePointer(r.Pointer); err != nil {
			refuse("errors[%d].pointer: %w", i, err)
		}
		if r.Pointer == "" && len(r.In)+len(r.Contains)+len(r.Codes) == 0 || slices.Contains(r.Contains, "") {
			refuse("errors[%d]: matches every error; use error_means", i)
		}
	}
}
