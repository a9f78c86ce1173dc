package dispatcher

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// annotationInterval is how often the tools of an MCP server with trust_annotations are listed, to learn which are read-only.
const annotationInterval = 30 * time.Second

// trustedServers returns the servers, by pattern, that have trust_annotations set for at least one tool.
func (d *Dispatcher) trustedServers() map[string]tools.Describer {
	servers := map[string]tools.Describer{}
	for _, name := range d.tools.Names() {
		if tool, _ := d.tools.Get(name); !tool.Capabilities.TrustAnnotations {
			continue
		}
		if !protocol.IsToolPattern(name) {
			name = protocol.ToolPattern(name)
		}
		server, _ := d.tools.Get(name)
		if describer, ok := server.Adapter.(tools.Describer); ok {
			servers[name] = describer
		}
	}
	return servers
}

// watchAnnotations periodically stores which tools of an MCP server are read-only, so that workers can read the list.
// It runs until ctx ends. While the server is down, the stored list is kept.
func (d *Dispatcher) watchAnnotations(ctx context.Context, pattern string, server tools.Describer) {
	for failures := 0; ctx.Err() == nil; {
		pause := backoff.Spread(annotationInterval)
		if err := d.recordAnnotations(ctx, pattern, server); err == nil || ctx.Err() != nil {
			failures = 0
		} else {
			failures++
			pause = backoff.Delay(time.Second, annotationInterval, failures)
			if loops.ShouldLog(failures) {
				d.log.WarnContext(ctx, "failed to record a server's read-only tools", "tool", pattern, "error", err, "failures", failures)
			}
		}
		loops.Sleep(ctx, pause)
	}
}

func (d *Dispatcher) recordAnnotations(ctx context.Context, pattern string, server tools.Describer) (err error) {
	defer func() {
		if recover() != nil { // a crash would leave the outcome of every running call unknown; the value may hold a secret
			err = fmt.Errorf("describe: the adapter panicked\n%s", debug.Stack())
		}
	}()
	listed, err := server.Describe(ctx)
	if err != nil {
		return fmt.Errorf("describe: %w", err)
	}
	var readOnly []string
	for name, tool := range listed.Tools {
		if tool.ReadOnly {
			readOnly = append(readOnly, name)
		}
	}
	slices.Sort(readOnly)
	ctx, stop := context.WithTimeout(ctx, d.cfg.StoreTimeout)
	defer stop()
	return d.store.RecordReadOnlyTools(ctx, pattern, readOnly)
}
