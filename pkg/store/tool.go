package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ToolHold is an operator's request to pause a tool.
type ToolHold struct {
	Tool  string
	For   time.Duration // from now, by the database's clock; at most 30 days
	Actor Actor         // must have a reason
}

const holdToolSQL = `SELECT leasehold.hold_tool($1, $2, $3, $4)`

// HoldTool stops claims and resends of a tool until the returned time. Calls in flight continue.
// The error wraps ErrInvalid.
func (s *Store) HoldTool(ctx context.Context, h ToolHold) (time.Time, error) {
	return queryRow(ctx, s, retried(fmt.Sprintf("hold tool %q", h.Tool), holdToolSQL, h.Tool, h.For.Milliseconds(), h.Actor.Name, h.Actor.Reason),
		pgx.RowTo[time.Time])
}

const releaseToolSQL = `SELECT leasehold.release_tool($1, $2, $3)`

// ReleaseTool ends a tool's pause, whether an operator or a dispatcher set it. The error wraps
// ErrNotAllowed if the tool is not paused, or ErrInvalid.
func (s *Store) ReleaseTool(ctx context.Context, tool string, by Actor) error {
	verb := fmt.Sprintf("release tool %q", tool)
	rows, err := query(ctx, s, once(verb, releaseToolSQL, tool, by.Name, by.Reason), pgx.RowTo[bool])
	if err != nil {
		return err
	}
	if !rows[0] {
		return fmt.Errorf("%s: %w: the tool is not paused", verb, protocol.ErrNotAllowed)
	}
	s.notifier.sendTools(1, []string{tool})
	return nil
}

const pauseToolSQL = `SELECT leasehold.pause_tool($1, $2, $3)`

// PauseTool stops claims of a tool for every dispatcher for d (at most 1 h).
func (s *Store) PauseTool(ctx context.Context, tool string, d time.Duration, reason string) error {
	ms := min(max(d, time.Millisecond), time.Hour).Milliseconds()
	return s.exec(ctx, retried("pause tool "+tool, pauseToolSQL, tool, ms, reason))
}

const pauseTenantSQL = `SELECT leasehold.pause_tenant($1, $2, $3, $4)`

// PauseTenant is [Store.PauseTool] for the calls of one tenant. After d, dispatchers claim the tenant's calls one at a
// time, until the tool has responded to one.
func (s *Store) PauseTenant(ctx context.Context, tool, tenant string, d time.Duration, reason string) error {
	ms := min(max(d, time.Millisecond), time.Hour).Milliseconds()
	return s.exec(ctx, retried("pause tool "+tool+" for tenant "+tenant, pauseTenantSQL, tool, tenant, ms, reason))
}
