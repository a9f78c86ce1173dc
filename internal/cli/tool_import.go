package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/tool/toolimport"
)

func (e *env) toolImport() *cobra.Command {
	var ids []string
	var into string
	options := toolimport.Options{Warn: func(tool, warning string) { e.say("warning: tool %s: %s", tool, warning) }}
	cmd := &cobra.Command{
		Use:   "import FILE [--operation ID...]",
		Short: "Print tool entries for the operations of an OpenAPI document",
		Long: `Print a tools section for operations of an OpenAPI 3.0, 3.1 or 3.2 document in
YAML or JSON. Without --operation, list the operations. References may lead to
files in the document's folder or below it. No URL is read.

An entry has class none unless you name a preset; GET and HEAD are read_only.
Its comment says what was left out, and offers rules for the responses that a
warning names. If an operation is refused, no entry is printed.`,
		Example: `  leasehold tool import payments.json
  leasehold tool import payments.json --prefix paypal --operation captures.get captures.refund`,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return usageError{errors.New("FILE is missing: name an OpenAPI document")}
			case len(args) > 1 && len(ids) == 0:
				return usageError{fmt.Errorf("argument %q: name one file, and operations with --operation", args[1])}
			case into != "" && len(ids) == 0:
				return usageError{errors.New("--into needs --operation")}
			case e.server != "":
				return usageError{errors.New("--server names a console: give the API's address with --base-url")}
			case len(ids) > 0 && e.output == "json":
				return usageError{errors.New("--operation prints YAML, and cannot be combined with -o json")}
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			doc, err := toolimport.Load(args[0])
			if err != nil {
				return usageError{err}
			}
			for _, path := range doc.Unread {
				e.say("warning: %s", path)
			}
			if len(ids) == 0 {
				var rows [][]string
				for _, op := range doc.Operations {
					rows = append(rows, []string{op.ID, op.Method, op.Path, op.Summary})
				}
				return e.print(doc.Operations, []string{"operation", "method", "path", "summary"}, rows)
			}
			section, err := doc.Import(append(ids, args[1:]...), options)
			if err != nil {
				return usageError{err}
			}
			if into == "" {
				_, err = e.Out.Write(section)
				return err
			}
			if err := toolimport.AddTo(into, section); err != nil {
				return usageError{err}
			}
			e.say("added %d tool(s) to %s", len(ids)+len(args[1:]), into)
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&ids, "operation", nil, `an operationId, or a method and path such as "POST /orders"; more may follow`)
	flags.StringVar(&options.Prefix, "prefix", "", "name of the API, in the names of tools and secrets (default: the file's name)")
	flags.StringVar(&options.BaseURL, "base-url", "", "URL before each path (default: the document's first server)")
	flags.StringVar(&options.Preset, "preset", "", "the API's idempotency convention: stripe, ietf, aws or aip-155; needs --max-request")
	flags.DurationVar(&options.MaxRequest, "max-request", 0, "how long the service may still execute a request after its caller stops waiting")
	flags.DurationVar(&options.Retention, "retention", 0, "how long the service keeps a key, during which a call can be resent; needs --preset")
	flags.StringVar(&into, "into", "", "add the entries to this configuration file instead of printing them")
	return cmd
}
