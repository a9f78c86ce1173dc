package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// runDetail is a run with its history.
type runDetail struct {
	store.RunView
	Steps      []store.StepView      `json:"steps"`
	Terms      []store.LeaseTerm     `json:"lease_terms"`
	Journal    []journalEntry        `json:"journal"`
	Operations []store.OperationView `json:"operations"`
	// Family is nil if the steps are filtered.
	Family *store.TaskEffects `json:"task_effects,omitempty"`
}

type journalEntry struct {
	Revision  protocol.Revision `json:"revision"`
	Kind      string            `json:"kind"`
	StepID    protocol.StepID   `json:"step_id,omitempty"`
	Epoch     protocol.Epoch    `json:"epoch,omitempty"`
	Owner     string            `json:"owner,omitempty"`
	CreatedAt string            `json:"created_at"`
}

func (e *env) runShow() *cobra.Command {
	var (
		q       store.StepQuery
		history bool
	)
	cmd := &cobra.Command{
		Use:   "show {RUN | TASK}",
		Short: "Show a run and its steps",
		Long: `Show a run, or a task's latest run, and its steps with their durations, outputs
and errors. Then come the effects of the task and its descendants, and whether
they stand. Leases, journal entries and operations follow with --history, and
in a pipe. -o json has everything; -o tsv has the history and no steps.`,
		Example: `  leasehold run show order-1
  leasehold run show order-1 --status failed
  leasehold run show 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d --history`,
		Args: exactArgs("RUN"),
		RunE: e.withLedger(func(ctx context.Context, st ledger, args []string) error {
			return e.showRun(ctx, st, args[0], q, history)
		}),
	}
	cmd.Flags().BoolVar(&history, "history", false, "also show leases, journal entries and operations")
	cmd.Flags().StringVar((*string)(&q.StepID), "step", "", "show only this step, with its whole output")
	addChoice(cmd.Flags(), &q.Status, "status", "show only the steps in this status", store.StepStatuses()...)
	return cmd
}

func (e *env) showRun(ctx context.Context, l ledger, id string, q store.StepQuery, history bool) (err error) {
	var d runDetail
	if d.RunView, _, err = findRun(ctx, l, id); err != nil {
		return err
	}
	// Scripts expect the history, so it is always in JSON, and in other non-table output unless the steps are filtered.
	// TSV has the steps only if they are filtered, because they would shift the rows that scripts read by position.
	filtered := q != store.StepQuery{}
	history = history || e.output == "json" || !e.table() && !filtered
	if e.output != "tsv" || filtered {
		if d.Steps, err = readSteps(ctx, l, d.RunID, q); err != nil {
			return err
		}
	}
	if history {
		if err := d.readHistory(ctx, l); err != nil {
			return err
		}
	}
	if e.output != "tsv" && !filtered {
		effects, err := l.TaskEffects(ctx, d.TaskID)
		if err != nil {
			return err
		}
		d.Family = &effects
	}
	if e.output == "json" {
		return e.printJSON(d)
	}
	if err := e.printPairs(nil, d.summary(history, e.output != "tsv")); err != nil {
		return err
	}
	if e.output == "tsv" { // scripts get the stored status
		for i := range d.Steps {
			d.Steps[i].InProgress, d.Steps[i].Resumable = false, nil
		}
	}
	if d.Steps != nil {
		e.printSteps(d.Steps, q.StepID != "")
	}
	if d.Family != nil && d.Family.Total > 0 {
		e.printEffects(*d.Family, d.Steps)
	}
	if history {
		e.printHistory(d)
	}
	if d.UnreadMessages == nil || e.output == "tsv" {
		return nil
	}
	_, _ = fmt.Fprintln(e.Out)
	return e.printPairs(nil, []pair{unreadPair(d.UnreadMessages)})
}

func (d *runDetail) readHistory(ctx context.Context, st ledger) (err error) {
	id := d.RunID
	if d.Terms, err = st.LeaseTerms(ctx, id); err != nil {
		return err
	}
	entries, err := st.RunJournal(ctx, id, 0, control.All)
	if err != nil {
		return err
	}
	for _, j := range entries {
		owner := ""
		if !j.Owner.IsZero() {
			owner = j.Owner.String()
		}
		d.Journal = append(d.Journal, journalEntry{j.Revision, j.Kind, j.StepID, j.Epoch, owner, stamp(j.CreatedAt)})
	}
	d.Operations, err = st.ListOperations(ctx, store.OperationFilter{RunID: id}, store.Page{Limit: control.All})
	return err
}

