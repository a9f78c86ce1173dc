package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// journalFormat is the newest journal format that this release replays.
// A worker skips runs with a higher one.
const journalFormat = "6"

const acquiredColumns = `run_id, owner, epoch, task_id, tenant_id, workflow, queue, status, revision, attempts,
  deadline, takeover, since_expiry_ms, exhausted, fresh, input, created_at, read_at`

const acquireRunsSQL = `SELECT outcome, coalesce(mark::text, '') AS mark, keyed IS TRUE AS keyed,
    coalesce(priority, 0) AS priority, ` + acquiredColumns + `
  FROM leasehold.acquire_runs($1, $2, $3, $4, $5, $6, ` + journalFormat + `, $7, $8::text::jsonb, $9)`

// offeredRun is a row of acquireRunsSQL.
type offeredRun struct {
	Acquired
	outcome  string
	mark     string
	priority int
}

// AcquireRuns takes up to len(r.Owners) runs (at most 100) from the queue. An empty queue yields an empty list. If the
// database's reply is lost, AcquireRuns looks the runs up by owner, so no acquired run is forgotten.
func (s *Store) AcquireRuns(ctx context.Context, r AcquireRequest) ([]Acquired, error) {
	s.warmRenewalPools()
	owners := mapSlice(r.Owners, protocol.Owner.String)
	lastTenants := s.lastServed.of(r)
	args := func(repeat bool, mark string) []any {
		return []any{owners, r.Workflows, r.Queues, r.TTL.Milliseconds(), r.Worker, repeat, lastTenants, mark, r.SkipLarge}
	}
	acquire := s.shrinking(retried("acquire runs", acquireRunsSQL, args(false, s.marks.of(r))...))
	acquire.RetryArgs = args(true, noMark)
	list, err := query(ctx, s, acquire, func(row pgx.CollectableRow) (offeredRun, error) {
		v, err := pgx.RowToStructByName[struct {
			acquiredRow
			Outcome, Mark string
			Keyed         bool
			Priority      int
		}](row)
		a := v.acquired(r.TTL)
		a.Keyed = v.Keyed
		return offeredRun{Acquired: a, outcome: v.Outcome, mark: v.Mark, priority: v.Priority}, err
	})
	s.lastServed.record(r, list)
	s.marks.record(r, list)
	out := make([]Acquired, 0, len(list))
	for _, o := range list {
		switch {
		case o.outcome == "admitted" && !o.Lease.RunID.IsZero():
			s.notifySignal(o.Lease.RunID)
		case o.outcome == "admitted":
			s.notifier.send(ChannelRuns)
		case o.outcome == "ok":
			out = append(out, o.Acquired)
			if o.Keyed && o.Exhausted {
				s.notifier.send(ChannelRuns) // the run has ended, so another run with its concurrency key may start
			}
		case o.outcome != "mark" && r.Missed != nil:
			r.Missed(o.outcome)
		}
	}
	return out, err
}

const acquireLeaseSQL = `SELECT outcome, lock_wait_us, ` + acquiredColumns + `
  FROM leasehold.acquire_lease($1, $2, $3, $4, $5, ` + journalFormat + `)`

// AcquireLease takes the lease of one run, queued or not. It waits at most ttl/10 for the row lock.
// The error wraps ErrLeaseHeld, ErrLeaseLost (owner has held this lease before), ErrNotFound,
// ErrTerminal, ErrNotAllowed (the queue is paused), ErrBusy or ErrOutcomeUnknown.
func (s *Store) AcquireLease(
	ctx context.Context, run protocol.RunID, owner protocol.Owner, ttl time.Duration, worker string,
) (Acquired, error) {
	s.warmRenewalPools()
	var outcome string
	list, err := query(ctx, s, retried("acquire lease of run "+run.String(), acquireLeaseSQL, uuid.UUID(run), owner.String(), ttl.Milliseconds(), worker, lockTimeout(ttl)),
		func(row pgx.CollectableRow) (Acquired, error) {
			v, err := pgx.RowToStructByName[struct {
				acquiredRow
				Outcome    string
				LockWaitUS int64
			}](row)
			a := v.acquired(ttl)
			outcome, a.LockWait = v.Outcome, micros(v.LockWaitUS)
			return a, err
		})
	if err != nil {
		return Acquired{}, err
	}
	switch outcome {
	case "ok", "exhausted":
		return list[0], nil
	case "held":
		return list[0], fmt.Errorf("acquire lease of run %s: %w", run, protocol.ErrLeaseHeld)
	case "lease_lost":
		return list[0], fmt.Errorf("acquire lease of run %s again: %w", run, protocol.ErrLeaseLost)
	case "missing":
		return list[0], fmt.Errorf("acquire lease of run %s: %w", run, protocol.ErrNotFound)
	case "paused":
		return list[0], fmt.Errorf("acquire lease of run %s: %w: its queue is paused", run, protocol.ErrNotAllowed)
	default:
		return list[0], fmt.Errorf("acquire lease of run %s: %w: %s", run, protocol.ErrTerminal, list[0].Status)
	}
}

