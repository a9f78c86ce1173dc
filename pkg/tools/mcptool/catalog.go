package mcptool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// catalogMaxAge is how long calls rely on a server's list of tools. List-change notifications
// cannot replace it, because servers need not send them.
const catalogMaxAge = 10 * time.Second

// catalog is a server's list of tools.
type catalog struct {
	tools    map[string]*mcp.Tool
	listedAt time.Time
}

// catalog returns the session's tools by name. It lists them again unless a recent list has the
// wanted tool.
func (s *shared) catalog(ctx context.Context, it *session, wanted string) (map[string]*mcp.Tool, error) {
	if c := it.catalog.Load(); c != nil && c.tools[wanted] != nil && time.Since(c.listedAt) < catalogMaxAge {
		return c.tools, nil
	}
	c := &catalog{tools: map[string]*mcp.Tool{}, listedAt: time.Now()}
	found, err := await(ctx, s, "wait for the list", func() ([]*mcp.Tool, error) { return list(ctx, it.ClientSession) })
	if err != nil {
		// Drop the session, because an HTTP server can report an expired session with any error. Calls in flight may
		// still finish.
		if ctx.Err() == nil && (s.client != nil || protocolError(err) == nil) || errors.Is(err, mcp.ErrConnectionClosed) {
			s.drop(it)
		}
		return nil, fmt.Errorf("list the server's tools: %w", err)
	}
	for _, t := range found {
		if t != nil && t.Name != "" {
			c.tools[t.Name] = t
		}
	}
	it.catalog.Store(c)
	s.warnUnlisted(ctx, c.tools)
	return c.tools, nil
}

// expect records the tools that an override or an exclusion names, so that warnUnlisted can check that the server has
// them.
func (s *shared) expect(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.expected[name] = true
	}
}

// warnUnlisted logs, once, each tool that an override or an exclusion names but the server lacks. If the name is a typo,
// the intended tool is still offered with the pattern's general settings.
func (s *shared) warnUnlisted(ctx context.Context, listed map[string]*mcp.Tool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.expected {
		if listed[name] == nil && s.log != nil {
			s.log.WarnContext(ctx, "an override or exclusion names a tool that the MCP server does not list", "tool", name)
			delete(s.expected, name)
		}
	}
}

func annotatedReadOnly(t *mcp.Tool) bool { return t.Annotations != nil && t.Annotations.ReadOnlyHint }
