package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) operationAssign() *cobra.Command {
	var (
		to       string
		nobody   bool
		revision int64
	)
	cmd := &cobra.Command{
		Use:   "assign OPERATION (--to NAME | --to-nobody) --reason TEXT",
		Short: "Assign an operation to an operator",
		Long: `Set the assignee of an operation that is unknown or waits for approval. Any
operator can still decide it.`,
		Example: `  leasehold operation list --unassigned
  leasehold operation assign default/0190…/charge/1 --to ann --reason "knows this provider"
  leasehold operation list --mine --actor ann`,
		Args: exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			if (to == "") != nobody {
				return usageError{errors.New("exactly one of --to and --to-nobody must be given")}
			}
			o, err := e.operationAt(ctx, st, args[0], revision)
			if err != nil {
				return err
			}
			if err := st.AssignOperation(ctx, store.Assignment{
				OperationID: o.OperationID, Revision: o.Revision, From: o.AssignedTo, To: to, Actor: e.by(),
			}); err != nil {
				return err
			}
			text := "assigned to " + to
			if nobody {
				text = "unassigned"
			}
			return e.print(map[string]any{"operation_id": o.OperationID, "assigned_to": to}, nil, [][]string{{args[0], text}})
		}),
	}
	cmd.Flags().StringVar(&to, "to", "", "name of the assignee, as in --actor")
	cmd.Flags().BoolVar(&nobody, "to-nobody", false, "remove the assignee")
	revisionFlag(cmd, &revision)
	return cmd
}

func (e *env) operationSnooze() *cobra.Command {
	var (
		z        store.Snooze
		until    string
		revision int64
	)
	cmd := &cobra.Command{
		Use:   "snooze OPERATION (--for DURATION | --until TIME) --reason TEXT",
		Short: "Hide an operation from lists for a while",
		Long: `Hide an operation that is unknown or waits for approval, for up to 7 days.
Metrics, alerts and reconciliation continue. "leasehold operation list
--snoozed" still shows it.`,
		Example: `  leasehold operation snooze default/0190…/charge/1 --for 4h --reason "waiting for the provider's support"`,
		Args:    exactArgs("OPERATION"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			if until != "" {
				t, err := time.Parse(time.RFC3339Nano, until)
				if err != nil {
					return usageError{fmt.Errorf("--until must be a time such as 2026-12-01T12:00:00Z: %w", err)}
				}
				z.Until = t
			}
			o, err := e.operationAt(ctx, st, args[0], revision)
			if err != nil {
				return err
			}
			z.OperationID, z.Revision, z.Actor = o.OperationID, o.Revision, e.by()
			if err := control.CheckSnooze(z); err != nil {
				return err
			}
			back, err := st.SnoozeOperation(ctx, z)
			if err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": o.OperationID, "snoozed_until": back}, nil,
				[][]string{{args[0], "snoozed until " + stamp(back)}})
		}),
	}
	cmd.Flags().DurationVar(&z.For, "for", 0, "duration, at most 7d")
	cmd.Flags().StringVar(&until, "until", "", "until this time (RFC 3339), within 7 days")
	revisionFlag(cmd, &revision)
	return cmd
}

// operationAt returns an operation with the revision that the operator saw. A negative revision
// means the current one.
func (e *env) operationAt(ctx context.Context, st ledger, id string, revision int64) (store.OperationView, error) {
	o, err := st.GetOperation(ctx, protocol.OperationID(id))
	if revision >= 0 {
		o.Revision = protocol.Revision(revision)
	}
	return o, err
}

func proposer(p *store.Proposal) string {
	if p == nil {
		return ""
	}
	return p.Actor
}

// proposed describes the decision that a second operator must confirm.
func proposed(p *store.Proposal) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("by %s: %s %s (%s), until %s", p.Actor, p.Decision, string(p.Content), p.Reason, stamp(p.Until))
}
