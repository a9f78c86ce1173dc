package cli

import (
	"bytes"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) operationAmend() *cobra.Command {
	var (
		a    store.Amendment
		file string
	)
	cmd := &cobra.Command{
		Use:   "amend OPERATION --request FILE --reason TEXT",
		Short: "Replace the request of an unsent operation",
		Long: `Replace the request of a prepared operation. One transaction cancels it and
creates the next effect version with the new request. The run waits for the new
operation, which needs its own approval if the old one did. Operations that have
been sent cannot be amended, except if no attempt was executed, and the tool is a
function or the request does not fit its MCP server's schema.`,
		Example: `  leasehold operation show default/0190…/charge/1 -o json | jq '.request | .amount = 1200' > charge.json
  leasehold operation amend default/0190…/charge/1 --request charge.json --reason "amount was in cents"`,
		Args: exactArgs("OPERATION"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			a.OperationID, a.Actor = protocol.OperationID(args[0]), e.by()
			if file == "" {
				return usageError{errors.New("--request must be given: a file with the new request, or - for standard input")}
			}
			raw, err := e.readFile(file)
			if err != nil {
				return err
			}
			op, err := l.GetOperation(ctx, a.OperationID)
			if err != nil {
				return err
			}
			if a.Digest == "" {
				a.Digest = op.Digest
			}
			a.Request = bytes.TrimPrefix(raw, []byte("\ufeff"))
			id, err := l.AmendOperation(ctx, a)
			if err != nil {
				return err
			}
			return e.print(map[string]any{"operation_id": id, "amends": a.OperationID}, nil,
				[][]string{{string(id), "registered instead of " + args[0]}})
		}),
	}
	cmd.Flags().StringVar(&file, "request", "", "file with the new request, as JSON; - for standard input")
	cmd.Flags().StringVar(&a.Digest, "digest", "", "digest of the request that you reviewed (default: the current one)")
	return cmd
}
