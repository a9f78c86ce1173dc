package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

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
		Use:   "resend OPERATION --reason WHY",
		Short: "Have an operation in doubt sent once more, under its own id",
		Long: `Have an operation in doubt sent once more, under its own id: although its run has
ended, or although its tool cannot recognise the repetition. For the latter a second
effect must be accepted (--accept-duplicate). A reconciler sends it as soon as no
earlier sender can be alive. A tool that can be asked is asked first.`,
		Example: `  leasehold operation resend default/0190…/notify/1 --accept-duplicate --reason "a second mail does no harm"`,
		Args:    exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			id := protocol.OperationID(args[0])
			rev, err := e.seen(ctx, st, id, revision)
			if err != nil {
				return err
			}
			if err := st.AuthorizeResend(ctx, id, rev, duplicate, e.by()); err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": id, "authorized": true, "accept_duplicate": duplicate}, nil,
				[][]string{{args[0], "is sent again as soon as it may be"}})
		}),
	}
	cmd.Flags().BoolVar(&duplicate, "accept-duplicate", false, "accept that the effect may happen twice")
	revisionFlag(cmd, &revision)
	return cmd
}

func (e *env) operationSettle() *cobra.Command {
	var (
		q        store.Settlement
		by       string
		revision int64
	)
	cmd := &cobra.Command{
		Use:   "settle OPERATION (--compensated-by OPERATION | --external REFERENCE) --reason WHY",
		Short: "Note that what an operation in doubt may have done was made good",
		Long: `Note that what an operation in doubt may have done was made good: by another
operation that has succeeded, or outside, under a reference such as a ticket. It
stays in doubt, and an answer still resolves it; but it leaves the list of what
needs a person, and its age alarms nobody.`,
		Example: `  leasehold operation settle default/0190…/charge/1 --compensated-by default/0191…/refund/1 --reason "refunded to be safe"
  leasehold operation settle default/0190…/notify/1 --external OPS-4711 --reason "customer was called"`,
		Args: exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			q.OperationID, q.CompensatedBy, q.Actor = protocol.OperationID(args[0]), protocol.OperationID(by), e.by()
			var err error
			if q.Revision, err = e.seen(ctx, st, q.OperationID, revision); err != nil {
				return err
			}
			if err := st.SettleOperation(ctx, q); err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": q.OperationID, "settled": true}, nil, [][]string{{args[0], "settled"}})
		}),
	}
	cmd.Flags().StringVar(&by, "compensated-by", "", "the operation that made good for it")
	cmd.Flags().StringVar(&q.External, "external", "", "what was done outside, such as a ticket")
	revisionFlag(cmd, &revision)
	return cmd
}

func (e *env) operationQuery() *cobra.Command {
	var (
		tool string
		all  bool
	)
	cmd := &cobra.Command{
		Use:   "query (OPERATION... | --tool TOOL | --all) --reason WHY",
		Short: "Have operations in doubt asked about now",
		Long: fmt.Sprintf(`Have a reconciler ask the tools about operations in doubt now, and not when their
back-off is over. Nothing else is done to them, so this is allowed for many at
once: up to %d in one call.`, store.MaxQueried),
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
			rows := [][]string{{fmt.Sprint(got.Brought), "are asked about now"}}
			for _, r := range []struct {
				n    int64
				text string
			}{
				{got.InHand, "a reconciler has in hand"},
				{got.NotInDoubt, "are not in doubt"},
				{got.CannotBeAsked, "cannot be asked about: their tool has no query"},
				{got.Left, "are left: run this again"},
			} {
				if r.n > 0 {
					rows = append(rows, []string{fmt.Sprint(r.n), r.text})
				}
			}
			return e.print(got, nil, rows)
		}),
	}
	cmd.Flags().StringVar(&tool, "tool", "", "all in doubt of one tool")
	cmd.Flags().BoolVar(&all, "all", false, "all in doubt")
	return cmd
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func revisionFlag(cmd *cobra.Command, revision *int64) {
	cmd.Flags().Int64Var(revision, "revision", -1, "only if the operation is still at this revision (default: as it is now)")
}

// seen is the revision that a person acts on.
func (e *env) seen(ctx context.Context, st ledger, id protocol.OperationID, revision int64) (protocol.Revision, error) {
	if revision >= 0 {
		return protocol.Revision(revision), nil
	}
	o, err := st.GetOperation(ctx, id)
	return o.Revision, err
}

// choice is what a person may do, as it is printed.
type choice struct {
	tools.Choice
	NotBeforeMS int64 `json:"not_before_ms,omitempty"`
}

// choices says what may be done about an operation now, and why not the rest.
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
	_, _ = fmt.Fprintln(e.Out, "\nwhat may be done")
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
