package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// ledger is a control.Service, either in this process or behind the API (client.Client).
type ledger interface {
	scheduleLedger

	CreateTasks(ctx context.Context, by store.Actor, tasks []store.NewTask) ([]store.CreatedTask, error)
	FindTasks(ctx context.Context, f store.TaskFilter, p store.Page) ([]store.TaskView, error)
	TaskResult(ctx context.Context, id protocol.TaskID, wait time.Duration) (store.TaskResult, error)
	TaskEvents(ctx context.Context, id protocol.TaskID, cursor string) iter.Seq2[store.TaskEvent, error]
	GetTask(ctx context.Context, id protocol.TaskID) (store.TaskView, error)
	RetryTask(ctx context.Context, r store.RetryTask) (protocol.RunID, error)
	PlanRetry(ctx context.Context, r store.RetryTask) (store.RetryPlan, error)
	TaskEffects(ctx context.Context, id protocol.TaskID) (store.TaskEffects, error)

	ListRuns(ctx context.Context, f store.RunFilter, p store.Page) ([]store.RunView, error)
	GetRun(ctx context.Context, id protocol.RunID) (store.RunView, error)
	LeaseTerms(ctx context.Context, id protocol.RunID) ([]store.LeaseTerm, error)
	RunJournal(ctx context.Context, id protocol.RunID, after protocol.Revision, limit int) ([]store.JournalEntry, error)
	RunEvents(ctx context.Context, id protocol.RunID, limit int) ([]store.RunEvent, error)
	BrowseRuns(ctx context.Context, q store.RunQuery) (store.RunPage, error)
	StuckRuns(ctx context.Context, q store.StuckQuery) (store.StuckRuns, error)
	CountInbox(ctx context.Context) (int, error)
	RunSteps(ctx context.Context, id protocol.RunID, q store.StepQuery) (store.StepPage, error)
	ApplyBulk(ctx context.Context, r store.BulkRequest) (store.BulkBatch, error)
	SendSignal(ctx context.Context, signal store.Signal, by store.Actor) (store.SentSignal, error)
	ListQuestions(ctx context.Context, p store.Page) ([]store.OpenQuestion, error)
	CancelTask(ctx context.Context, id protocol.TaskID, by store.Actor) (protocol.RunID, error)
	CancelKeepingEffects(ctx context.Context, id protocol.TaskID, by store.Actor) (protocol.RunID, error)
	PlanCancel(ctx context.Context, id protocol.TaskID, keepEffects bool) (store.CancelPlan, error)
	CancelRun(ctx context.Context, id protocol.RunID, by store.Actor) error
	ListBlockedRuns(ctx context.Context) ([]store.BlockedRun, error)
	ContinueRun(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error
	ContinueRunWithRepeat(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error

	ListOperations(ctx context.Context, f store.OperationFilter, p store.Page) ([]store.OperationView, error)
	GetOperation(ctx context.Context, id protocol.OperationID) (store.OperationView, error)
	OperationEvents(ctx context.Context, id protocol.OperationID) ([]store.OperationEvent, error)
	Choices(ctx context.Context, id protocol.OperationID) ([]tools.Choice, error)
	DecideOperation(ctx context.Context, d store.Decision) (protocol.Revision, error)
	AuthorizeResend(ctx context.Context, id protocol.OperationID, seen protocol.Revision, acceptDuplicate bool, by store.Actor) error
	StopOperation(ctx context.Context, id protocol.OperationID, by store.Actor) error
	SettleOperation(ctx context.Context, s store.Settlement) error
	ApproveOperation(ctx context.Context, a store.Approval) error
	DenyOperation(ctx context.Context, a store.Approval) error
	AmendOperation(ctx context.Context, a store.Amendment) (protocol.OperationID, error)
	AcknowledgeContradiction(ctx context.Context, id protocol.OperationID, by store.Actor) (int, error)
	AllowRepeat(ctx context.Context, id protocol.OperationID, by store.Actor) error
	QueryDoubts(ctx context.Context, ids []protocol.OperationID, tool string, by store.Actor) (store.Queried, error)
	AssignOperation(ctx context.Context, a store.Assignment) error
	SnoozeOperation(ctx context.Context, z store.Snooze) (time.Time, error)

	BrowseOverview(ctx context.Context) (store.Overview, error)
	BrowseInbox(ctx context.Context, asleep bool) ([]store.InboxItem, error)
	Contract(ctx context.Context) (store.Contract, error)
	WorkerLoads(ctx context.Context) ([]store.WorkerLoad, error)
	FleetSessions(ctx context.Context) ([]store.Session, error)

	ListQueues(ctx context.Context) ([]store.QueueView, error)
	PauseQueue(ctx context.Context, queue string, by store.Actor) (time.Time, error)
	ResumeQueue(ctx context.Context, queue string, by store.Actor) error
	HoldTool(ctx context.Context, h store.ToolHold) (time.Time, error)
	ReleaseTool(ctx context.Context, tool string, by store.Actor) error
}

// service returns the control layer of a single command.
func (e *env) service(st *store.Store) *control.Service {
	return control.New(st, control.Options{
		Factories:  e.program.Tools,
		Config:     e.policyConfig,
		LacksTools: e.lacksTools(),
		Cancelled:  func(ctx context.Context, id protocol.RunID) { e.traceCancel(ctx, st, id) },
	})
}

// withReason is withLedger for an action that needs --reason. It fails before connecting.
func (e *env) withReason(f func(ctx context.Context, l ledger, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := control.CheckReason(e.by()); err != nil {
			return err
		}
		return e.withLedger(f)(cmd, args)
	}
}

const (
	serverVariable = config.ServerVariable
	tokenVariable  = config.TokenVariable
)

// remote returns the server to use instead of the database, or "".
func (e *env) remote() string {
	if e.server != "" {
		return e.server
	}
	if e.served != nil { // under `serve exec`, serverVariable is meant for the app's client and not for this command
		return ""
	}
	return os.Getenv(serverVariable)
}

// withLedger runs f on the given server, or else on the database.
func (e *env) withLedger(f func(ctx context.Context, l ledger, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if e.remote() == "" {
			return e.withService(f)(cmd, args)
		}
		if cmd.Flags().Changed("actor") {
			return usageError{errors.New("--actor cannot be used with --server: the token identifies you")}
		}
		c, err := e.dialServer()
		if err != nil {
			return usageError{err}
		}
		return f(cmd.Context(), c, args)
	}
}

// withControl runs f on the database, for a command that the API does not offer.
func (e *env) withControl(f func(ctx context.Context, st *control.Service, args []string) error) func(*cobra.Command, []string) error {
	return e.withStore(func(ctx context.Context, st *store.Store, args []string) error { return f(ctx, e.service(st), args) })
}

func (e *env) withService(f func(ctx context.Context, l ledger, args []string) error) func(*cobra.Command, []string) error {
	return e.withStore(func(ctx context.Context, st *store.Store, args []string) error { return f(ctx, e.service(st), args) })
}

func (e *env) dialServer() (*client.Client, error) {
	token := os.Getenv(tokenVariable)
	if e.tokenFile != "" {
		b, err := document.ReadFile(e.tokenFile)
		if err != nil {
			return nil, fmt.Errorf("--token-file: %w", err)
		}
		token = strings.TrimPrefix(string(b), "\ufeff")
	}
	token = strings.TrimSpace(token)
	if token == "" {
		return nil, fmt.Errorf("--server needs a token: set %s, or give --token-file", tokenVariable)
	}
	return client.New(e.remote(), client.WithToken(token), client.WithUserAgent("leasehold/"+app.Version))
}

// rejectServer rejects --server for a command that needs a database connection.
func (e *env) rejectServer(cmd *cobra.Command) error {
	if e.server == "" { // serverVariable alone is no error, because it may be set for other commands
		return nil
	}
	return usageError{fmt.Errorf("--server: %s needs a direct database connection", cmd.CommandPath())}
}
