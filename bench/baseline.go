package main

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The baseline is the conventional protected commit: one transaction of five round trips, in which
// the client locks, reads, checks and writes. It has the fence and the compare-and-set, but no
// gate, journal, call ID or triggers.

const baselineSchema = `
CREATE SCHEMA baseline;
CREATE TABLE baseline.agent_runs (run_id uuid PRIMARY KEY, status text NOT NULL, revision bigint NOT NULL,
  checkpoint jsonb NOT NULL, updated_at timestamptz NOT NULL) WITH (fillfactor = 70);
CREATE TABLE baseline.worker_leases (run_id uuid PRIMARY KEY, owner text NOT NULL, epoch bigint NOT NULL,
  expires_at timestamptz NOT NULL, updated_at timestamptz NOT NULL) WITH (fillfactor = 50);`

// baselineRuns creates n runs whose leases outlast the benchmark.
func baselineRuns(ctx context.Context, d *database, n int) ([]*heldRun, error) {
	if err := d.exec(ctx, baselineSchema); err != nil {
		return nil, err
	}
	out := make([]*heldRun, n)
	ids := make([]uuid.UUID, n)
	owners := make([]string, n)
	for i := range out {
		owner := protocol.NewOwner()
		ids[i], owners[i] = uuid.New(), owner.String()
		out[i] = &heldRun{
			lease: protocol.Lease{RunID: protocol.RunID(ids[i]), Owner: owner, Epoch: 1}, owner: owners[i],
		}
	}
	if err := d.exec(ctx, `INSERT INTO baseline.agent_runs SELECT id, 'running', 0, '{}', now() FROM unnest($1::uuid[]) AS q(id)`, ids); err != nil {
		return nil, err
	}
	err := d.exec(ctx, `INSERT INTO baseline.worker_leases SELECT id, owner, 1, now() + interval '1 day', now()
	  FROM unnest($1::uuid[], $2::text[]) AS q(id, owner)`, ids, owners)
	return out, err
}

// baselineCommit is BEGIN, lock and read the lease, read the run, write, COMMIT.
func baselineCommit(ctx context.Context, conn *pgx.Conn, r *heldRun) error {
	id := uuid.UUID(r.lease.RunID)
	tx, err := conn.Begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	var (
		owner string
		epoch int64
		live  bool
	)
	err = tx.QueryRow(ctx, `SELECT owner, epoch, expires_at > clock_timestamp() FROM baseline.worker_leases
	  WHERE run_id = $1 FOR UPDATE`, id).Scan(&owner, &epoch, &live)
	if err != nil {
		return err
	}
	if owner != r.owner || epoch != int64(r.lease.Epoch) || !live {
		return fmt.Errorf("baseline: lease of %s is not held", id)
	}
	var (
		status   string
		revision int64
	)
	err = tx.QueryRow(ctx, `SELECT status, revision FROM baseline.agent_runs WHERE run_id = $1 FOR UPDATE`, id).
		Scan(&status, &revision)
	if err != nil {
		return err
	}
	if status != "running" || revision != int64(r.revision) {
		return fmt.Errorf("baseline: run %s is %s at revision %d", id, status, revision)
	}
	tag, err := tx.Exec(ctx, `UPDATE baseline.agent_runs SET revision = revision + 1, checkpoint = $3,
	  updated_at = clock_timestamp() WHERE run_id = $1 AND revision = $2`, id, revision, []byte(payload256))
	if err != nil {
		return err
	}
	if tag.RowsAffected() != 1 {
		return fmt.Errorf("baseline: run %s was not written", id)
	}
	r.revision++
	return tx.Commit(ctx)
}
