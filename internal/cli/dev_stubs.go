package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// stubbedWindowSQL lets a test resend a call as soon as its stub has raised an error. Normally a resend waits for minutes,
// because the service may still be working on the request. A shorter max_request would end that wait too, but would also
// cancel slow stubs. The SQL is applied only to the pytest fixture's database, so no production setting can skip the wait.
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
