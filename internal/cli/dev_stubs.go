package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// After a tool's error, its service may still be working, so a resend waits for minutes. A stub has no service. A shorter
// max_request would also cancel slow stubs. So the fixture's own database ends the wait when a stub has raised, and no
// production setting can do that.
const stubbedWindowSQL = `ALTER FUNCTION leasehold.send_window_end RENAME TO service_window_end;
  CREATE FUNCTION leasehold.send_window_end(p leasehold.tool_operations) RETURNS timestamptz LANGUAGE sql STABLE AS $$
    SELECT least(leasehold.service_window_end(p),
      (SELECT max(e.created_at) FROM leasehold.last_attempt_results(p.operation_id) e WHERE e.evidence ->> 'ended' = 'error'))
  $$`

// adaptToStubs prepares the temporary database of the pytest fixture. It leaves any other alone.
func (d *devSession) adaptToStubs(ctx context.Context) error {
	if d.options.stubbedApp == "" || !d.options.ephemeral {
		return nil
	}
	conn, err := dbconn.Connect(ctx, d.cluster.DSN("migrator"))
	if err == nil {
		_, err = conn.Exec(ctx, stubbedWindowSQL)
		err = errors.Join(err, conn.Close(ctx))
	}
	if err != nil {
		return fmt.Errorf("prepare the database for stubs: %w", err)
	}
	return nil
}
