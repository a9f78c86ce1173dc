package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (e *env) toolEntries() *cobra.Command {
	var app string
	var server appconfig.Server
	cmd := &cobra.Command{
		Use:   "entries --app MODULE:app",
		Short: "Print tool entries for the functions of a Python app",
		Long: `Print a tools section for the functions of a Python app. Descriptions and schemas
come from the code. Capabilities, approval and data rules come from the entries
in --config, or else in ./leasehold.yaml; a tool without one has class none. The
app is imported with the python3 on the path. The defaults fit the Kubernetes
component python-app.`,
		Example: `  leasehold tool entries --app shop:app --config leasehold.yaml`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case app == "":
				return usageError{errors.New("--app is missing: name a module and its App, such as shop:app")}
			case e.output == "json":
				return usageError{errors.New("entries are printed as YAML, and cannot be combined with -o json")}
			}
			if err := checkBaseURL(server.Address); err != nil {
				return err
			}
			e.useDefaultAppFile()
			return e.printEntries(cmd.Context(), app, server)
		},
	}
	cmd.Flags().StringVar(&app, "app", "", "the module and its leasehold.App")
	addToolServerFlags(cmd, &server)
	return cmd
}

func addToolServerFlags(cmd *cobra.Command, server *appconfig.Server) {
	cmd.Flags().StringVar(&server.Address, "base-url", "http://app-tools:9122", "where dispatchers and reconcilers reach the tools")
	cmd.Flags().StringVar(&server.TokenFile, "tools-token-file", "/run/secrets/leasehold/tools/app-token", "where dispatchers and reconcilers read the token of the tools")
}

func checkBaseURL(address string) error {
	if base, err := url.Parse(address); err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return usageError{errors.New("--base-url: must be an http or https URL")}
	}
	return nil
}

func (e *env) printEntries(ctx context.Context, app string, server appconfig.Server) error {
	description, err := describeApp(ctx, app)
	if err != nil {
		return err
	}
	file, err := e.loadAppFile()
	if err != nil {
		return err
	}
	entries, err := e.addAppTools(description, file, server)
	if err != nil {
		return err
	}
	if err := e.checkCompleted(file); err != nil {
		return err
	}
	enc := yaml.NewEncoder(e.Out)
	enc.SetIndent(2)
	return errors.Join(enc.Encode(map[string][]*yaml.Node{"tools": entries}), enc.Close())
}

// checkCompleted validates the configuration after the app's tools were merged into it. Otherwise a misspelt key would go
// unnoticed, and its rule would be missing from the printed tool entries. It reads no secrets.
func (e *env) checkCompleted(file *yaml.Node) error {
	cfg, err := config.Load(config.Options{File: e.appFileName(), Document: file, Factories: e.program.Tools})
	if err == nil {
		_, err = config.Promises(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	}
	if err != nil {
		return usageError{err}
	}
	return nil
}

func (e *env) appFile() string { return cmp.Or(e.configFile, os.Getenv("LEASEHOLD_CONFIG")) }

// defaultAppFile is the user's configuration in the current folder.
const defaultAppFile = "leasehold.yaml"

// useDefaultAppFile makes defaultAppFile the configuration, if it exists and no other is named. A command that starts or
// prints tools calls it, because a forgotten --config would leave the tools without their approvals.
func (e *env) useDefaultAppFile() {
	if _, err := os.Stat(defaultAppFile); err == nil && e.appFile() == "" {
		e.configFile = defaultAppFile
	}
}

// appFileName names the completed configuration in errors.
func (e *env) appFileName() string { return cmp.Or(e.appFile(), "--app") }

// loadAppFile reads the user's configuration, whose entries for the app's tools need not be complete.
func (e *env) loadAppFile() (*yaml.Node, error) {
	if e.appFile() == "" {
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	}
	file, err := document.Load(e.appFile())
	if err != nil {
		return nil, usageError{fmt.Errorf("read --config: %w", err)}
	}
	if file.Kind != yaml.MappingNode {
		return nil, usageError{fmt.Errorf("%s: must have sections, such as tools", e.appFile())}
	}
	return file, nil
}

func (e *env) addAppTools(description appconfig.Description, file *yaml.Node, server appconfig.Server) ([]*yaml.Node, error) {
	entries, err := description.AddTools(file, server)
	if err != nil {
		return nil, usageError{fmt.Errorf("%s: %w", e.appFileName(), err)}
	}
	for _, warning := range description.Warnings(file) {
		e.say("warning: %s", warning)
	}
	return entries, nil
}
