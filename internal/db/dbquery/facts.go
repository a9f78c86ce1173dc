package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// namedRunFactsSQL reads the facts of the runs $1.
const namedRunFactsSQL = `SELECT leasehold.run_facts($1, false)`

// liveRunFactsSQL reads the facts of live runs of the tenants $1, workflow $2 and queue $3.
const liveRunFactsSQL = `SELECT leasehold.run_facts(s.runs, s.partial) FROM leasehold.sample_live_runs($1, $2, $3) s`

// NamedRunsSQL reads the runs $2.
const NamedRunsSQL = `WITH page AS (SELECT unnest($2::uuid[]) AS run_id)` + noEdge + readRuns

// RunFacts is the unmasked state from which the CLI, the API and the console work out a run's cause.
type RunFacts struct {
	RunID protocol.RunID `json:"run_id"`
	// Requested is false for a run that is listed only because AwaitedBy waits for it.
	Requested bool            `json:"requested"`
	AwaitedBy *protocol.RunID `json:"awaited_by"`
	// Notification is true for a run that delivers one of Leasehold's own notifications.
	Notification bool `json:"notification"`
	// Partial reports that the query left out live runs. It is the same in all rows.
	Partial     bool               `json:"partial"`
	TaskID      protocol.TaskID    `json:"task_id"`
	Workflow    string             `json:"workflow"`
	Queue       string             `json:"queue"`
	Model       string             `json:"model"`
	Status      protocol.RunStatus `json:"status"`
	Attempts    int                `json:"attempts"`
	MaxAttempts int                `json:"max_attempts"`
	// Now is the database's time, and Gate the state of its gate.
	Now       time.Time `json:"now"`
	Gate      string    `json:"gate"`
	Executing bool      `json:"executing"`
	// DueAt is when a worker may take the run, or zero. Since is when its current wait began.
	DueAt      time.Time `json:"due_at"`
	Since      time.Time `json:"since"`
	QueuePause *struct {
		Since  time.Time `json:"since"`
		Actor  string    `json:"actor"`
		Reason string    `json:"reason"`
	} `json:"queue_pause"`
	Concurrency *struct {
		Key   string    `json:"key"`
		Limit int       `json:"limit"`
		Since time.Time `json:"since"`
	} `json:"concurrency"`
	Blocked       *protocol.Mismatch       `json:"blocked"`
	BlockedDetail *protocol.MismatchDetail `json:"blocked_detail"`
	// DeferredSuccess is set if the workflow has finished, but the run may not succeed yet because a recovery from lost history
	// is unfinished.
	DeferredSuccess bool `json:"deferred_success"`
	// UndoFound is set with DeferredSuccess if a service shows that an undo of the run was sent in the lost history.
	UndoFound bool `json:"undo_found"`
	// Recovery is set for a parked run whose task is in a recovery from lost history.
	Recovery *struct {
		Since time.Time `json:"since"`
		// Signal is one of those that the run waits for, or empty.
		Signal string `json:"signal"`
		// These two end when an operator confirms the lost inputs.
		SignalWaits      bool `json:"signal_waits"`
		TimeoutPostponed bool `json:"timeout_postponed"`
	} `json:"recovery"`
	// Rules are the settings of MissingTool on which the running processes disagree, each with a process that reported it.
	Rules        []RuleSource       `json:"rules"`
	MissingTool  string             `json:"missing_tool"`
	MissingModel string             `json:"missing_model"`
	MissingApp   string             `json:"missing_app"`
	MissingField string             `json:"missing_field"`
	Question     *protocol.Question `json:"question"`
	// Failure ended the run. The other three errors are being retried. Each is nil if there is none.
	Failure      json.RawMessage  `json:"failure"`
	AttemptError json.RawMessage  `json:"attempt_error"`
	StepError    json.RawMessage  `json:"step_error"`
	ModelError   json.RawMessage  `json:"model_error"`
	Operations   []OperationFacts `json:"operations"`
	// FailedUndo is an operation whose failed undo the run waits for.
	FailedUndo protocol.OperationID `json:"failed_undo"`
	// UndoWaitsFor is the first call of another run that a compensation waits for. Operations includes such calls.
	UndoWaitsFor *struct {
		OperationID protocol.OperationID `json:"operation_id"`
		Tool        string               `json:"tool"`
	} `json:"undo_waits_for"`
	// LostLeases counts the leases that have expired since the run's last progress.
	LostLeases int `json:"lost_leases"`
	// UpdatedAt is the run's last write or acquisition, and FailingSince the first of the errors that it retries.
	UpdatedAt    time.Time `json:"updated_at"`
	FailingSince time.Time `json:"failing_since"`
	RunningStep  *struct {
		StepID protocol.StepID `json:"step_id"`
		Since  time.Time       `json:"since"`
	} `json:"running_step"`
	// OtherSignal is the newest signal that was sent while the run waited for one with another name.
	OtherSignal *struct {
		Name    string    `json:"name"`
		Awaited string    `json:"awaited"`
		Since   time.Time `json:"since"`
	} `json:"other_signal"`
	// KeyHolder is one of the runs that have the slots of Concurrency.
	KeyHolder *struct {
		RunID      protocol.RunID `json:"run_id"`
		SameTenant bool           `json:"same_tenant"`
	} `json:"key_holder"`
	// AncestorsHoldKey reports that runs which wait for this one have all slots of Concurrency.
	AncestorsHoldKey bool `json:"ancestors_hold_key"`
	// HoldsScheduleSince is when the run's schedule first delayed or skipped a tick because this run was unfinished, or zero.
	HoldsScheduleSince time.Time `json:"holds_schedule_since"`
	// NeedsNewerWorker reports that the workers of its queue cannot read the run's journal.
	NeedsNewerWorker bool `json:"needs_newer_worker"`
	// Creators names those who have submitted or retried the task. It is set only if Operations is not empty.
	Creators []string `json:"creators"`
}

