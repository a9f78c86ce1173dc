package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ToolHold is a person's wish that a tool is left alone for a while.
type ToolHold struct {
	Tool  string
	For   time.Duration // from now, by the database's clock; at most 30 days
	Actor Actor         // with a reason
}

// -- name: HoldTool
const holdToolSQL = `SELECT leasehold.hold_tool($1, $2, $3, $4)`

// HoldTool has nobody claim operations of a tool, or send one again, until the time
// that it returns. What is under way goes on. The error wraps ErrInvalid.
func (s *Store) HoldTool(ctx context.Context, h ToolHold) (time.Time, error) {
	return queryRow(ctx, s, retried(fmt.Sprintf("hold tool %q", h.Tool), holdToolSQL, h.Tool, h.For.Milliseconds(), h.Actor.Name, h.Actor.Reason),
		pgx.RowTo[time.Time])
}

// -- name: ReleaseTool
const releaseToolSQL = `SELECT leasehold.release_tool($1, $2, $3)`

// ReleaseTool ends a tool's pause, whoever made it. The error wraps ErrNotAllowed if
// it is not paused, or ErrInvalid.
func (s *Store) ReleaseTool(ctx context.Context, tool string, by Actor) error {
	verb := fmt.Sprintf("release tool %q", tool)
	rows, err := query(ctx, s, once(verb, releaseToolSQL, tool, by.Name, by.Reason), pgx.RowTo[bool])
	if err != nil {
		return err
	}
	if !rows[0] {
		return fmt.Errorf("%s: %w: the tool is not paused", verb, protocol.ErrNotAllowed)
	}
	s.hints.sendTools(1, []string{tool})
	return nil
}
