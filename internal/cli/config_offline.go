package cli

import (
	"log/slog"
	"os"
	"slices"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/pkg/tools"
)

// loadOffline loads the configuration, and validates all that needs no secret, network or Python app. A migration calls
// it first: once the old processes are shut out, new ones that refuse their configuration would leave none running.
func (e *env) loadOffline(role config.Role) (cfg *config.Config, err error) {
	if e.served != nil {
		if cfg, err = e.load(role); err != nil {
			return nil, err
		}
		return cfg, e.describeTools(cfg)
	}
	o := config.Options{File: e.file(), Environ: os.Environ(), Set: e.set, Role: role, Factories: e.program.Tools}
	if e.appFile() != "" {
		if o.Document, err = e.loadAppFile(); err != nil {
			return nil, err
		}
		if appconfig.FirstPartialEntry(o.Document) != "" {
			// Only the app can complete its entries, so give them placeholders.
			if _, err := appconfig.DescribeEntries(o.Document).AddTools(o.Document, appconfig.Server{Address: "http://" + firstChildAddress, TokenFile: os.DevNull}); err != nil {
				return nil, usageError{err}
			}
		}
	}
	if cfg, err = config.Load(o); err != nil {
		return nil, err
	}
	return cfg, e.describeTools(cfg)
}

// describeTools validates the settings of the tools that this program can describe without building them. It skips other
// kinds, which the processes' own programs may have, and the tools of an app.
func (e *env) describeTools(cfg *config.Config) error {
	known := *cfg
	known.Tools = slices.DeleteFunc(slices.Clone(cfg.Tools), func(t config.Tool) bool {
		return appconfig.CallsApp(t.Config) || !slices.ContainsFunc(e.program.Tools, func(f tools.Factory) bool {
			return f.Kind == t.Kind && f.Describe != nil && (f.Tool == "" || f.Tool == t.Name)
		})
	})
	_, err := config.Promises(&known, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	return err
}