// OperationFacts describes an open operation in [RunFacts].
type OperationFacts struct {
	OperationID   protocol.OperationID     `json:"operation_id"`
	Tool          string                   `json:"tool"`
	Status        protocol.OperationStatus `json:"status"`
	Hold          string                   `json:"hold"`
	Attention     string                   `json:"attention"`
	NeedsApproval bool                     `json:"needs_approval"`
	Since         time.Time                `json:"since"`
	Attempts      int                      `json:"attempts"`
	// ApprovalMayBeLost is set if the call lacks an approval, and its task is in a recovery from lost history.
	ApprovalMayBeLost bool `json:"approval_may_be_lost"`
	// ResponseStatus is the HTTP status of the last send, or 0. ResponseHidden is set if a data policy hides it.
	ResponseStatus int  `json:"response_status"`
	ResponseHidden bool `json:"response_hidden"`
	// ResponseDenied is set if that response means 403 under another status.
	ResponseDenied bool `json:"response_denied"`
	// Ended is the tools.Ending of the last send, or empty.
	Ended string `json:"ended"`
	// ReadOnly and MaxAttempts are the stored capabilities read_only and attempts.
	ReadOnly    bool `json:"read_only"`
	MaxAttempts int  `json:"max_attempts"`
	// Basis is the kind of the newest trusted evidence.
	Basis        string `json:"basis"`
	ResourceBusy bool   `json:"resource_busy"`
	LimitedBy    string `json:"limited_by"`
	// BasisFromQuery is set if Basis is the response to a query, which is then newer than ResponseStatus.
	BasisFromQuery bool `json:"basis_from_query"`
	// MissesRule is set if the operation is no longer resent until an operator decides. A resend would bypass an approval rule
	// or once_within that its tool has since got, or its attempts keep ending their process.
	MissesRule bool `json:"misses_rule"`
	// Pause is the tool's last pause, which may have run out. It is zero after a resume.
	Pause struct {
		Until      time.Time `json:"until"`
		Reason     string    `json:"reason"`
		ByOperator bool      `json:"by_operator"`
	} `json:"pause"`
	// HasSignature is set if the operation stores the signature of the function tool that the workflow was written for.
	HasSignature bool `json:"has_signature"`
	// LookupDueAt is set if, after a failover or restore, the operation waits only for a reconciler to ask
	// its service whether it was sent.
	LookupDueAt time.Time `json:"lookup_due_at"`
	// Misfit is set if it is held because its request fits no input schema.
	Misfit bool `json:"misfit"`
	// Rules lists the tool's settings on which the running processes disagree. If the operation has the hold "rule", it also
	// lists the settings that can cause that hold, such as input_schema and intent_key.
	Rules []RuleSource `json:"rules"`
	// DueAt is when a reconciler should take the operation, or zero.
	DueAt time.Time `json:"due_at"`
	// Describes is the tool or pattern that a call of [protocol.DescribeTool] asks about.
	Describes string `json:"describes"`
	// Resumable is set for a resumable call that has been sent. Since is then Resumable.Since.
	Resumable *ResumableState `json:"resumable"`
}

// NamedRunFacts returns the facts of runs, and of the live descendants that they wait for, in no order.
func NamedRunFacts(ctx context.Context, pool *pgxpool.Pool, runs []protocol.RunID) ([]RunFacts, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read the facts of runs", namedRunFactsSQL, mapSlice(runs, protocol.RunID.String))), scanFacts)
}

// LiveRunFacts is [NamedRunFacts] for the live runs that match the tenants, workflow and queue.
// With 1,000 or more of them, it reads a selection and sets Partial.
func LiveRunFacts(ctx context.Context, pool *pgxpool.Pool, tenants []string, workflow, queue string) ([]RunFacts, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read the facts of live runs", liveRunFactsSQL, tenants, workflow, queue)), scanFacts)
}

func scanFacts(row pgx.CollectableRow) (RunFacts, error) {
	f, err := pgx.RowTo[RunFacts](row)
	for _, doc := range []*json.RawMessage{&f.Failure, &f.AttemptError, &f.StepError, &f.ModelError} {
		if string(*doc) == "null" {
			*doc = nil
		}
		Decode(doc)
	}
	return f, err
}
