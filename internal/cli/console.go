package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/app/serve"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/mcpserver"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/devdb"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/card"
)

// consoleConns is the console's pool size, unless database.max_conns is lower. Further requests wait.
const consoleConns = 8

// consoleFlags are the flags of `leasehold console`.
type consoleFlags struct {
	listen       string // empty means as configured
	alone, reads bool
	healthFrom   string // the admin address of the `serve` that has started this console
}

func (e *env) consoleCommand() *cobra.Command {
	var f consoleFlags
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Serve the web console, the JSON API and the MCP endpoint",
		Long: `Serve the web console, the JSON API and the MCP endpoint with the operator's
database role. "leasehold dev" also starts it.

The console section of the configuration defines users, tokens and an OpenID
Connect provider. --alone skips the login and acts as --actor, unless a request
has a token. It works only on loopback and with the database of "leasehold dev".`,
		Example: `  leasehold console
  leasehold console --alone   # beside leasehold dev
  leasehold console --alone --read-only --listen 127.0.0.1:9000`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return e.console(cmd.Context(), f) },
	}
	cmd.Flags().StringVar(&f.listen, "listen", "", "address to listen on (default: console.listen)")
	cmd.Flags().BoolVar(&f.alone, "alone", false, "allow local users without a login (leasehold dev only)")
	cmd.Flags().BoolVar(&f.reads, "read-only", false, "disable all actions")
	cmd.Flags().StringVar(&f.healthFrom, "health-from", "", "private to serve")
	cmd.Flags().Lookup("health-from").Hidden = true
	cmd.AddCommand(e.hashPasswordCommand(), e.newTokenCommand(), e.newKeyCommand())
	return cmd
}

