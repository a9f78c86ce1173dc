// Package mcpserver offers exposed tools to outside agents, as an MCP server over stateless streamable HTTP.
//
// A retried MCP request has no stable id. A call is therefore identified only by its intent in the ledger. Any replica
// can answer any request. The package does not make the outside agent's own loop durable.
package mcpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
)

const (
	maxRequestBytes = 1 << 20
	// burstSeconds is how many seconds' worth of its rate a token may use at once.
	burstSeconds = 5
)

const instructions = "These tools record each action in a ledger. Calling one again with the same arguments is safe: " +
	"it returns the earlier call and does not act twice. Each reply is JSON with a status, and says in next what to do."

// Options configures a Server. All fields but Version and ReadOnly are required.
type Options struct {
	Control *control.Service
	// Who returns the authenticated user.
	Who func(*http.Request) (access.Person, bool)
	// Wait is the time within which a tool call is answered.
	Wait time.Duration
	// Rate is the number of tool calls a second that one token may make.
	Rate int
	// ReadOnly refuses every request.
	ReadOnly bool
	Version  string
	Logger   *slog.Logger
}

// Server is the HTTP handler of the endpoint. It is safe for concurrent use.
type Server struct {
	options Options
	tools   map[string]*tool
	handler http.Handler

	mu sync.Mutex // guards byUser
	// byUser has at most one entry for each configured token.
	byUser map[access.Person]*mcp.Server
}

// visit is what the handlers of tools need from the HTTP request.
type visit struct {
	user   access.Person
	tenant string
	began  time.Time
	// traceParent is the caller's trace context, or "".
	traceParent string
}

type visitKey struct{}

func visitOf(ctx context.Context) visit {
	v, _ := ctx.Value(visitKey{}).(visit) // set by ServeHTTP
	return v
}

// New returns the endpoint for the exposed tools of o.Control.
func New(o Options) (*Server, error) {
	s := &Server{options: o, tools: map[string]*tool{}, byUser: map[access.Person]*mcp.Server{}}
	var errs []error
	for _, t := range o.Control.Tools() {
		if !t.Exposed {
			continue
		}
		var err error
		if s.tools[t.Name], err = newTool(t); err != nil {
			errs = append(errs, fmt.Errorf("tools.%s: input_schema: %w", t.Name, err))
		}
	}
	s.handler = http.NewCrossOriginProtection().Handler(mcp.NewStreamableHTTPHandler(s.serverFor, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: maxRequestBytes, PropagateRequestCancellation: true,
		// The SDK's check against DNS rebinding would refuse a reverse proxy on the same host, and is not needed.
		// An attacker's page has no token, and if no login is required, Options.Who checks the Host header.
		DisableLocalhostProtection: true,
	}))
	return s, errors.Join(errs...)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch user, ok := s.options.Who(r); {
	case !ok:
		w.Header().Set("WWW-Authenticate", `Bearer realm="leasehold"`)
		access.Problem{Status: http.StatusUnauthorized, Detail: "send a token: Authorization: Bearer …"}.Write(w)
	case user.Role != access.Submitter:
		// An agent that holds a stronger token could approve its own calls through the API.
		access.Problem{Status: http.StatusForbidden, Detail: fmt.Sprintf("%s has the role %s, but this endpoint requires submitter", user.Name, user.Role)}.Write(w)
	case s.options.ReadOnly:
		access.Problem{Status: http.StatusForbidden, Detail: "this server is read-only"}.Write(w)
	default:
		ctx := context.WithValue(control.WithCaller(r.Context(), user), visitKey{}, visit{user: user, tenant: r.URL.Query().Get("tenant"), began: time.Now()})
		s.handler.ServeHTTP(w, r.WithContext(ctx))
	}
}

// serverFor returns the server that has the user's tools and rate limit.
func (s *Server) serverFor(r *http.Request) *mcp.Server {
	user := visitOf(r.Context()).user
	s.mu.Lock()
	defer s.mu.Unlock()
	if server := s.byUser[user]; server != nil {
		return server
	}
	server := mcp.NewServer(&mcp.Implementation{Name: "leasehold", Version: s.options.Version}, &mcp.ServerOptions{
		Instructions: instructions, Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}},
		// The list depends on the token, so a gateway must not share it.
		SetCacheable: func(_ context.Context, _ mcp.Request, c *mcp.Cacheable) { c.CacheScope = "private" },
	})
	limiter := rate.NewLimiter(rate.Limit(s.options.Rate), burstSeconds*s.options.Rate)
	for _, t := range s.options.Control.ExposedTools(r.Context()) {
		server.AddTool(s.tools[t.Name].listed, s.handle(limiter, s.callTool(s.tools[t.Name])))
	}
	server.AddTool(waitTool(), s.handle(limiter, s.wait))
	server.AddTool(cancelTool(), s.handle(limiter, s.cancel))
	server.AddReceivingMiddleware(acceptDottedNames, refuseUndeclared, s.listDescriptions)
	s.byUser[user] = server
	return server
}

// refuseUndeclared keeps the SDK from answering for features that the server does not declare.
func refuseUndeclared(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		if feature, _, _ := strings.Cut(method, "/"); feature == "prompts" || feature == "resources" {
			return nil, &jsonrpc.Error{Code: jsonrpc.CodeMethodNotFound, Message: "this server has no " + feature}
		}
		return next(ctx, method, req)
	}
}

// acceptDottedNames lets a client call a tool by its configured name, such as fs.read, although the tool list shows a name without dots.
func acceptDottedNames(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		if call, ok := req.(*mcp.CallToolRequest); ok && call.Params != nil && strings.Contains(call.Params.Name, ".") {
			call.Params.Name = config.ExposedName(call.Params.Name)
		}
		return next(ctx, method, req)
	}
}
