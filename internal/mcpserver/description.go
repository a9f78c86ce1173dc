package mcpserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// describeInterval is the least time between two tasks that describe a tool.
	describeInterval = 10 * time.Minute
	// describePatience limits how long MCP requests wait for a tool's description. It counts from when the tool's server was asked.
	// After that time, requests do not wait, so that a server that is down does not slow every tool list. Until a description
	// arrives, describePatience is also the interval at which the server is asked again.
	describePatience = time.Minute
)

// description is what the server of a tool without input_schema says about it.
type description struct {
	// latest is nil until the server has described the tool.
	latest atomic.Pointer[tool]

	mu sync.Mutex // guards all below
	// call is the open call that asks the server, or "".
	call    string
	askedAt time.Time
	// unconfirmed is the id that was passed to a RequestDescription which returned an error. That request may still
	// have created a call. The next request reuses the id, so that it creates no second call.
	unconfirmed uuid.UUID
}

// described returns t with its server's description if it needs one, or nil if none has arrived by until.
func (s *Server) described(ctx context.Context, t *tool, until time.Time) *tool {
	if t.remote == nil {
		return t
	}
	limited, stop := context.WithTimeout(ctx, max(time.Until(until)+lastRead, minTimeout))
	defer stop()
	if err := s.refresh(limited, t, until); err != nil && ctx.Err() == nil {
		s.options.Logger.WarnContext(ctx, "cannot get a tool's description from its server", "tool", t.Name, "error", err)
	}
	return t.remote.latest.Load()
}

func (s *Server) refresh(ctx context.Context, t *tool, until time.Time) error {
	d := t.remote
	call, wait, err := d.open(ctx, s.options.Control, t.Name)
	if call == "" {
		return err
	}
	if !wait {
		until = time.Time{}
	}
	c, err := s.options.Control.AwaitDescription(ctx, call, until)
	_, purged := errors.AsType[*protocol.FieldError](err)
	switch {
	case err != nil && !purged:
		return err
	case c.IsOpen() && wait:
		return fmt.Errorf("the task %s has not ended", call)
	case c.IsOpen():
		return nil
	}
	defer d.close(call)
	if c.Status != control.CallSucceeded {
		return cmp.Or(err, fmt.Errorf("the task %s has the status %s: %s", call, c.Status, c.Reason))
	}
	latest, err := withDescription(t.Tool, c.Result)
	if err == nil {
		d.latest.Store(latest)
	}
	return err
}

// open starts a call if one is due. It returns the open call, if any, and whether to wait for it.
func (d *description) open(ctx context.Context, service *control.Service, tool string) (call string, wait bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	age, missing := time.Since(d.askedAt), d.latest.Load() == nil
	if d.call == "" && (age > describeInterval || missing && age > describePatience) {
		d.unconfirmed = cmp.Or(d.unconfirmed, uuid.New())
		if d.call, err = service.RequestDescription(ctx, tool, d.unconfirmed); err != nil {
			return "", false, err
		}
		d.askedAt, d.unconfirmed, age = time.Now(), uuid.Nil, 0
	}
	return d.call, missing && age < describePatience, nil
}

func (d *description) close(call string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.call == call {
		d.call = ""
	}
}

func withDescription(t control.Tool, result json.RawMessage) (*tool, error) {
	var found protocol.ToolDescription
	if err := json.Unmarshal(result, &found); err != nil {
		return nil, err
	}
	var shape *struct {
		Properties object `json:"properties"`
	}
	if json.Unmarshal(found.InputSchema, &shape) != nil || shape == nil {
		return nil, errors.New("inputSchema: is not the schema of an object")
	}
	if shape.Properties[config.RepeatArgument] != nil {
		return nil, errors.New("inputSchema: the property " + config.RepeatArgument + " is reserved")
	}
	t.Description, t.InputSchema = cmp.Or(t.Description, found.Description), schemas.RequiredFirst(found.InputSchema)
	// A server's schema may not compile, for example because of its regular expressions. The server then
	// checks the arguments alone.
	schema, _ := schemas.Compile(t.InputSchema)
	return &tool{Tool: t, schema: schema, listed: listing(t)}, nil
}

// listDescriptions is middleware that adds the descriptions from the tools' own servers to an MCP tool list. It leaves
// out a tool whose schema is not known yet, because a model would guess the arguments.
func (s *Server) listDescriptions(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		result, err := next(ctx, method, req)
		list, ok := result.(*mcp.ListToolsResult)
		if err != nil || !ok {
			return result, err
		}
		configured := slices.Clone(list.Tools)
		var waiting sync.WaitGroup
		for _, t := range s.tools {
			if i := slices.Index(configured, t.listed); i >= 0 && t.remote != nil {
				waiting.Go(func() {
					list.Tools[i] = nil
					if found := s.described(ctx, t, s.waitEnd(visitOf(ctx))); found != nil {
						list.Tools[i] = found.listed
					}
				})
			}
		}
		waiting.Wait()
		list.Tools = slices.DeleteFunc(list.Tools, func(t *mcp.Tool) bool { return t == nil })
		return list, nil
	}
}