// acquiredRow holds acquiredColumns. They can be null in a row that reports no acquired run.
type acquiredRow struct {
	RunID                                                       pgtype.UUID
	Owner, TaskID, TenantID, Workflow, Queue, Status, Exhausted pgtype.Text
	Epoch, Revision, Attempts, SinceExpiryMS                    pgtype.Int8
	Deadline, CreatedAt, ReadAt                                 pgtype.Timestamptz
	Takeover, Fresh                                             pgtype.Bool
	Input                                                       []byte
}

func (v *acquiredRow) acquired(ttl time.Duration) Acquired {
	a := Acquired{
		Lease:  protocol.Lease{RunID: v.RunID.Bytes, Owner: parseOwner(&v.Owner.String), Epoch: protocol.Epoch(v.Epoch.Int64)},
		TaskID: protocol.TaskID(v.TaskID.String), Tenant: v.TenantID.String, Workflow: v.Workflow.String, Queue: v.Queue.String,
		Status: protocol.RunStatus(v.Status.String), Revision: protocol.Revision(v.Revision.Int64), Attempt: int(v.Attempts.Int64),
		Deadline: v.Deadline.Time, TTL: ttl, SinceExpiry: millis(v.SinceExpiryMS.Int64),
		Exhausted: v.Exhausted.Valid, Takeover: v.Takeover.Bool, Fresh: v.Fresh.Bool,
	}
	if v.Input != nil {
		a.Loaded = true
		a.state = &RunState{
			RunID: a.Lease.RunID, TaskID: a.TaskID, Tenant: a.Tenant, Workflow: a.Workflow, Status: a.Status,
			Revision: a.Revision, Attempt: a.Attempt, Input: v.Input, Checkpoint: []byte(`{}`), // none yet
			ReadAt: v.ReadAt.Time, CreatedAt: v.CreatedAt.Time,
			Operations: make(map[protocol.OperationID]Operation),
		}
	}
	return a
}

// lockTimeout returns the longest wait for a row lock, in milliseconds. It is a tenth of the TTL,
// so that waiting never uses up the lease.
func lockTimeout(ttl time.Duration) int64 {
	return max(ttl.Milliseconds()/10, 1)
}

const renewLeasesSQL = `SELECT item, outcome, lock_wait_us FROM leasehold.renew_leases($1, $2, $3, $4, $5)`

// RenewLeases extends the leases in one database call, on a dedicated connection. Each lease has its own outcome. If
// that call fails, none of the renewals is confirmed. RenewLeases does not retry. The caller should then renew each
// lease with [Store.ConfirmLease].
func (s *Store) RenewLeases(ctx context.Context, leases []protocol.Lease, ttl time.Duration) ([]RenewOutcome, error) {
	return s.renew(ctx, s.renewals, leases, ttl, 0)
}

// ConfirmLease renews one lease, on a dedicated connection that [Store.RenewLeases] does not use. It waits at most
// ttl/10 for the row lock. The wait is also limited to half of the time until ctx's deadline, because a query that
// reaches the deadline closes its connection. The error wraps ErrLeaseLost, ErrTerminal, ErrNotFound, ErrBusy or a
// connection error.
func (s *Store) ConfirmLease(ctx context.Context, lease protocol.Lease, ttl time.Duration) error {
	out, err := s.renew(ctx, s.confirmations, []protocol.Lease{lease}, ttl, waitWithin(ctx, lockTimeout(ttl)))
	if err != nil {
		return fmt.Errorf("confirm lease of %s: %w", lease, err)
	}
	return out[0].Err
}

// waitWithin limits wait, in milliseconds, to half of the time until ctx's deadline.
func waitWithin(ctx context.Context, wait int64) int64 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return wait
	}
	left := time.Until(deadline) //nolint:forbidigo // the caller's own deadline, not a database time
	return max(min(wait, left.Milliseconds()/2), 1)
}

