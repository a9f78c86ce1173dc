package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/audit"
	"github.com/leasehold/leasehold/internal/tool/resultuse"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (e *env) operationCommand() *cobra.Command {
	c := group("operation", "Inspect, approve and resolve operations",
		e.operationList(), e.operationShow(), e.operationResolve(), e.operationApprove(), e.operationDeny(),
		e.operationAmend(), e.operationAcknowledge(), e.operationResend(), e.operationSettle(), e.operationQuery(),
		e.operationAllowRepeat(), e.operationStop(),
		e.operationAssign(), e.operationSnooze())
	c.Aliases = []string{"op"}
	return c
}

func (e *env) operationList() *cobra.Command {
	var (
		p      pageFlags
		filter store.OperationFilter
		run    string
		mine   bool
		asleep bool
	)
	cmd := &cobra.Command{
		Use: "list", Short: "List operations, newest first", Args: noArgs,
		Example: `  leasehold operation list --status unknown
  leasehold operation list --needs-person -o json`,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			if run != "" {
				var err error
				if filter.RunID, err = resolveRun(ctx, st, run); err != nil {
					return err
				}
			}
			if mine {
				filter.AssignedTo = e.actor
			}
			filter.Awake = !asleep
			list, err := searchList(ctx, e, st, p, filter, control.OperationCursor, st.ListOperations, (*control.Service).ScanOperations)
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(list))
			for _, o := range list {
				if o.UnreadMessages != nil && (o.Hold != "" || filter.NeedsApproval) {
					e.warnOfUnread(o.OperationID, o.UnreadMessages.Total)
				}
				rows = append(rows, []string{
					string(o.OperationID), e.operationStatus(o), o.Tool, e.operationClass(o), strconv.Itoa(o.Attempts), age(o.UnknownSince), o.LastBasis,
					o.AssignedTo, proposer(o.Proposal), reviewReason(o), e.label(strings.Join(nonempty(control.DescribeResumable(o.Resumable), o.LastResponse), "; "), o.LastResponse),
				})
			}
			return e.print(list, []string{"operation", "status", "tool", "class", "sends", "unknown for", "last evidence", "assigned to", "proposed by", "review reason", "last response"}, rows)
		}),
	}
	p.add(cmd)
	addChoice(cmd.Flags(), &filter.Status, "status", "filter by status", protocol.OperationStatuses()...)
	cmd.Flags().StringVar(&filter.Tool, "tool", "", "filter by tool")
	cmd.Flags().StringVar(&run, "run", "", "filter by run; a task id selects the task's latest run")
	cmd.Flags().BoolVar(&filter.NeedsPerson, "needs-person", false, "only unknown operations that need manual review")
	cmd.Flags().BoolVar(&filter.Contradicted, "contradicted", false, "only operations with an unacknowledged contradiction")
	cmd.Flags().BoolVar(&filter.UndoFailed, "undo-failed", false, "only operations at whose undo a compensation has stopped")
	cmd.Flags().BoolVar(&filter.Settled, "settled", false, "only operations marked as compensated")
	cmd.Flags().BoolVar(&mine, "mine", false, "only open operations assigned to --actor")
	cmd.Flags().BoolVar(&filter.Unassigned, "unassigned", false, "only unassigned operations that need an operator")
	cmd.Flags().BoolVar(&asleep, "snoozed", false, "include snoozed operations")
	cmd.MarkFlagsMutuallyExclusive("mine", "unassigned")
	cmd.Flags().BoolVar(&filter.NeedsApproval, "needs-approval", false, "only operations that wait for approval, or are held after a failover")
	return cmd
}

