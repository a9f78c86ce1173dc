package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// recoveryTimeout allows for a statement that reads every unfinished task.
const recoveryTimeout = 5 * time.Minute

// Recovery has the calls with which an operator recovers from lost history. It needs the operator's role.
type Recovery struct{ pool *pgxpool.Pool }

// RecoveryOn returns the Recovery of a pool.
func RecoveryOn(pool *pgxpool.Pool) Recovery { return Recovery{pool} }

func queryRecovery[T any](ctx context.Context, d Recovery, c dbcall.Call, scan pgx.RowToFunc[T]) ([]T, error) {
	c.Timeout = recoveryTimeout
	return dbcall.Query(ctx, d.pool, c, scan)
}

// first returns the first row, or the zero value.
func first[T any](rows []T, err error) (row T, _ error) {
	if len(rows) > 0 {
		row = rows[0]
	}
	return row, err
}

// Progress says how far the recovery from the latest loss has come.
type Progress struct {
	// Since is the start of the lost period.
	Since time.Time
	// Unfinished is set while present or future calls are held.
	Unfinished bool
	// Audited is set once an audit has been applied.
	Audited bool
	// Confirmed is set once an operator has confirmed that the lost signals, approvals and cancellations were sent again, or has
	// run "failover release --all".
	Confirmed bool
	// Until is the end of the lost period: the time at which the latest failover or restore was acknowledged.
	Until time.Time
}

// HasLoss reports whether this database has ever acknowledged a loss. Since and Until are the Unix epoch otherwise.
func (p Progress) HasLoss() bool { return p.Until.Unix() > 0 }

const progressSQL = `SELECT greatest(l.since, 'epoch'),
    l.released IS FALSE OR EXISTS (SELECT FROM leasehold.failover_tasks) OR EXISTS (SELECT FROM leasehold.held_by_lost_history()), l.audited_at IS NOT NULL,
    l.confirmed_at IS NOT NULL OR l.released IS TRUE, greatest(l.acknowledged_at, l.last_acknowledged_at, 'epoch')
  FROM (SELECT) one LEFT JOIN leasehold.lost_history l ON true`

// RecoveryProgress reads the progress.
func (d Recovery) RecoveryProgress(ctx context.Context) (Progress, error) {
	return first(queryRecovery(ctx, d, dbcall.Retried("read the recovery's progress", progressSQL), pgx.RowToStructByPos[Progress]))
}

// HeldCall is a call that the lost history may have sent.
type HeldCall struct {
	RunID              protocol.RunID
	StepID             protocol.StepID
	Digest, RemoteID   string
	Body, Capabilities json.RawMessage
	Fence              protocol.Fence
	// FirstSentAt is the earliest time at which the call may have been sent.
	FirstSentAt time.Time

	// Task is the root of its family.
	Task   protocol.TaskID
	Status protocol.OperationStatus
	// SettleLeft is the time until a query is sure to see a lost send.
	SettleLeft time.Duration
	// Fixed is set if the lost history would have made this call with the same id and request.
	Fixed bool
	// Settled is set if an operator has marked it compensated.
	Settled bool
	// OtherSender is set if the call may have been sent with other tool settings than the calling process has. LacksDataRule is
	// set if that process lacks a data rule that is in force.
	OtherSender, LacksDataRule bool
	// OtherIDs are those of the step's other versions, which the lost history may have sent. Only [Lookups.Read] sets them.
	OtherIDs []protocol.OperationID
}

const heldCallColumns = `task_id AS task, status, run_id, step_id, request_digest AS digest, request_body, capabilities AS raw_capabilities,
  remote_id, registered_incarnation, registered_epoch, earliest_send AS first_sent_at, settle_left_ms, fixed, settled, other_sender, lacks_data_rule`

const heldCallSQL = `SELECT ` + heldCallColumns + ` FROM leasehold.read_held_call($1, $2)`

// ReadHeldCall returns a zero value if the call is no longer held. reader is a rules.Sender.
func (d Recovery) ReadHeldCall(ctx context.Context, id protocol.OperationID, reader json.RawMessage) (HeldCall, error) {
	read := dbcall.Retried("read a held call", heldCallSQL, string(id), string(reader))
	return first(queryRecovery(ctx, d, read, scanHeldCall))
}

func scanHeldCall(row pgx.CollectableRow) (HeldCall, error) {
	v, err := pgx.RowToStructByNameLax[struct {
		HeldCall
		RequestBody, RawCapabilities []byte
		RegisteredIncarnation        protocol.Incarnation
		RegisteredEpoch              protocol.Epoch
		SettleLeftMS                 int64
	}](row)
	c := v.HeldCall
	c.Body, c.Capabilities = v.RequestBody, v.RawCapabilities
	c.Fence = protocol.Fence{Incarnation: v.RegisteredIncarnation, Epoch: v.RegisteredEpoch}
	c.SettleLeft = durations.Times(v.SettleLeftMS, time.Millisecond)
	return c, err
}

