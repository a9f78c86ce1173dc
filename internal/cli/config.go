package cli

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/toolimport"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (e *env) configCommand() *cobra.Command {
	return group("config", "Print, validate and complete the configuration", e.configPrint(), e.configValidate(), e.configComplete())
}

func (e *env) configPrint() *cobra.Command {
	return &cobra.Command{
		Use: "print", Short: "Print each setting and its source, with secrets masked", Example: `  leasehold config print
  leasehold config print --config leasehold.yaml | grep worker`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			cfg, err := e.load("")
			if err != nil {
				return err
			}
			settings := cfg.Effective()
			toolsYAML, err := cfg.EffectiveTools()
			if err != nil {
				return err
			}
			modelsYAML, err := cfg.EffectiveModels()
			if err != nil {
				return err
			}
			notifyYAML, err := cfg.EffectiveNotify()
			if err != nil {
				return err
			}
			if e.output == "json" {
				return e.printJSON(map[string]any{"settings": settings, "tools": toolsYAML, "models": modelsYAML, "notify": notifyYAML})
			}
			rows := make([][]string, 0, len(settings))
			for _, s := range settings {
				rows = append(rows, []string{s.Key, s.Value, string(s.Source), s.Place})
			}
			if err := e.print(settings, []string{"key", "value", "source", "place"}, rows); err != nil {
				return err
			}
			_, err = fmt.Fprint(e.Out, modelsYAML+notifyYAML+toolsYAML)
			return err
		},
	}
}

func (e *env) configValidate() *cobra.Command {
	var offline bool
	cmd := &cobra.Command{
		Use: "validate", Short: "Validate the configuration and its tools, and report all errors", Example: `  leasehold config validate --config leasehold.yaml`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			if offline {
				cfg, err := e.loadOffline("")
				if err != nil {
					return err
				}
				if err := app.CheckSSLModes(cfg.Database, loginRoles()...); err != nil {
					return usageError{err}
				}
				e.say("configuration is valid, as far as can be told offline")
				return nil
			}
			cfg, err := e.load("")
			if err != nil {
				return err
			}
			n, err := e.checkTools(cfg)
			if err != nil {
				return err
			}
			if err := errors.Join(
				cfg.CheckFallbacks(e.program.Models), checkConsole(cfg), checkPlaceholders(cfg), app.CheckSSLModes(cfg.Database, loginRoles()...),
			); err != nil {
				return usageError{err}
			}
			e.say("configuration is valid: %d tool(s)", n)
			e.warnOfExposure(cfg)
			e.noteTokensWithoutTools(cfg)
			return nil
		},
	}
	cmd.Flags().BoolVar(&offline, "offline", false, "check only what needs no secret, network or app")
	return cmd
}

// checkPlaceholders refuses imported tools that the user has not finished.
func checkPlaceholders(cfg *config.Config) error {
	var errs []error
	for _, tool := range cfg.Tools {
		for _, setting := range toolimport.Unfilled(tool.Config) {
			errs = append(errs, fmt.Errorf("tools.%s: %s: replace %s with its value", tool.Name, setting, toolimport.Placeholder))
		}
	}
	return errors.Join(errs...)
}

// loginRoles returns the roles that can have a connection string.
func loginRoles() []config.Role {
	return []config.Role{config.RoleWorker, config.RoleDispatcher, config.RoleReconciler, config.RoleCallback, config.RoleOperator, config.RoleMigrator}
}

// warnOfExposure warns about insecure connection strings in the configuration.
func (e *env) warnOfExposure(cfg *config.Config) {
	said := map[string]bool{}
	for _, role := range loginRoles() {
		dsn, err := cfg.Database.ResolveDSN(role)
		if err != nil {
			continue // each process may have its own configuration
		}
		if why := app.Exposed(dsn.Reveal()); why != "" && !said[why] {
			said[why] = true
			e.say("warning: database, as %s: %s", role, why)
		}
	}
}

// checkTools builds the configured tools, which validates them, and returns their number.
func (e *env) checkTools(cfg *config.Config) (int, error) {
	registry, err := config.BuildRegistry(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return 0, usageError{err}
	}
	for _, name := range registry.Names() {
		tool, _ := registry.Get(name)
		c := tool.Capabilities
		if c.Class == tools.ClassIdempotencyKey && c.RetentionMS == 0 && !c.ReadOnly {
			e.say("warning: tool %s has an idempotency key without capabilities.retention, so a call whose outcome is unknown is not resent", name)
		}
		if c.OnceWithinMS > 0 && c.IntentKey == "" && !c.SetsState {
			e.say("warning: tool %s has once_within without intent_key, so a repeat with any other field, even a null, is sent", name)
		}
	}
	return len(registry.Names()), registry.Close()
}
