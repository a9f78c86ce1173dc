package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// Canary sends a share of a queue's new tasks to another queue.
type Canary struct {
	Queue string    `json:"queue"`
	To    string    `json:"to"`
	Share int       `json:"share"` // in ten-thousandths; 0 ends the canary
	Since time.Time `json:"since"`
}

const setCanarySQL = `SELECT leasehold.set_canary($1, $2, $3, $4, $5)`

// SetCanary routes c.Share of the new tasks of c.Queue to c.To, chosen by a hash of the task id. It
// returns false if the setting was already in force. The error wraps ErrInvalid.
func (s *Store) SetCanary(ctx context.Context, c Canary, by Actor) (changed bool, err error) {
	return queryRow(ctx, s, retried(fmt.Sprintf("set the canary of queue %q", c.Queue), setCanarySQL, c.Queue, c.To, c.Share, by.Name, by.Reason),
		pgx.RowTo[bool])
}

const listCanariesSQL = `SELECT queue, to_queue, share, updated_at FROM leasehold.queue_canaries ORDER BY queue`

// ListCanaries lists the canaries in force.
func (s *Store) ListCanaries(ctx context.Context) ([]Canary, error) {
	return query(ctx, s, retried("list canaries", listCanariesSQL), pgx.RowToStructByPos[Canary])
}
