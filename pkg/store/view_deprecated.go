package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// These methods and types remain only because earlier releases exported them, so they must not change. The console now uses
// their counterparts in internal/db/dbquery.

// StatusCount is the number of runs or operations in one status.
type StatusCount struct {
	Status string
	Count  int64
	// Partial reports that the count stopped at its scan limit, so it is a lower bound.
	Partial bool
}

// WorkflowStats summarises the runs of one workflow.
type WorkflowStats struct {
	Workflow string
	// Pending and Running count live runs of any age.
	Pending, Running int64
	// Succeeded, Failed and Cancelled count the runs that were created in the window.
	Succeeded, Failed, Cancelled int64
	// Median and P95 are percentiles of the time from the creation to the end of a succeeded run.
	Median, P95 time.Duration
}

// WorkflowSummary is the result of [Store.BrowseWorkflows].
type WorkflowSummary struct {
	Workflows []WorkflowStats // by name
	// LivePartial reports that the counts of live runs are lower bounds.
	LivePartial bool
	// CutAt is zero unless the scan limit shortened the window. It is then the window's start.
	CutAt time.Time
}

// Hit is a search result.
type Hit struct {
	Kind string // run, task or operation
	ID   string
	// Why names the identifier that matched.
	Why string
}

// ScopeView has the facts that decide who may access a task or run.
type ScopeView struct {
	TaskID protocol.TaskID
	// RunID is the run that was asked for, or else the task's active run.
	RunID            protocol.RunID
	Tenant, Workflow string
	// CreatedAt is when the task was created.
	CreatedAt time.Time
	// Questions are the signals that answer the run's open questions.
	Questions []string
}

// HiddenValues holds the unmasked values of the hidden request and result fields in a task family.
type HiddenValues struct {
	// Runs are those of the requested runs that may have received the values.
	Runs []protocol.RunID
	// Values is a JSON array. It is nil if the values are too large to read, or were purged.
	Values json.RawMessage
}

// CallView is the state of a call of the MCP endpoint.
type CallView struct {
	// ID is the id of the task that was created for the call. If another task's operation already has the same intent, ID
	// is the id of that operation instead.
	ID     string `json:"call"`
	Tenant string `json:"tenant"`
	Tool   string `json:"tool"`
	// Status is pending, awaiting_approval, unknown, succeeded, failed, denied, cancelled, expired, undone or conflict.
	// With conflict, ID names the existing call that has the same intent.
	Status string `json:"status"`
	// RunID is zero for the operation of another task. OperationID is empty until a worker registers it.
	RunID       protocol.RunID       `json:"run_id"`
	OperationID protocol.OperationID `json:"operation_id"`
	// Stopped reports that the ledger has stopped the call as a repeat of OperationID.
	Stopped bool `json:"stopped"`
	// Unsent reports that cancelling the call's task would withdraw it.
	Unsent  bool   `json:"unsent"`
	Receipt string `json:"receipt"`
	// TimesDone counts how often the call's intent has taken effect within the tool's once_within window.
	TimesDone int    `json:"times_done"`
	Reason    string `json:"reason"`
	// Digests are those of the caller's request and of the operation's. A purged call has none.
	Digests []string `json:"digests"`
}

// CallQuery is a request of a tool with once_within.
type CallQuery struct {
	Tenant, Tool string
	Capabilities json.RawMessage
	// Request is canonical and encrypted, as a worker would register it.
	Request json.RawMessage
	Digest  string
	// Receipt is the token that an earlier call returned when it succeeded. A client passes it to repeat that call on purpose.
	Receipt string
}

// FoundCall has either the existing call that a [CallQuery] matches, or the id of the task to create for it. It is zero
// if [CallQuery.Receipt] is set but refused: the receipt names no call with the request's intent, or the tool forbids
// repeats.
type FoundCall struct {
	Existing *CallView
	NextTask protocol.TaskID
	// Follows is the operation of the call that [CallQuery.Receipt] names.
	Follows protocol.OperationID
	// Approval reports that the new call needs an operator's approval. For example, it is set if an earlier call with the
	// same request has been purged, and an operator may have amended that call.
	Approval bool
}

// StepSource names the journal entry or the operation that holds a step's output.
type StepSource struct {
	RunID       protocol.RunID
	Revision    protocol.Revision
	OperationID protocol.OperationID
}

