package dbconn

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
)

// ChannelProgress is the channel on which the store tells consoles of runs that have ended, have begun
// to wait for an event, or have new text. A run is named by the HintName of its id.
const ChannelProgress = "leasehold_progress"

const notifySQL = `SELECT set_config('synchronous_commit', 'off', true), pg_notify(h.channel, h.named)
  FROM unnest($1::text[], $2::text[]) AS h(channel, named)`

// Notify sends each payload on its channel, in a separate transaction that does not wait for the disk or a standby.
// NOTIFY holds a server-wide lock until its commit ends. If the writes sent their own notifications, they would commit one at a time.
func Notify(ctx context.Context, pool *pgxpool.Pool, channels, payloads []string) error {
	return Exec(ctx, pool, notifySQL, channels, payloads)
}