func (e *env) operationShow() *cobra.Command {
	return &cobra.Command{
		Use: "show OPERATION", Short: "Show an operation with all evidence", Example: `  leasehold operation show default/0190…/charge/1
  leasehold operation show default/0190…/charge/1 -o json | jq .events`,
		Args: exactArgs("OPERATION"),
		RunE: e.withLedger(func(ctx context.Context, st ledger, args []string) error {
			o, err := st.GetOperation(ctx, protocol.OperationID(args[0]))
			if err != nil {
				return err
			}
			events, err := st.OperationEvents(ctx, o.OperationID)
			if err != nil {
				return err
			}
			may := []choice{}
			if o.ArchivedAt == nil { // an archived operation has no decisions left
				if may, err = choices(ctx, st, o.OperationID); err != nil {
					return err
				}
			}
			if e.output == "json" {
				return e.printJSON(struct {
					store.OperationView
					Events  []store.OperationEvent `json:"events"`
					Choices []choice               `json:"choices"`
				}{o, events, may})
			}
			var preview control.Preview
			var advice map[protocol.OperationID]string
			if service, direct := st.(*control.Service); direct {
				if preview, err = service.PreviewOperation(ctx, o); err != nil {
					return err
				}
				if advice, err = service.ReviewAdvice(ctx, o.OperationID); err != nil {
					return err
				}
			}
			return e.printOperation(o, preview, events, may, advice[o.OperationID])
		}),
	}
}

func (e *env) printOperation(o store.OperationView, preview control.Preview, events []store.OperationEvent, may []choice, advice string) error {
	waited := "unknown for"
	if e.operationStatus(o) == control.InProgress {
		waited = "in progress for"
	}
	nextAttempt := stampOf(o.NextAttemptAt)
	if o.Resumable != nil && e.table() {
		nextAttempt = stamp(o.Resumable.ResumesAt)
		if o.Resumable.InProgress { // the call's status is no news, and it needs no decision
			o.UnknownSince, o.LastBasis, may = nil, "", nil
		}
	}
	if err := e.printPairs(nil, []pair{
		{"operation", string(o.OperationID)},
		{"task", string(o.TaskID)},
		{"tool", o.Tool + " (" + e.operationClass(o) + ")"},
		{"status", e.operationStatus(o)},
		{"now", control.DescribeResumable(o.Resumable)},
		{"revision", strconv.FormatInt(int64(o.Revision), 10)},
		{"sends", strconv.Itoa(o.Attempts)},
		{"first sent", stampOf(o.FirstSendAt)},
		{"held for", cmp.Or(strings.Join(o.Holds, ", "), o.Hold)},
		{"approved until", stampOf(o.ApprovedUntil)},
		{"amended to version", nonzero(o.Amended)},
		{"digest", o.Digest},
		{waited, age(o.UnknownSince)},
		{"next attempt", nextAttempt},
		{"last evidence", o.LastBasis},
		{"review reason", reviewReason(o)},
		{"advice", advice},
		{"settled at", stampOf(o.SettledAt)},
		{"assigned to", o.AssignedTo},
		{"proposed", proposed(o.Proposal)},
		{"snoozed until", stampOf(o.SnoozedUntil)},
		{"resolved by", o.ResolvedBy},
		{"remote id", o.RemoteID},
		{"archived", stampOf(o.ArchivedAt)},
		{"request", string(o.Request)},
		{"will send", preview.HTTP},
		{"warning", strings.Join(preview.Warnings(), "\n")},
		{"result", string(o.Result)},
		{"repeats", string(o.Repeats)},
		{"follows", string(o.Follows)},
		{"repeat allowed", map[bool]string{true: "yes"}[o.RepeatAllowed]},
	}); err != nil {
		return err
	}
	e.printChoices(may)
	_, _ = fmt.Fprintln(e.Out, "\nhistory")
	for _, ev := range events {
		e.printLine(fmt.Sprintf("  %4d %s  %-13s %-26s %-13s %s", ev.Revision, stamp(ev.CreatedAt), ev.Kind,
			ev.From+" -> "+ev.To, ev.Basis, string(ev.Evidence)))
	}
	// These come last, because scripts read the other rows by position.
	return e.printPairs(nil, []pair{{"last response", o.LastResponse}, unreadPair(o.UnreadMessages)})
}

var errOneVerdict = usageError{errors.New("exactly one of --happened and --did-not-happen must be given")}

