package dbconn

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
)

// ChannelProgress is the channel on which the store tells consoles that a run has ended, has begun to wait for an
// event, or has new text. A run is named by the HintName of its id.
const ChannelProgress = "leasehold_progress"

const notifySQL = `SELECT set_config('synchronous_commit', 'off', true), pg_notify(h.channel, h.named)
  FROM unnest($1::text[], $2::text[]) AS h(channel, named)`

// Notify sends payloads[i] on channels[i], all in one transaction that does not wait for the disk or a standby. NOTIFY
// holds a server-wide lock until its commit ends. So if the transactions that write data also sent the notifications,
// they would commit one at a time.
func Notify(ctx context.Context, pool *pgxpool.Pool, channels, payloads []string) error {
	return Exec(ctx, pool, notifySQL, channels, payloads)
}