// StepOutput is the unmasked output of a step.
type StepOutput struct {
	Value json.RawMessage
	// Omitted reports that Value was too large.
	Omitted bool
	// Hidden and Request are set for an operation that has hidden fields.
	Hidden, Request json.RawMessage
	// Basis and Evidence say why an operation has not succeeded.
	Basis    string
	Evidence json.RawMessage
}

// Minute counts the runs created in one minute by their current status. See
// [Store.BrowseThroughput] for the limits.
type Minute struct {
	At        time.Time `json:"at"`
	Succeeded int64     `json:"succeeded"`
	Failed    int64     `json:"failed"`
	Cancelled int64     `json:"cancelled"`
	Live      int64     `json:"live"`
	// Takeovers counts the leases taken over from an unresponsive owner in this minute, among the
	// newest runs.
	Takeovers int64 `json:"takeovers"`
}

// ToolActivity counts a tool's operations in recent runs by status.
type ToolActivity struct {
	Tool                                                              string
	Succeeded, Failed, Unknown, Cancelled, Prepared, Dispatching, All int64
}

// CountRuns counts by status the unarchived runs that match the other filters of q. It reads the
// newest MaxCounted runs of each live status, and the newest 300 of each final one. A status without
// runs may be omitted. Nil tenants select all tenants.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) CountRuns(ctx context.Context, q RunQuery, tenants []string) ([]StatusCount, error) {
	f := dbquery.RunFilter{Workflow: q.Workflow, Queue: q.Queue, Tenant: q.Tenant, Labels: q.Labels, Since: q.Since, NoChildren: q.NoChildren}
	list, err := dbquery.CountRuns(ctx, s.pool, f, tenants)
	return convertRows(list, func(v dbquery.StatusCount) StatusCount { return StatusCount(v) }), err
}

// CountOperations is like [Store.CountRuns], but counts operations. The tool and the run are optional filters. If a run
// is given, the counts are exact and include archived operations.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) CountOperations(ctx context.Context, tool string, run protocol.RunID, tenants []string) ([]StatusCount, error) {
	list, err := dbquery.CountOperations(ctx, s.pool, tool, run, tenants)
	return convertRows(list, func(v dbquery.StatusCount) StatusCount { return StatusCount(v) }), err
}

// BrowseWorkflows summarises the live runs, and the unarchived finished runs that were created
// within window. It reads at most MaxCounted runs of each live status, and 5,000 finished runs.
// Nil tenants select all tenants.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) BrowseWorkflows(ctx context.Context, window time.Duration, tenants []string) (WorkflowSummary, error) {
	sum, err := dbquery.Workflows(ctx, s.pool, window, tenants)
	list := convertRows(sum.Workflows, func(v dbquery.WorkflowStats) WorkflowStats { return WorkflowStats(v) })
	return WorkflowSummary{list, sum.LivePartial, sum.CutAt}, err
}

// Search finds runs, tasks and operations by identifier. It matches a run id, a trace id (the run id without dashes), a
// task id or its prefix, an operation id, or the owner of a held lease. It also matches an operation's remote id, but
// only within the newest 2,000 runs.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) Search(ctx context.Context, text string) ([]Hit, error) {
	list, err := dbquery.Search(ctx, s.pool, text)
	return convertRows(list, func(v dbquery.Hit) Hit { return Hit(v) }), err
}

// BrowseThroughput returns counts of runs and lease takeovers for each of the last 60 minutes, oldest first. It counts
// at most 10,000 runs of each status, and the takeovers of the newest 2,000 runs.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) BrowseThroughput(ctx context.Context) ([]Minute, error) {
	list, err := dbquery.Throughput(ctx, s.pool)
	return convertRows(list, func(v dbquery.Minute) Minute { return Minute(v) }), err
}

// ToolActivity counts the operations of the newest 500 runs, by tool.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) ToolActivity(ctx context.Context) ([]ToolActivity, error) {
	list, err := dbquery.ReadToolActivity(ctx, s.pool)
	return convertRows(list, func(v dbquery.ToolActivity) ToolActivity { return ToolActivity(v) }), err
}

// ReadScopes returns a row for each of the tasks and runs that exists, in no order.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) ReadScopes(ctx context.Context, tasks []protocol.TaskID, runs []protocol.RunID) ([]ScopeView, error) {
	list, err := dbquery.ReadScopes(ctx, s.pool, tasks, runs)
	return convertRows(list, func(v dbquery.ScopeView) ScopeView {
		return ScopeView{v.TaskID, v.RunID, v.Tenant, v.Workflow, v.CreatedAt, v.Questions}
	}), err
}

