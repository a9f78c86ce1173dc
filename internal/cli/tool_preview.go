package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func (e *env) toolPreview() *cobra.Command {
	var request string
	cmd := &cobra.Command{
		Use:   "preview TOOL --request JSON|FILE",
		Short: "Show what a call would send, without sending it",
		Long: `Check a request against the tool's input_schema, and print the HTTP call with
secrets and protected fields masked. Fields that would not be sent are named.
It needs no database and no credentials. The ids and the key are examples.`,
		Example: `  leasehold tool preview refund --request '{"id": "p1", "body": {"amount": 10}}'`,
		Args:    exactArgs("TOOL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := e.rejectServer(cmd); err != nil {
				return err
			}
			body, err := e.readRequest(request)
			if err != nil {
				return usageError{fmt.Errorf("--request: %w", err)}
			}
			cfg, err := e.load("")
			if err != nil {
				return err
			}
			tool, ok := cfg.Tool(args[0])
			if !ok {
				return fmt.Errorf("tool %q: %w in the configuration", args[0], protocol.ErrNotFound)
			}
			if _, err := config.Settings(tool, e.program.Tools); err != nil {
				return fmt.Errorf("tools.%s: %w", tool.Name, err)
			}
			return e.previewCall(tool, body)
		},
	}
	cmd.Flags().StringVar(&request, "request", "{}", "the request as JSON, or a file with it; - for standard input")
	return cmd
}

func (e *env) readRequest(argument string) (body []byte, err error) {
	body = bytes.TrimSpace([]byte(argument))
	if !json.Valid(body) && !bytes.HasPrefix(body, []byte("{")) {
		if body, err = e.readFile(argument); err != nil {
			return nil, err
		}
	}
	return protocol.Canonical(bytes.TrimPrefix(body, []byte("\ufeff")))
}

func (e *env) previewCall(tool config.Tool, body []byte) error {
	op := store.OperationView{Tool: tool.Name, StepID: "preview", Request: datapolicy.Mask(body)}
	op.OperationID = protocol.OperationID("default/" + op.RunID.String() + "/preview/1")
	if tool.Data != nil {
		for field, action := range tool.Data.Request {
			if action != datapolicy.ActionStore {
				op.Request = datapolicy.Mask(op.Request, field)
			}
		}
	}
	op.Digest = protocol.Digest(op.Request)
	p := control.PreviewCall(tool, op)
	p.CheckSchema(tool, body)
	switch {
	case e.output == "json":
		if err := e.printJSON(p); err != nil {
			return err
		}
	case p.HTTP == "" && len(p.Problems) == 0:
		e.printLine(string(op.Request)) // an adapter of another kind gets the request itself
	default:
		for line := range strings.Lines(p.HTTP) {
			e.printLine(strings.TrimSuffix(line, "\n"))
		}
	}
	warnings := strings.Join(p.Warnings(), "\n")
	if len(p.Problems) > 0 {
		return errors.New(warnings)
	}
	if warnings != "" {
		e.say("%s", warnings)
	}
	return nil
}