func concurrencyKey(key string, limit int) string {
	if key == "" {
		return ""
	}
	return fmt.Sprintf("%s (limit %d)", key, limit)
}

func (d *runDetail) summary(history, explain bool) []pair {
	var revision, owner, cause, advice, step string
	if d.RunningStep != nil && explain {
		step = fmt.Sprintf("%s, for %s", d.RunningStep.StepID, time.Since(d.RunningStep.Since).Round(time.Second))
	}
	if d.Cause != nil && explain {
		cause, advice = d.Cause.Summary, adviceOf(d.Cause)
	}
	if history {
		revision, owner = strconv.FormatInt(int64(d.Revision), 10), d.Owner
	}
	traceback := d.Traceback
	if d.BlockedDetail != nil && explain {
		traceback = d.BlockedDetail.Traceback
	}
	standing := make([]string, len(d.StandingEffects))
	for i, effect := range d.StandingEffects {
		standing[i] = describeEffect(effect) + " is not compensated"
	}
	return []pair{
		{"run", d.RunID.String()},
		{"task", string(d.TaskID)},
		{"workflow", d.Workflow},
		{"status", string(d.Status)},
		{"now", d.Why},
		{"step", step},
		{"cause", cause},
		{"advice", advice},
		{"revision", revision},
		{"attempts", fmt.Sprintf("%d of %d", d.Attempts, d.MaxAttempts)},
		{"concurrency", concurrencyKey(d.ConcurrencyKey, d.ConcurrencyLimit)},
		{"resumes", runOf(d.ResumedFrom)},
		{"parent", runOf(d.Parent)},
		{"continues", runOf(d.ContinuedFrom)},
		{"continued as", runOf(d.ContinuedAs)},
		{"compensates", runOf(d.Compensates)},
		{"compensation", runOf(d.CompensatedBy)},
		{"owner", owner},
		{"created", stamp(d.CreatedAt)},
		{"finished", stampOf(d.FinishedAt)},
		{"archived", stampOf(d.ArchivedAt)},
		{"result", string(d.Result)},
		{"failure", string(d.Failure)},
		{"last error", string(d.LastError)},
		{"traceback", strings.TrimSpace(traceback)},
		{"unreceived", describeSignals(d.UnreceivedSignals)},
		{"standing", strings.Join(standing, "\n")},
	}
}

func (e *env) printEffects(family store.TaskEffects, steps []store.StepView) {
	_, _ = fmt.Fprintln(e.Out, "\neffects")
	for _, effect := range family.Effects {
		state := strings.ReplaceAll(effect.State, "_", " ")
		if effect.State == "possible" && slices.ContainsFunc(steps, func(st store.StepView) bool {
			return st.OperationID == effect.OperationID && (st.InProgress || st.Resumable != nil && st.Resumable.InProgress)
		}) {
			state = control.InProgress
		}
		e.printLine(fmt.Sprintf("  %-12s %-16s %s", state, effect.Tool, effect.OperationID))
		if effect.State == "undo_failed" && effect.UndoTaskID != "" {
			e.printLine("      leasehold task retry " + string(effect.UndoTaskID))
		}
		if effect.State == "undo_failed" {
			e.printLine("      leasehold operation settle " + string(effect.OperationID) + " {--external REFERENCE | --give-up} --reason TEXT")
		}
	}
	if more := family.Total - len(family.Effects); more > 0 {
		e.printLine(fmt.Sprintf("  and %d older ones", more))
	}
}

func (e *env) printHistory(d runDetail) {
	_, _ = fmt.Fprintln(e.Out, "\nterms")
	for _, t := range d.Terms {
		e.printLine(fmt.Sprintf("  epoch %-3d %s  %s  %s", t.Epoch, stamp(t.CreatedAt), t.Owner, t.Worker))
	}
	_, _ = fmt.Fprintln(e.Out, "\njournal")
	for _, j := range d.Journal {
		e.printLine(fmt.Sprintf("  %4d %-10s %-24s epoch %-3d %s", j.Revision, j.Kind, j.StepID, j.Epoch, j.CreatedAt))
	}
	_, _ = fmt.Fprintln(e.Out, "\noperations")
	for _, o := range d.Operations {
		e.printLine(fmt.Sprintf("  %-12s %-16s %s %s", e.operationStatus(o), o.Tool, o.OperationID, o.Attention))
	}
}