func (e *env) console(ctx context.Context, f consoleFlags) error {
	cfg, err := e.load(config.RoleOperator)
	if err != nil {
		return err
	}
	if f.listen == "" {
		f.listen = cfg.Console.Listen
	}
	dsn, err := cfg.Database.ResolveDSN(config.RoleOperator)
	if err != nil {
		return usageError{err}
	}
	switch {
	case f.alone && !httpserver.IsLoopback(f.listen):
		return usageError{fmt.Errorf("--listen %q: with --alone it must be on loopback, such as 127.0.0.1:8088", f.listen)}
	case f.alone && !isDevDSN(dsn.Reveal()):
		return usageError{errors.New("--alone: this is not the database of leasehold dev; " +
			"every local user would have operator rights")}
	}
	log, err := telemetry.NewLogger(e.Err, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return usageError{err}
	}
	list, err := e.consoleTools(cfg)
	if err != nil {
		return usageError{err}
	}
	o := console.Options{
		ReadOnly: f.reads, Version: app.Version, Logger: log,
	}
	wrap, note := func(h http.Handler) http.Handler { return h }, fmt.Sprintf("loopback, no login, as %s", e.actor)
	sc := store.Config{MaxConns: int32(min(consoleConns, cfg.Database.MaxConns)), AppName: app.SessionName("console"), Logger: log}
	agent := signedIn
	if f.alone {
		sc.ReloadDSN = func() (string, error) { return dsn.Reveal(), nil } // only this DSN was checked
		local := e.localUsers(ctx, cfg, log)
		o.Who, agent = local(access.Admin), local(access.Submitter)
	} else {
		a, err := e.access(ctx, cfg, log)
		if err != nil {
			return err
		}
		o.Who, o.SignOut, wrap, note = signedIn, "/logout", func(h http.Handler) http.Handler { return guarded(a, h) }, "login required"
	}
	st, err := e.openWith(ctx, sc, migrations.State.Serves)
	if err != nil {
		return err
	}
	defer st.Close()
	registry := telemetry.NewRegistry(app.Build(consoleRole))
	tracer, stopTraces, err := app.Traces(ctx, cfg.Tracing, registry, app.Build(consoleRole), log)
	if err != nil {
		return err
	}
	defer func() { stopTraces(context.WithoutCancel(ctx)) }()
	traced := app.Traced(cfg.Tracing)
	o.Trace = func(id protocol.RunID) string {
		if !traced(id) {
			return "" // no trace was exported
		}
		return card.URL(cfg.Tracing.Link, func(string, string) string { return strings.ReplaceAll(id.String(), "-", "") })
	}
	cancelled := func(ctx context.Context, id protocol.RunID) {
		traceEnd(ctx, tracer, st, id, func(err error) {
			log.WarnContext(ctx, "cannot export the run's root span", "run_id", id, "error", err)
		})
	}
	o.Control = control.New(st, control.Options{Tools: list, Factories: e.program.Tools, Config: e.policyConfig, Cancelled: cancelled, Logger: log})
	c, err := console.New(o)
	if err != nil {
		return err
	}
	programs, err := api.New(api.Options{Control: o.Control, Who: o.Who, Prepare: e.prepare, ReadOnly: o.ReadOnly, Version: o.Version, Logger: log})
	if err != nil {
		return err
	}
	agents, err := mcpserver.New(mcpserver.Options{
		Control: o.Control, Who: agent, Wait: cfg.Console.MCPWait, Rate: cfg.Console.MCPRate, ReadOnly: o.ReadOnly,
		Version: app.Build(consoleRole).Version, Logger: log,
	})
	if err != nil {
		return usageError{err}
	}
	all := http.NewServeMux()
	all.Handle("/mcp", agents)
	all.Handle("/", c)
	all.Handle("/api/", http.NewCrossOriginProtection().Handler(programs))
	measured := telemetry.MeasureRequests(registry, wrap(all), consoleRoute(programs))
	at, scheme := httpserver.Options{Name: "the console", Address: f.listen, Handler: serve.WithProbes(measured, f.healthFrom), Logger: log}, "http"
	if !f.alone && cfg.Console.TLSCertFile != "" { // with --alone the browser is local, so TLS is not needed
		at.CertFile, at.KeyFile, scheme = cfg.Console.TLSCertFile, cfg.Console.TLSKeyFile, "https"
	}
	server, err := httpserver.Listen(ctx, at)
	if err != nil {
		return err
	}
	defer server.Close()
	server.HTTP.ReadTimeout = 20 * time.Second // task batches are large
	server.HTTP.RegisterOnShutdown(programs.EndStreams)
	health := telemetry.NewHealth()
	reported := app.RequireReport(health)
	listen := func(ctx context.Context) error {
		reported()
		return server.Run(ctx)
	}
	var admin func(context.Context) error
	if !f.alone {
		if admin, err = consoleAdmin(ctx, cfg, st, health, registry, log); err != nil {
			return err
		}
	}
	e.say("Console      %s://%s   (%s)", scheme, server.Address(), note)
	work, ctx := errgroup.WithContext(ctx)
	if admin != nil {
		work.Go(func() error { return admin(ctx) })
	}
	work.Go(func() error { return usageIfTooOld(app.WatchSchema(ctx, st)) })
	work.Go(func() error { return c.Run(ctx) })
	work.Go(func() error { return o.Control.Run(ctx) })
	work.Go(func() error {
		if f.reads || f.alone { // a read-only or local console may have any configuration, so it reports no rules to the fleet
			return listen(ctx)
		}
		report := rules.Report{Role: "console", Tools: map[string]rules.Tool{}}
		for _, tool := range list {
			report.Tools[tool.Name] = tool.Rules
		}
		return app.Reporting(ctx, st, report, registry, log, func(ctx context.Context, _ *rules.Process) error { return listen(ctx) })
	})
	return work.Wait()
}

// isDevDSN reports whether dsn belongs to a `leasehold dev` cluster: a loopback host with the dev
// operator's login.
func isDevDSN(dsn string) bool {
	u, err := url.Parse(dsn)
	// Query parameters could override the host or user.
	return err == nil && u.User.Username() == devdb.LoginPrefix+"operator" && httpserver.IsLoopback(u.Host) &&
		u.RawQuery == "sslmode=disable"
}

// consoleTools returns the configured tools and their capabilities. It reads no secrets.
func (e *env) consoleTools(cfg *config.Config) ([]control.Tool, error) {
	promises, err := config.Promises(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	list := make([]control.Tool, 0, len(cfg.Tools))
	for _, t := range cfg.Tools {
		tool := control.NewTool(t, promises[t.Name])
		tool.Rules = cfg.ReportedRules(t, tool.Capabilities)
		tool.Recovery = recoveryOf(tool.Capabilities).String()
		tool.SelfDescribing = slices.ContainsFunc(e.program.Tools, func(f tools.Factory) bool { return f.Kind == t.Kind && f.Describer })
		list = append(list, tool)
	}
	return list, nil
}
