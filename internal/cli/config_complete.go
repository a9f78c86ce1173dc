package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/internal/text/document"
)

// completeOptions are the flags of `config complete`.
type completeOptions struct {
	app, descriptionFile, to string
	workflows, tools         appconfig.Server
}

func (e *env) configComplete() *cobra.Command {
	var o completeOptions
	cmd := &cobra.Command{
		Use:   "complete --app MODULE:app",
		Short: "Add the workflows and tools of a Python app to a configuration",
		Long: `Print the file of --config, or else ./leasehold.yaml, with the workflow names and
tool entries of a Python app, for processes that you start yourself. Run it at
each deploy. The app is imported with the python3 on the path. The defaults fit
the Kubernetes component python-app.

Other settings, and any secrets among them, are copied as they are. Check the
result with "leasehold config validate".`,
		Example: `  leasehold config complete --app shop:app --config leasehold.yaml --to complete.yaml`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			e.useDefaultAppFile()
			switch {
			case (o.app == "") == (o.descriptionFile == ""):
				return usageError{errors.New("give either --app, such as shop:app, or --description")}
			case e.output == "json":
				return usageError{errors.New("the configuration is printed as YAML, and cannot be combined with -o json")}
			case len(e.set) > 0:
				return usageError{errors.New("--set is not copied: put the setting in the file of --config")}
			case sameFile(o.to, e.appFile()):
				return usageError{errors.New("--to is the file of --config, whose entries would no longer follow the code: name another file")}
			}
			if err := checkBaseURL(o.tools.Address); err != nil {
				return err
			}
			return e.writeCompleted(cmd.Context(), o)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.app, "app", "", "the module and its leasehold.App")
	flags.StringVar(&o.descriptionFile, "description", "", "in place of --app, a file with the output of: python -m leasehold describe MODULE:app")
	flags.StringVar(&o.to, "to", "", "write this file instead of printing; a new one gets mode 0600")
	flags.StringVar(&o.workflows.Address, "workflows-address", config.Default().Worker.App.Address, "where a worker reaches the workflows")
	flags.StringVar(&o.workflows.TokenFile, "workflows-token-file", "/run/secrets/leasehold/app-workflows/tokens", "where a worker reads the token of the workflows")
	addToolServerFlags(cmd, &o.tools)
	return cmd
}

// writeCompleted adds the app's workflows and tools to the configuration file's content, and writes the result to o.to or stdout.
// It does not validate the other settings, which can depend on environment variables that this command lacks. For example, on
// Kubernetes contract.reopen is in the file, but the witness that it requires is set in the pods' environment.
func (e *env) writeCompleted(ctx context.Context, o completeOptions) error {
	description, err := o.describe(ctx)
	if err != nil {
		return err
	}
	file, err := e.loadAppFile()
	if err != nil {
		return err
	}
	description.AddWorkflows(file, o.workflows)
	if _, err := e.addAppTools(description, file, o.tools); err != nil {
		return err
	}
	var text bytes.Buffer
	enc := yaml.NewEncoder(&text)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(file), enc.Close()); err != nil {
		return err
	}
	if o.to == "" {
		_, err := text.WriteTo(e.Out)
		return err
	}
	if err := os.WriteFile(o.to, text.Bytes(), 0o600); err != nil {
		return usageError{fmt.Errorf("--to: %w", err)}
	}
	return nil
}

func (o completeOptions) describe(ctx context.Context) (appconfig.Description, error) {
	if o.app != "" {
		return describeApp(ctx, o.app)
	}
	var description appconfig.Description
	text, err := document.ReadFile(o.descriptionFile)
	if err != nil {
		return description, usageError{fmt.Errorf("--description: %w", err)}
	}
	if json.Unmarshal(text, &description) != nil || description.Workflows == nil || description.Tools == nil {
		return description, usageError{fmt.Errorf("--description: %s is not the output of `python -m leasehold describe MODULE:app`", o.descriptionFile)}
	}
	return description, nil
}
