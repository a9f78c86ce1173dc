package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// QueueView describes a queue that has runs or is paused. Counts stop at [MaxCounted] for all
// queues together.
type QueueView struct {
	Queue string `json:"queue"`
	// Ready counts the runs that are due, even if the queue is paused. Later counts those that are
	// not.
	Ready       int64         `json:"ready"`
	OldestReady time.Duration `json:"-"`
	Later       int64         `json:"later"`
	// Leases counts the live leases on the queue's runs.
	Leases int64       `json:"leases"`
	Pause  *QueuePause `json:"pause,omitempty"` // nil unless the queue is paused
	// NoWorker reports that no live worker serves the queue. [Store.ListQueues] does not set it; the
	// API does.
	NoWorker bool `json:"no_worker,omitempty"`
}

// QueuePause says who paused a queue, and why.
type QueuePause struct {
	Since  time.Time `json:"since"`
	Actor  string    `json:"actor"`
	Reason string    `json:"reason"`
}

const listQueuesSQL = `WITH waiting AS (
    SELECT x.queue, count(*) FILTER (WHERE x.ready) AS ready, count(*) FILTER (WHERE NOT x.ready) AS later,
      min(x.available_at) FILTER (WHERE x.ready) AS oldest
    FROM (SELECT y.queue, y.ready OR y.available_at <= now() AS ready, y.available_at FROM leasehold.run_queue y LIMIT 10000) x
    GROUP BY 1),
  held AS (
    SELECT r.queue, count(*) AS leases
    FROM (SELECT y.run_id FROM leasehold.worker_leases y WHERE y.owner IS NOT NULL AND y.expires_at > now() LIMIT 10000) l
    CROSS JOIN LATERAL (SELECT y.queue FROM leasehold.agent_runs y WHERE y.run_id = l.run_id OFFSET 0) r
    GROUP BY 1)
  SELECT queue, coalesce(w.ready, 0),
    coalesce((extract(epoch FROM clock_timestamp() - w.oldest) * 1000)::bigint, 0), coalesce(w.later, 0), coalesce(h.leases, 0),
    p.paused_at, p.actor, p.reason
  FROM waiting w FULL JOIN held h USING (queue) FULL JOIN leasehold.queue_pauses p USING (queue) ORDER BY queue`

// ListQueues lists the queues that are paused or have a queued or executing run. Any other queue is
// only a name, and is not listed.
func (s *Store) ListQueues(ctx context.Context) ([]QueueView, error) {
	return query(ctx, s, retried("list queues", listQueuesSQL), func(row pgx.CollectableRow) (v QueueView, err error) {
		var p QueuePause
		err = row.Scan(&v.Queue, &v.Ready, (*milliseconds)(&v.OldestReady), &v.Later, &v.Leases,
			(*zeronull.Timestamptz)(&p.Since), (*zeronull.Text)(&p.Actor), (*zeronull.Text)(&p.Reason))
		if !p.Since.IsZero() {
			v.Pause = &p
		}
		return v, err
	})
}

const pauseQueueSQL = `SELECT leasehold.pause_queue($1, $2, $3)`

// PauseQueue stops workers from acquiring the queue's runs until it is resumed, and returns the
// start of the pause. Held leases are not affected. Pausing a paused queue only updates the actor
// and the reason. The error wraps ErrInvalid.
func (s *Store) PauseQueue(ctx context.Context, queue string, by Actor) (time.Time, error) {
	return queryRow(ctx, s, retried(fmt.Sprintf("pause queue %q", queue), pauseQueueSQL, queue, by.Name, by.Reason), pgx.RowTo[time.Time])
}

const resumeQueueSQL = `SELECT leasehold.resume_queue($1, $2, $3)`

// ResumeQueue ends a queue's pause. The error wraps ErrNotAllowed if the queue is not paused, or
// ErrInvalid.
func (s *Store) ResumeQueue(ctx context.Context, queue string, by Actor) error {
	verb := fmt.Sprintf("resume queue %q", queue)
	rows, err := query(ctx, s, once(verb, resumeQueueSQL, queue, by.Name, by.Reason), pgx.RowTo[bool])
	if err != nil {
		return err
	}
	if !rows[0] {
		return fmt.Errorf("%s: %w: the queue is not paused", verb, protocol.ErrNotAllowed)
	}
	s.notifier.send(ChannelRuns)
	return nil
}