// PossibleEvent is something that the lost history may have done to a task, besides its held calls.
type PossibleEvent struct {
	// Kind is "undo", "signal" or "success".
	Kind       string
	Root, Task protocol.TaskID
	// Subject is the undo's tool, or the signal's name.
	Subject string
	// Operation has the effect that may be undone.
	Operation protocol.OperationID
	// Undo is nil unless the calling process can query the service for the undo.
	Undo *PossibleUndo
}

// PossibleUndo is the call with which a compensation would have undone an effect.
type PossibleUndo struct {
	ID protocol.OperationID `json:"id"`
	// Template is its request, with references to Result.
	Template json.RawMessage `json:"template"`
	Result   json.RawMessage `json:"result"`
	// It was sent between these two times, if at all.
	EarliestSend   time.Time `json:"earliest_send"`
	AcknowledgedAt time.Time `json:"acknowledged_at"`
}

const possibleEventsSQL = `SELECT * FROM leasehold.possible_events($1)`

// PossibleEvents lists the undos, signals and successes that may have happened in the lost history, for all tasks that are still
// under recovery. readers is a JSON object that maps each tool to the caller's settings for it, as a rules.Sender.
func (d Recovery) PossibleEvents(ctx context.Context, readers json.RawMessage) ([]PossibleEvent, error) {
	return queryRecovery(ctx, d, dbcall.Retried("list possible undos and signals", possibleEventsSQL, string(readers)), pgx.RowToStructByPos[PossibleEvent])
}

const recordAuditSQL = `SELECT leasehold.record_audit($1)`

// RecordAudit notes that an audit was applied, and has shown these held operations to the operator. From then on, "failover
// release" skips held operations that no audit has shown.
func (d Recovery) RecordAudit(ctx context.Context, shown []string) error {
	_, err := queryRecovery(ctx, d, dbcall.Retried("record the audit", recordAuditSQL, shown), pgx.RowTo[int64])
	return err
}

const startRecoverySQL = `SELECT true FROM leasehold.start_recovery(true)`

// StartRecovery makes reconcilers query the services for calls that the lost history may have sent. It also keeps tasks from
// succeeding until an operator confirms that the lost signals, approvals and cancellations were sent again.
func (d Recovery) StartRecovery(ctx context.Context) error {
	_, err := queryRecovery(ctx, d, dbcall.Retried("start the recovery", startRecoverySQL), pgx.RowTo[bool])
	return err
}

const recordListsSQL = `SELECT true FROM leasehold.record_lists($1, $2)`

// RecordLists notes that an audit has applied the service's complete list of effects for each tool in listed. cleared is the subset
// of listed for which the audit has also restored every lost intent. For those tools, once_within stops repeated calls again.
func (d Recovery) RecordLists(ctx context.Context, listed, cleared []string) error {
	_, err := queryRecovery(ctx, d, dbcall.Retried("record the lists", recordListsSQL, listed, cleared), pgx.RowTo[bool])
	return err
}

// Lag is a task family that may not yet have repeated all the steps that it made in the lost history.
type Lag struct {
	Task protocol.TaskID `json:"task_id"`
	// Reason is one of those in recovery/release.sql.
	Reason    string               `json:"reason"`
	Operation protocol.OperationID `json:"operation_id,omitempty"`
}

// Moves reports whether the family gets further without an operator.
func (l Lag) Moves() bool { return l.Reason == "runnable" || l.Reason == "sending" }

const laggingSQL = `SELECT task_id, reason, coalesce(operation_id, '') FROM leasehold.lagging_families('', false)`

// LaggingFamilies returns the task families whose holds "failover release" would not lift yet.
func (d Recovery) LaggingFamilies(ctx context.Context) ([]Lag, error) {
	return queryRecovery(ctx, d, dbcall.Retried("list the tasks that are catching up", laggingSQL), pgx.RowToStructByPos[Lag])
}

// Release is the result of ReleaseCaughtUp.
type Release struct {
	// Operations counts the operations whose failover hold was lifted.
	Operations int64
	// Lagging counts the families that were left out, and LeftOut has the first of them.
	Lagging int64
	LeftOut []Lag
}

const releaseSQL = `SELECT r.* FROM leasehold.release_failover_holds($1, $2, $3, $4) r`

// ReleaseCaughtUp lifts the failover holds on the calls of tool, or of all tools if tool is "". It leaves out the
// families that may still repeat steps of the lost history (see [Lag]).
func (d Recovery) ReleaseCaughtUp(ctx context.Context, tool string, despiteAudit bool, actor, reason string) (Release, error) {
	release := dbcall.Retried("release failover holds", releaseSQL, tool, despiteAudit, actor, reason)
	release.Idempotent = false // a retry could release calls that the operator has not seen
	return first(queryRecovery(ctx, d, release, pgx.RowToStructByPos[Release]))
}