func (e *env) operationResolve() *cobra.Command {
	var (
		happened, didNot, noRemoteID bool
		d                            store.Decision
		result                       string
		revision                     int64
	)
	cmd := &cobra.Command{
		Use:   "resolve OPERATION (--happened | --did-not-happen) --reason TEXT",
		Short: "Record whether an unknown operation took effect",
		Long: `Resolve an unknown operation. Check the remote service and "leasehold operation
show" first: the decision is final and audited. With --happened, give
--remote-id or --no-remote-id, and the service's response as --result. It is
refused if the result lacks what a plan, an undo or a typed call will read.
--happened also applies to an operation that is held after a failover.

If the tool requires two operators, the first decision is a proposal (exit code
4) that another operator must repeat within 24 hours. A later response that
disagrees is reported as a contradiction.`,
		Example: `  leasehold operation resolve default/0190…/notify/1 --happened --remote-id msg_77 --result '{"id": "msg_77"}' --reason "seen in the mailbox"
  leasehold operation resolve default/0190…/notify/1 --did-not-happen --reason "provider's log has no such call"`,
		Args: exactArgs("OPERATION"),
		RunE: e.withLedger(func(ctx context.Context, st ledger, args []string) error {
			d.OperationID, d.Actor = protocol.OperationID(args[0]), e.by()
			if happened == didNot {
				return errOneVerdict
			}
			d.Status = protocol.OperationFailedFinal
			if happened {
				d.Status = protocol.OperationSucceeded
			}
			if result != "" {
				var err error
				if d.Result, err = e.jsonFlag("result", result); err != nil {
					return err
				}
			}
			warning, err := control.CheckResolution(d, noRemoteID)
			if err != nil {
				return err
			}
			if d.Revision, err = e.revisionOf(ctx, st, d.OperationID, revision); err != nil {
				return err
			}
			lacking, err := resultWarning(ctx, st, d)
			if err != nil {
				return err
			}
			rev, err := st.DecideOperation(ctx, d)
			if err != nil {
				return err
			}
			if lacking != "" {
				e.say("warning: %s", lacking)
			}
			if warning != nil {
				e.say("warning: %v (--no-remote-id)", flagError(warning))
			}
			return e.print(map[string]any{"operation_id": d.OperationID, "status": d.Status, "revision": rev}, nil,
				[][]string{{args[0], string(d.Status)}})
		}),
	}
	cmd.Flags().BoolVar(&happened, "happened", false, "the effect exists")
	cmd.Flags().BoolVar(&didNot, "did-not-happen", false, "the effect does not exist and never will")
	cmd.Flags().StringVar(&d.RemoteID, "remote-id", "", "the effect's id at the remote service")
	cmd.Flags().StringVar(&result, "result", "", "the result that the workflow gets, as JSON or @FILE; @- is standard input")
	cmd.Flags().BoolVar(&noRemoteID, "no-remote-id", false, "the effect has no id; explain in --reason how you confirmed it")
	revisionFlag(cmd, &revision)
	return e.withBulkDecision(cmd, func(b *control.BulkDecision) error {
		if happened == didNot {
			return errOneVerdict
		}
		b.Decision = tools.DecideDidNotHappen
		if happened {
			b.Decision = tools.DecideHappened
		}
		return nil
	})
}

// resultWarning returns the warning of control.Service.CheckResult for a decision that an operation succeeded. The API
// client does not return the server's warning, so with --server the only warning is for a missing result.
func resultWarning(ctx context.Context, st ledger, d store.Decision) (string, error) {
	service, direct := st.(*control.Service)
	switch {
	case d.Status != protocol.OperationSucceeded:
	case direct:
		return service.CheckResult(ctx, d.OperationID, d.Result)
	case d.Result == nil:
		return resultuse.NoResultWarning, nil
	}
	return "", nil
}

// operationStatus returns the status to print. A table may show "in progress", but TSV has the stored status, which scripts may match.
func (e *env) operationStatus(o store.OperationView) string {
	return e.label(control.OperationStatus(o), string(o.Status))
}

func (e *env) operationClass(o store.OperationView) string {
	return e.label(control.ClassName(o.Class, o.Resumable != nil), o.Class)
}

// reviewReason says why an operation needs more care than an approval.
func reviewReason(o store.OperationView) string {
	if o.Hold == vocab.HoldFailover {
		return audit.MayHaveHappened + " before a failover or restore"
	}
	return o.Attention
}

// nonzero formats n, or returns "" for zero.
func nonzero(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}
