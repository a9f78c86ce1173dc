package mcpserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// lastRead is the part of Options.Wait that is left for reading a call's result.
	lastRead = 500 * time.Millisecond
	// minTimeout is how long the database may take even if Options.Wait is shorter.
	minTimeout = 4 * time.Second
)

// action answers a tool call. It returns the reply so far with an error, if it has one.
type action func(ctx context.Context, v visit, arguments json.RawMessage) (reply, error)

// handle wraps act in the rate limit and the time limit. It reports every failure in the tool's result instead of as an
// MCP protocol error, because clients do not show a protocol error to their model.
func (s *Server) handle(limiter *rate.Limiter, act action) mcp.ToolHandler {
	return func(ctx context.Context, req *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		if !limiter.Allow() {
			return reply{Status: statusRateLimited}.encode(), nil
		}
		v := visitOf(ctx)
		v.traceParent = traceParent(req)
		limited, stop := context.WithDeadline(ctx, v.began.Add(max(s.options.Wait, minTimeout)))
		defer stop()
		r, err := act(limited, v, req.Params.Arguments)
		field, isField := errors.AsType[*protocol.FieldError](err)
		switch {
		case isField:
			r = reply{Status: statusInvalid, Reason: strings.ReplaceAll(field.Error(), protocol.ErrInvalid.Error()+": ", "")}
		case errors.Is(err, control.ErrForbidden):
			r = reply{Status: statusForbidden, Reason: err.Error() + "; the endpoint's URL can name one, as in /mcp?tenant=NAME"}
		case err != nil:
			if ctx.Err() == nil {
				s.options.Logger.WarnContext(ctx, "MCP call failed", "tool", req.Params.Name, "error", err)
			}
			r = reply{Status: statusUnavailable, Call: r.Call}
		}
		return r.encode(), nil
	}
}

// traceParent prefers _meta to the header. It ignores an invalid value, as W3C Trace Context requires.
func traceParent(req *mcp.CallToolRequest) string {
	inMeta, _ := req.Params.Meta["traceparent"].(string)
	for _, parent := range []string{inMeta, req.Extra.Header.Get("Traceparent")} {
		if protocol.ValidateTraceParent(parent) == nil {
			return parent
		}
	}
	return ""
}

// waitEnd returns the time at which a request stops waiting.
func (s *Server) waitEnd(v visit) time.Time {
	return v.began.Add(max(s.options.Wait-lastRead, s.options.Wait/2))
}

func (s *Server) callTool(t *tool) action {
	return func(ctx context.Context, v visit, arguments json.RawMessage) (reply, error) {
		r, err := cmp.Or(s.described(ctx, t, v.began.Add(s.options.Wait/2)), t).parse(arguments)
		if err != nil {
			return reply{}, err
		}
		r.Tenant, r.TraceParent = v.tenant, v.traceParent
		// Create the call even if the client disconnects meanwhile. A disconnect ends only the wait for the result.
		deadline, _ := ctx.Deadline()
		creating, stop := context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer stop()
		started, err := s.options.Control.StartCall(creating, r, store.Actor{Name: v.user.Name})
		if err != nil || started.Status == control.CallConflict {
			return s.newReply(started), err
		}
		got, err := s.await(ctx, v, started.ID, started.Replayed)
		got.Arguments = cmp.Or(got.Arguments, started.Request)
		return got, err
	}
}

func (s *Server) await(ctx context.Context, v visit, id string, replayed bool) (reply, error) {
	c, err := s.options.Control.AwaitCall(ctx, v.tenant, id, s.waitEnd(v))
	c.ID, c.Replayed = cmp.Or(c.ID, id), c.Replayed || replayed
	return s.newReply(c), err
}

func (s *Server) wait(ctx context.Context, v visit, arguments json.RawMessage) (reply, error) {
	id, err := parseCall(arguments)
	if err != nil {
		return reply{}, err
	}
	return s.await(ctx, v, id, false)
}

func (s *Server) cancel(ctx context.Context, v visit, arguments json.RawMessage) (reply, error) {
	id, err := parseCall(arguments)
	if err != nil {
		return reply{}, err
	}
	withdrawn, err := s.options.Control.CancelCall(ctx, v.tenant, id, store.Actor{Name: v.user.Name, Reason: "withdrawn by its caller"})
	if err != nil {
		return reply{Call: id}, err
	}
	r, err := s.await(ctx, v, id, false)
	switch {
	case r.Status == control.CallCancelled:
		r.expected = true
	case withdrawn && r.Status == control.CallPending:
		r.Reason = "it is withdrawn, unless it was being sent at that moment"
	case !withdrawn && r.Reason == "":
		r.Reason = "it was not withdrawn, because it has been sent, has ended or belongs to another task"
	}
	return r, err
}
