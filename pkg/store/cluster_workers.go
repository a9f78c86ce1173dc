package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// WorkerReport says what a live worker serves: each of its workflows on each of its queues.
type WorkerReport struct {
	// ID is new for each start of a worker.
	ID uuid.UUID `json:"-"`
	// Name is the name under which the worker takes leases.
	Name      string   `json:"name"`
	Workflows []string `json:"workflows"`
	Queues    []string `json:"queues"`
	// Models are those of the agent workflow. The list is empty if they are not known.
	Models []string `json:"models,omitempty"`
	Slots  int      `json:"slots"`
	// The database sets Program, the application_name of the worker's connections, and StartedAt.
	Program   string    `json:"program"`
	StartedAt time.Time `json:"started_at"`
}

const reportWorkerSQL = `SELECT leasehold.report_worker($1, $2, $3, $4, $5, $6, $7, ` + journalFormat + `)`

// ReportWorker records that a worker is live for ttl, at most one hour. A repeated report only
// extends the first.
func (s *Store) ReportWorker(ctx context.Context, r WorkerReport, ttl time.Duration) error {
	return s.exec(ctx, retried("report worker", reportWorkerSQL,
		r.ID, r.Name, r.Workflows, r.Queues, r.Models, r.Slots, min(ttl, time.Hour).Milliseconds()))
}

const withdrawWorkerSQL = `SELECT leasehold.withdraw_worker($1)`

// WithdrawWorker ends a worker's report before it expires.
func (s *Store) WithdrawWorker(ctx context.Context, id uuid.UUID) error {
	return s.exec(ctx, retried("withdraw worker", withdrawWorkerSQL, id))
}

// LiveWorkers lists the workers that take runs now.
type LiveWorkers struct {
	// Reports has at most 1,000 entries, ordered by name.
	Reports []WorkerReport `json:"reports"`
	// Incomplete is set if workers may be running that Reports lacks, because the list is full, or because a worker is
	// starting or draining, or its reports have failed. A workflow or queue that is missing from Reports may then still have
	// a worker.
	Incomplete bool `json:"incomplete"`
}

const liveWorkersSQL = `SELECT reports, incomplete FROM leasehold.live_workers()`

// LiveWorkers reads the current reports of workers.
func (s *Store) LiveWorkers(ctx context.Context) (LiveWorkers, error) {
	return queryRow(ctx, s, retried("list live workers", liveWorkersSQL), pgx.RowToStructByPos[LiveWorkers])
}
