package mcptool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// catalogMaxAge is how long calls rely on a server's list of tools. List-change notifications
// cannot replace it, because servers need not send them.
const catalogMaxAge = 10 * time.Second

// catalog is a server's list of tools.
type catalog struct {
	tools    map[string]*mcp.Tool
	listedAt time.Time
	// schemas maps a schemaKey to its *schemas.Schema, which is compiled at its first use.
	schemas sync.Map
}

func (c *catalog) isRecent() bool { return c != nil && time.Since(c.listedAt) < catalogMaxAge }

// catalog returns the session's tools. It lists them again unless a recent list has the wanted tool.
func (s *shared) catalog(ctx context.Context, it *session, wanted string) (*catalog, error) {
	if c := it.catalog.Load(); c.isRecent() && c.tools[wanted] != nil {
		return c, nil
	}
	c := &catalog{tools: map[string]*mcp.Tool{}, listedAt: time.Now()}
	found, err := await(ctx, s, "wait for the list", func() ([]*mcp.Tool, error) { return list(ctx, it.ClientSession) })
	if listsNothing(err) {
		it.catalog.Store(c)
		return nil, fmt.Errorf("list the server's tools: %w", err)
	}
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
	return c, nil
}

// listsNothing reports whether err says that the server has no method to list its tools.
func listsNothing(err error) bool {
	refusal := protocolError(err)
	return refusal != nil && refusal.Code == jsonrpc.CodeMethodNotFound
}

func annotatedReadOnly(t *mcp.Tool) bool { return t.Annotations != nil && t.Annotations.ReadOnlyHint }
