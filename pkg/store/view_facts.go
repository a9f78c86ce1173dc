package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// RunFacts is the unmasked state behind a run's [Cause].
// Its fields may change between releases.
type RunFacts struct {
	RunID protocol.RunID `json:"run_id"`
	// Requested is false for a run that is listed only because AwaitedBy waits for it.
	Requested bool            `json:"requested"`
	AwaitedBy *protocol.RunID `json:"awaited_by"`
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
	DueAt       time.Time   `json:"due_at"`
	Since       time.Time   `json:"since"`
	QueuePause  *QueuePause `json:"queue_pause"`
	Concurrency *struct {
		Key   string    `json:"key"`
		Limit int       `json:"limit"`
		Since time.Time `json:"since"`
	} `json:"concurrency"`
	Blocked     *protocol.Mismatch `json:"blocked"`
	MissingTool string             `json:"missing_tool"`
	Question    *protocol.Question `json:"question"`
	// Failure ended the run. The other three errors are being retried. Each is nil if there is none.
	Failure      json.RawMessage `json:"failure"`
	AttemptError json.RawMessage `json:"attempt_error"`
	StepError    json.RawMessage `json:"step_error"`
	ModelError   json.RawMessage `json:"model_error"`
	// NamesTool reports that the run has an error or question, and that its input names one of the
	// query's tools.
	NamesTool  bool             `json:"names_tool"`
	Operations []OperationFacts `json:"operations"`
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
	// Basis and Evidence are from the newest trusted evidence, without the remote's response.
	Basis        string          `json:"basis"`
	Evidence     json.RawMessage `json:"evidence"`
	ResourceBusy bool            `json:"resource_busy"`
	LimitedBy    ToolLimit       `json:"limited_by"`
	// Pause is the tool's last pause, which may have run out. It is zero after a resume.
	Pause struct {
		Until      time.Time `json:"until"`
		Reason     string    `json:"reason"`
		ByOperator bool      `json:"by_operator"`
	} `json:"pause"`
}

// RunFacts returns the facts of the given runs, and of the live descendants that they wait for, in no order. tools
// lists the tool names to look for in a run's input; see [RunFacts.NamesTool].
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) RunFacts(ctx context.Context, runs []protocol.RunID, tools []string) ([]RunFacts, error) {
	return query(ctx, s, retried("read the facts of runs", dbquery.NamedRunFactsSQL, tools, mapSlice(runs, protocol.RunID.String)).byKey(), scanFacts)
}

// LiveRunFacts is [Store.RunFacts] for the live runs that match the tenants, workflow and queue of q. If there are
// 1,000 or more such runs, it reads only a sample and sets [RunFacts.Partial] in every row.
//
// Deprecated: It serves only Leasehold's console. Use the HTTP API.
func (s *Store) LiveRunFacts(ctx context.Context, q StuckQuery, tools []string) ([]RunFacts, error) {
	return query(ctx, s, retried("read the facts of live runs", dbquery.LiveRunFactsSQL, tools, q.Tenants, q.Workflow, q.Queue).byKey(), scanFacts)
}

func scanFacts(row pgx.CollectableRow) (RunFacts, error) {
	f, err := pgx.RowTo[RunFacts](row)
	for _, doc := range []*json.RawMessage{&f.Failure, &f.AttemptError, &f.StepError, &f.ModelError} {
		if string(*doc) == "null" {
			*doc = nil
		}
		decode(doc)
	}
	for i := range f.Operations {
		decode(&f.Operations[i].Evidence)
	}
	return f, err
}

// GetRuns reads runs without their documents, newest first. It skips ids that do not exist.
func (s *Store) GetRuns(ctx context.Context, ids []protocol.RunID) ([]RunView, error) {
	runs, _, err := s.readRuns(ctx, retried("read runs", dbquery.NamedRunsSQL, dbquery.Summary, mapSlice(ids, protocol.RunID.String)).byKey())
	return runs, err
}
