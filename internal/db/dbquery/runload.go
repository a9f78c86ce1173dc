package dbquery

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A worker uses the calls in this file to manage and report its load. They affect only when runs execute and how much they read,
// so their failure cannot make a run incorrect.

// Database is a *store.Store, or a wrapper that embeds one.
type Database interface {
	Pool() *pgxpool.Pool
}

const measureRunsSQL = `SELECT leasehold.measure_runs($1, $2)`

// MeasureRuns estimates the bytes that Store.ReadRuns would read for each run, in order. It stops once the sum of the
// estimates reaches limit. The result includes the run that reached the limit.
func MeasureRuns(ctx context.Context, db Database, runs []protocol.RunID, limit int64) ([]int64, error) {
	ids := make([]string, len(runs))
	for i, run := range runs {
		ids[i] = run.String()
	}
	return dbcall.Query(ctx, db.Pool(), dbcall.Retried("measure runs", measureRunsSQL, ids, limit), pgx.RowTo[int64])
}

const releaseLargeRunSQL = `SELECT leasehold.release_large_run($1, $2, $3)`

// ReleaseLargeRun releases the lease of a run for which the worker lacks memory. Until the run is next acquired, requests with
// AcquireRequest.SkipLarge leave it out. Other workers find the run at their next poll.
func ReleaseLargeRun(ctx context.Context, db Database, lease protocol.Lease) error {
	call := dbcall.Retried("release large run", releaseLargeRunSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch))
	outcomes, err := dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[string])
	if err == nil && outcomes[0] != "ok" {
		return fmt.Errorf("release large run %s: %s", lease, outcomes[0])
	}
	return err
}

// Original is an operation that a compensation undoes.
type Original struct {
	RunID                  protocol.RunID
	StepID                 protocol.StepID
	EffectVersion, Amended protocol.EffectVersion
	Tool, Digest, RemoteID string
	Status                 protocol.OperationStatus
	Result                 json.RawMessage
}

const readOriginalSQL = `SELECT run_id, step_id, effect_version, tool_name, request_digest, status, coalesce(remote_id, ''), result,
  coalesce(amended_version, 0) FROM leasehold.read_compensated($1, $2, $3, $4)`

// ReadOriginal is Store.ReadCompensated for one operation.
func ReadOriginal(ctx context.Context, db Database, lease protocol.Lease, id protocol.OperationID) ([]Original, error) {
	call := dbcall.Retried("read compensated operation", readOriginalSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch), string(id))
	return dbcall.Query(ctx, db.Pool(), call, func(row pgx.CollectableRow) (op Original, err error) {
		err = row.Scan((*uuid.UUID)(&op.RunID), (*string)(&op.StepID), (*int32)(&op.EffectVersion), &op.Tool, &op.Digest,
			(*string)(&op.Status), &op.RemoteID, (*[]byte)(&op.Result), (*int32)(&op.Amended))
		return op, err
	})
}

// WaitingCall is an operation that is held or has not been sent.
type WaitingCall struct {
	ID protocol.OperationID
	// Held is set if it waits for an operator, a pause or an unknown operation.
	Held bool
	// Queue identifies its tool and priority. It is empty if the call is held, or follows another on its resource.
	Queue string
	// Unsent is how long it has waited for a dispatcher.
	Unsent time.Duration
	// RateLimited is set if a dispatcher reports a rate as the tool's bottleneck.
	RateLimited bool
}

// Tool returns the tool's name, or "" if Queue is empty. Queue consists of an eight-digit priority followed by that name.
func (c WaitingCall) Tool() string { return c.Queue[min(8, len(c.Queue)):] }

const waitingCallsSQL = `SELECT id, held, queue, unsent, rate_limited FROM leasehold.waiting_calls($1)`

// WaitingCalls returns those of ids that are held or unsent.
func WaitingCalls(ctx context.Context, db Database, ids []protocol.OperationID) ([]WaitingCall, error) {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = string(id)
	}
	return dbcall.Query(ctx, db.Pool(), dbcall.Retried("read waiting calls", waitingCallsSQL, texts), pgx.RowToStructByPos[WaitingCall])
}

// StepReport says that a step has been running for Age, and that its run is at Revision.
type StepReport struct {
	Lease    protocol.Lease
	Revision protocol.Revision
	StepID   protocol.StepID
	Age      time.Duration
}

const reportStepsSQL = `SELECT leasehold.report_steps($1, $2, $3, $4, $5, $6)`

// ReportSteps records running steps for display, at most one for each run. A report ends with its lease, with the
// run's next write, or after three minutes.
func ReportSteps(ctx context.Context, db Database, steps []StepReport) error {
	var (
		runs, owners, ids       []string
		epochs, revisions, ages []int64
	)
	for _, r := range steps {
		runs, owners, epochs = append(runs, r.Lease.RunID.String()), append(owners, r.Lease.Owner.String()), append(epochs, int64(r.Lease.Epoch))
		revisions, ids, ages = append(revisions, int64(r.Revision)), append(ids, string(r.StepID)), append(ages, r.Age.Milliseconds())
	}
	_, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("report running steps", reportStepsSQL, runs, owners, epochs, revisions, ids, ages), func(pgx.CollectableRow) (struct{}, error) { return struct{}{}, nil })
	return err
}