// ReadHiddenValues returns the unmasked values of the hidden fields in the task families of the given runs. A family
// without hidden values has no entry.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) ReadHiddenValues(ctx context.Context, runs []protocol.RunID) ([]HiddenValues, error) {
	list, err := dbquery.ReadHiddenValues(ctx, s.pool, runs)
	return convertRows(list, func(v dbquery.HiddenValues) HiddenValues { return HiddenValues(v) }), err
}

// ReadCall reads a call. The error wraps ErrNotFound.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) ReadCall(ctx context.Context, id string) (CallView, error) {
	v, err := dbquery.ReadCall(ctx, s.pool, id)
	return releasedCall(v), err
}

// FindCall finds the call of a request's intent. It writes nothing.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) FindCall(ctx context.Context, q CallQuery) (FoundCall, error) {
	v, err := dbquery.FindCall(ctx, s.pool, dbquery.CallQuery(q))
	found := FoundCall{NextTask: v.NextTask, Follows: v.Follows, Approval: v.Approval}
	if v.Existing != nil {
		found.Existing = new(releasedCall(*v.Existing))
	}
	return found, err
}

// StepRecords returns the journal of a run and of the runs that it resumes, oldest first, unmasked
// and without outputs. It adds entries of the kinds "operation" and "lease", and ends with one of
// the kind "now", which has the database's time. The payloads are not a stable format.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) StepRecords(ctx context.Context, id protocol.RunID) ([]JournalEntry, error) {
	return dbquery.StepRecords[JournalEntry](ctx, s.pool, id)
}

// StepOutputs returns one output for each source. It omits values over maxBytes.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) StepOutputs(ctx context.Context, sources []StepSource, maxBytes int) ([]StepOutput, error) {
	list, err := dbquery.StepOutputs(ctx, s.pool, mapSlice(sources, func(v StepSource) dbquery.StepSource { return dbquery.StepSource(v) }), maxBytes)
	return convertRows(list, func(v dbquery.StepOutput) StepOutput { return StepOutput(v) }), err
}

// StreamRecords returns the records from which a task's event stream is built. It reads the given run from the revision
// that follows after. If the task has no such run, it reads the task's oldest run from its start. The records come from
// one snapshot and are not masked. Their kinds and payloads are not a stable format.
//
// offset is how many bytes of streamed text the caller already has from the step execution that epoch and step
// identify. Those bytes are skipped, unless the text has been replaced.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) StreamRecords(
	ctx context.Context, task protocol.TaskID, run protocol.RunID, after protocol.Revision, epoch protocol.Epoch, step protocol.StepID, offset int,
) ([]JournalEntry, error) {
	return dbquery.StreamRecords[JournalEntry](ctx, s.pool, task, run, after, epoch, step, offset)
}

func releasedCall(v dbquery.CallView) CallView {
	return CallView{
		ID: v.ID, Tenant: v.Tenant, Tool: v.Tool, Status: v.Status, RunID: v.RunID,
		OperationID: v.OperationID, Stopped: v.Stopped, Unsent: v.Unsent, Receipt: v.Receipt, TimesDone: v.TimesDone,
		Reason: v.Reason, Digests: v.Digests,
	}
}

// convertRows is mapSlice, except that nil stays nil.
func convertRows[T, U any](rows []T, convert func(T) U) []U {
	if rows == nil {
		return nil
	}
	return mapSlice(rows, convert)
}

// ActiveRuns returns the latest run of each of the tasks, in no particular order.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) ActiveRuns(ctx context.Context, tasks []protocol.TaskID) ([]protocol.RunID, error) {
	return dbquery.ActiveRuns(ctx, s.pool, tasks)
}

// CountQuestions counts the open questions of up to MaxCounted runs.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) CountQuestions(ctx context.Context) (int, error) {
	return dbquery.CountQuestions(ctx, s.pool, nil)
}

// Bottlenecks returns the limits that currently hold back tools' calls, as dispatchers have reported them. A tool is
// listed only if its name is a pattern, or if it has a prepared operation without a hold.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) Bottlenecks(ctx context.Context) ([]Bottleneck, error) {
	list, err := dbquery.Bottlenecks(ctx, s.pool)
	return convertRows(list, func(v dbquery.Bottleneck) Bottleneck { return Bottleneck{v.Tool, ToolLimit(v.Limit)} }), err
}
