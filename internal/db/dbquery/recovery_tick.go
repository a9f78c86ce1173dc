package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// LostTicks are consecutive ticks of a schedule that a loss has dropped.
type LostTicks struct {
	Schedule string    `json:"schedule"`
	Count    int64     `json:"count"`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	// MayHaveRun is false if the ticks were due after the last heartbeat of the old database.
	MayHaveRun bool `json:"may_have_run"`
}

const lostTicksSQL = `SELECT e.ticks FROM leasehold.lost_ticks t, jsonb_array_elements(t.ticks) WITH ORDINALITY e(ticks, i)
  ORDER BY t.schedule, t.until, e.i`

// LostTicks returns the ticks that the latest loss has dropped, as far as they are counted.
func (d Recovery) LostTicks(ctx context.Context) ([]LostTicks, error) {
	return queryRecovery(ctx, d, dbcall.Retried("list the lost ticks", lostTicksSQL), pgx.RowTo[LostTicks])
}

// TickPeriod is a period in which a loss has dropped the ticks of a schedule. It includes Until, and not Since.
type TickPeriod struct {
	Schedule     string
	Since, Until time.Time
	// Timings has the schedule's expressions.
	Timings json.RawMessage
	// LastHeartbeat is that of the old database, or nil if it is not known.
	LastHeartbeat *time.Time
}

const uncountedTicksSQL = `SELECT t.schedule, t.since, t.until, t.timings, l.last_heartbeat_at
  FROM leasehold.lost_ticks t, leasehold.lost_history l WHERE t.ticks IS NULL`

// UncountedTicks returns the periods for which StoreLostTicks has not been called.
func (d Recovery) UncountedTicks(ctx context.Context) ([]TickPeriod, error) {
	return queryRecovery(ctx, d, dbcall.Retried("list the periods with lost ticks", uncountedTicksSQL), pgx.RowToStructByPos[TickPeriod])
}

const countLostTicksSQL = `SELECT FROM leasehold.count_lost_ticks($1, $2, $3::text::jsonb, $4, $5, $6)`

// StoreLostTicks stores the ticks of p, and adds skipped to the schedule's counter. A repeat changes nothing.
func (d Recovery) StoreLostTicks(ctx context.Context, p TickPeriod, ticks []LostTicks, skipped int64, actor, reason string) error {
	text, err := json.Marshal(append([]LostTicks{}, ticks...))
	if err != nil {
		return err
	}
	call := dbcall.Retried("count the lost ticks", countLostTicksSQL, p.Schedule, p.Until, string(text), skipped, actor, reason)
	_, err = queryRecovery(ctx, d, call, pgx.RowToStructByPos[struct{}])
	return err
}
