package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (e *env) operationResend() *cobra.Command {
	var (
		duplicate bool
		revision  int64
	)
	cmd := &cobra.Command{
		Use:   "resend OPERATION --reason TEXT",
		Short: "Resend an unknown operation with the same id",
		Long: `Authorize one more send of an unknown operation, even if its run has ended. If
the tool does not deduplicate requests, --accept-duplicate is required. A
reconciler sends it after earlier attempts have timed out, and queries the tool
first if it can.`,
		Example: `  leasehold operation resend default/0190…/notify/1 --accept-duplicate --reason "a second mail does no harm"
  leasehold operation resend --tool mail --after 2026-03-01T09:30:00Z --dry-run`,
		Args: exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			id := protocol.OperationID(args[0])
			rev, err := e.revisionOf(ctx, st, id, revision)
			if err != nil {
				return err
			}
			if err := st.AuthorizeResend(ctx, id, rev, duplicate, e.by()); err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": id, "authorized": true, "accept_duplicate": duplicate}, nil,
				[][]string{{args[0], "resend authorized"}})
		}),
	}
	cmd.Flags().BoolVar(&duplicate, "accept-duplicate", false, "accept that the effect may happen twice")
	revisionFlag(cmd, &revision)
	return e.withBulkDecision(cmd, func(b *control.BulkDecision) error {
		b.Decision, b.AcceptDuplicate = tools.DecideResend, duplicate
		return nil
	})
}

func (e *env) operationStop() *cobra.Command {
	return &cobra.Command{
		Use:   "stop OPERATION --reason TEXT",
		Short: "Stop a resumable call, and keep its work",
		Long: `End the context of a resumable call's function, within about ten seconds. The
call then enters the inbox, and gets no further attempt, even if its run is
cancelled. operation show says when it can no longer write. operation resend
lets it go on from its progress.`,
		Example: `  leasehold operation stop default/0190…/copy/1 --reason "it overloads the source"`,
		Args:    exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			id := protocol.OperationID(args[0])
			if err := st.StopOperation(ctx, id, e.by()); err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": id, "stop_requested": true}, nil,
				[][]string{{args[0], "stop requested; operation show says when it has stopped"}})
		}),
	}
}

func (e *env) operationSettle() *cobra.Command {
	var (
		q        store.Settlement
		by       string
		revision int64
	)
	cmd := &cobra.Command{
		Use:   "settle OPERATION (--compensated-by OPERATION | --external REFERENCE | --give-up) --reason TEXT",
		Short: "Mark an effect as undone, or give up its undo",
		Long: `Record that a succeeded operation or a manual action undid any effect of an
unknown operation. The status stays unknown, and a late response still resolves
it. It leaves the inbox unless its run still waits for it.

After a failed undo, name the operation that was to be undone. --give-up leaves
its effect in place. Either way, the compensation goes on with the other effects.`,
		Example: `  leasehold operation settle default/0190…/charge/1 --compensated-by default/0191…/refund/1 --reason "refunded to be safe"
  leasehold operation settle default/0190…/notify/1 --external OPS-4711 --reason "customer was called"`,
		Args: exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			q.OperationID, q.CompensatedBy, q.Actor = protocol.OperationID(args[0]), protocol.OperationID(by), e.by()
			var err error
			if q.Revision, err = e.revisionOf(ctx, st, q.OperationID, revision); err != nil {
				return err
			}
			if err := st.SettleOperation(ctx, q); err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": q.OperationID, "settled": true}, nil, [][]string{{args[0], "settled"}})
		}),
	}
	cmd.Flags().StringVar(&by, "compensated-by", "", "id of the compensating operation")
	cmd.Flags().BoolVar(&q.GiveUp, "give-up", false, "leave the effect of a succeeded operation in place")
	cmd.Flags().StringVar(&q.External, "external", "", "external reference, such as a ticket")
	revisionFlag(cmd, &revision)
	return cmd
}

func (e *env) operationQuery() *cobra.Command {
	var (
		tool string
		all  bool
	)
	cmd := &cobra.Command{
		Use:   "query (OPERATION... | --tool TOOL | --all) --reason TEXT",
		Short: "Query unknown operations now",
		Long: `Make the reconciler query unknown operations now instead of after its backoff.
One call covers up to ` + strconv.Itoa(store.MaxQueried) + ` operations.`,
		Example: `  leasehold operation query default/0190…/charge/1 --reason "provider says it is back"
  leasehold operation query --tool payments.charge --reason "their outage is over"`,
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			if btoi(len(args) > 0)+btoi(tool != "")+btoi(all) != 1 {
				return usageError{errors.New("exactly one of OPERATION, --tool and --all must be given")}
			}
			ids := make([]protocol.OperationID, len(args))
			for i, a := range args {
				ids[i] = protocol.OperationID(a)
			}
			got, err := st.QueryDoubts(ctx, ids, tool, e.by())
			if err != nil {
				return err
			}
			rows := [][]string{{fmt.Sprint(got.Brought), "scheduled"}}
			for _, r := range []struct {
				n    int64
				text string
			}{
				{got.InHand, "already being reconciled"},
				{got.NotInDoubt, "not unknown"},
				{got.CannotBeAsked, "have a tool without a query"},
				{got.Left, "are left: run this again"},
			} {
				if r.n > 0 {
					rows = append(rows, []string{fmt.Sprint(r.n), r.text})
				}
			}
			return e.print(got, nil, rows)
		}),
	}
	cmd.Flags().StringVar(&tool, "tool", "", "all unknown operations of this tool")
	cmd.Flags().BoolVar(&all, "all", false, "all unknown operations")
	return cmd
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func revisionFlag(cmd *cobra.Command, revision *int64) {
	cmd.Flags().Int64Var(revision, "revision", -1, "only if the operation is still at this revision; -1 means the current one")
}

// revisionOf returns the given revision, or the operation's current one if it is negative.
func (e *env) revisionOf(ctx context.Context, st ledger, id protocol.OperationID, revision int64) (protocol.Revision, error) {
	if revision >= 0 {
		return protocol.Revision(revision), nil
	}
	o, err := st.GetOperation(ctx, id)
	return o.Revision, err
}

// choice is a tools.Choice in the CLI's output format.
type choice struct {
	tools.Choice
	NotBeforeMS int64 `json:"not_before_ms,omitempty"`
}

// choices returns the decisions for an operation, and why any are not allowed.
func choices(ctx context.Context, st ledger, id protocol.OperationID) ([]choice, error) {
	list, err := st.Choices(ctx, id)
	if err != nil {
		return nil, err
	}
	out := make([]choice, len(list))
	for i, c := range list {
		out[i] = choice{c, max(c.NotBefore, 0).Milliseconds()}
	}
	return out, nil
}

func (e *env) printChoices(list []choice) {
	if len(list) == 0 {
		return
	}
	_, _ = fmt.Fprintln(e.Out, "\ndecisions")
	for _, c := range list {
		may := "no "
		if c.Allowed {
			may = "yes"
		}
		why := c.Why
		if c.AcceptDuplicate {
			why += " (--accept-duplicate)"
		}
		if c.NotBefore > 0 {
			why += fmt.Sprintf(" (in %s)", c.NotBefore.Round(time.Second))
		}
		e.printLine(fmt.Sprintf("  %s  %-15s %s", may, c.Decision, why))
	}
}