func (s *Store) renew(
	ctx context.Context, pool *pgxpool.Pool, leases []protocol.Lease, ttl time.Duration, waitMS int64,
) ([]RenewOutcome, error) {
	c := columnsOf(leases)
	type row struct {
		Item       int
		Outcome    string
		LockWaitUS int64
	}
	rows, err := dbcall.Attempt(ctx, pool, dbcall.Call(once("renew leases", renewLeasesSQL, c.runs, c.owners, c.epochs, ttl.Milliseconds(), waitMS)),
		pgx.RowToStructByPos[row])
	if err != nil {
		return nil, fmt.Errorf("renew leases: %w", dbcall.ProtocolError(err))
	}
	out := make([]RenewOutcome, len(leases))
	for i, l := range leases {
		out[i] = RenewOutcome{Lease: l, Err: fmt.Errorf("renew lease of %s: %w", l, protocol.ErrOutcomeUnknown)}
	}
	for _, r := range rows {
		o := &out[r.Item-1]
		o.LockWait, o.Err = micros(r.LockWaitUS), nil
		if cause := renewError(r.Outcome); cause != nil {
			o.Err = fmt.Errorf("renew lease of %s: %w", o.Lease, cause)
		}
	}
	return out, nil
}

func renewError(outcome string) error {
	switch outcome {
	case "ok":
		return nil
	case "busy":
		return protocol.ErrBusy
	case "terminal":
		return protocol.ErrTerminal
	case "missing":
		return protocol.ErrNotFound
	default:
		return protocol.ErrLeaseLost
	}
}

const requeueExpiredSQL = `SELECT run_id, owner, epoch, since_expiry_ms FROM leasehold.requeue_expired($1, $2)`

// RequeueExpired requeues up to limit runs with expired leases and returns them. It skips locked runs, and takes
// smaller batches after a database timeout. After a full batch, the next call on this Store continues after the batch's
// last run. So even if many leases expire at once, each is scanned only once.
//
// A call that returns fewer than limit runs also does two other jobs. It calls [Store.RelayChildUpdates], for updates that
// a crashed process did not relay. It also delivers the signals that applications have committed.
func (s *Store) RequeueExpired(ctx context.Context, limit int) ([]RequeueOutcome, error) {
	after := s.swept.position()
	out, err := s.requeueAfter(ctx, after, limit)
	if err == nil && len(out) < limit && after != uuid.Nil {
		s.swept.restart(after)
		after = uuid.Nil
		var before []RequeueOutcome
		before, err = s.requeueAfter(ctx, after, limit-len(out))
		out = append(out, before...)
		if len(before) > 0 && len(out) == limit {
			s.swept.advance(before)
		}
	} else if err == nil && len(out) == limit {
		s.swept.advance(out)
	}
	if len(out) > 0 {
		s.notifier.send(ChannelRuns)
	}
	if err == nil && len(out) < limit {
		err = errors.Join(s.RelayChildUpdates(ctx), s.deliverSignals(ctx))
	}
	return out, err
}

func (s *Store) requeueAfter(ctx context.Context, after uuid.UUID, limit int) ([]RequeueOutcome, error) {
	return query(ctx, s, s.shrinking(retried("requeue expired leases", requeueExpiredSQL, limit, after)),
		func(row pgx.CollectableRow) (RequeueOutcome, error) {
			var (
				r     RequeueOutcome
				owner *string
				ms    int64
			)
			err := row.Scan((*uuid.UUID)(&r.RunID), &owner, (*int64)(&r.Epoch), &ms)
			r.Owner, r.SinceExpiry = parseOwner(owner), millis(ms)
			return r, err
		})
}

// sweepCursor is the last run id that the sweep of expired leases has reached. Concurrent sweeps start
// at the same position and skip each other's locked rows.
type sweepCursor struct {
	mu  sync.Mutex // guards run
	run uuid.UUID
}

func (s *sweepCursor) position() uuid.UUID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// advance moves the cursor to the highest run id of a full batch.
func (s *sweepCursor) advance(batch []RequeueOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range batch {
		if id := uuid.UUID(r.RunID); bytes.Compare(id[:], s.run[:]) > 0 {
			s.run = id
		}
	}
}

// restart resets the cursor, unless another sweep has moved it since it was at from.
func (s *sweepCursor) restart(from uuid.UUID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run == from {
		s.run = uuid.Nil
	}
}
