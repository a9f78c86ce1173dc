package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/app/serve"
	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/config/sizing"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
)

// replica is a running `leasehold serve`.
type replica struct {
	*installation

	log     *slog.Logger
	health  *telemetry.Health
	metrics prometheus.Gatherers
	// adminAddress is known before any child starts.
	adminAddress string
	// roles includes the console.
	roles []supervisor.Child
}

// serve runs a replica until ctx ends. It checks all that it can before it changes the database.
func (s *installation) serve(ctx context.Context) error {
	r := &replica{installation: s, health: telemetry.NewHealth()}
	if err := r.prepare(ctx); err != nil {
		return unlessStopped(ctx, err)
	}
	started := r.health.RequireEvent("start", errors.New("the database is being set up, or the processes are starting"))
	admin, err := telemetry.ListenAdmin(ctx, telemetry.AdminOptions{Address: s.cfg.HTTP.Listen, Health: r.health, Gatherer: r.metrics, Logger: r.log})
	if err != nil {
		return err
	}
	r.adminAddress = admin.Address()
	var background sync.WaitGroup
	defer background.Wait()
	serving, stop := context.WithCancel(context.WithoutCancel(ctx)) // probes are answered during the drain too
	defer stop()
	adminEnded := make(chan error, 1)
	background.Go(func() { adminEnded <- admin.Run(serving) })

	// A tool's factory may wait for the network, so the probes are served first.
	if _, err := r.checkTools(r.cfg); err != nil {
		return unlessStopped(ctx, err)
	}
	group := supervisor.NewGroup()
	children, err := r.start(ctx, group)
	if err == nil {
		for _, child := range children {
			background.Go(func() { serve.Watch(serving, r.health, child) })
		}
		started()
		r.log.InfoContext(ctx, "serving; `leasehold serve credentials` prints the first login", "console", s.cfg.Console.Listen, "admin", admin.Address())
		select {
		case <-ctx.Done():
		case err = <-group.Failed():
		case err = <-adminEnded:
		}
	}
	r.health.Drain()
	if err != nil {
		err = usageIfTooOld(cmp.Or(r.database.CheckNotTooOld(ctx), err))
	}
	r.log.InfoContext(ctx, "stopping")
	return errors.Join(unlessStopped(ctx, err), stopGroups(ctx, func() { r.log.InfoContext(ctx, "waiting for running steps and calls") }, group))
}

func (r *replica) prepare(ctx context.Context) (err error) {
	if err := r.importApp(ctx); err != nil {
		return err
	}
	if err := r.configure(ctx); err != nil {
		return err
	}
	cfg := r.cfg
	cfg.Console.Listen = cmp.Or(r.options.listen, cfg.Console.Listen)
	cfg.HTTP.Listen = cmp.Or(r.options.adminListen, cfg.HTTP.Listen, defaultAdminListen)
	cfg.Database.DSN = config.Secret{}
	cfg.Database.DSNFile = ""
	cfg.Database.LoginDSN = config.Secret{}
	cfg.Database.Roles = r.database.Roles
	if err := r.reservePublicPorts(ctx); err != nil {
		return err
	}
	if err := cmp.Or(r.secret.CompleteConsole(&cfg.Console), checkConsole(cfg)); err != nil {
		return usageError{err}
	}
	log, err := telemetry.NewLogger(r.Err, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return usageError{err}
	}
	build := app.Build("serve")
	r.log = log.With("role", build.Role, "version", build.Version)
	if len(r.withheld) > 0 {
		r.log.WarnContext(ctx, "some variables are withheld", "reason", r.explainWithheld())
	}
	if r.database.SharesOwnersKey() {
		r.log.WarnContext(ctx, "the roles are not separated from the database's owner", "reason", serve.OwnersKeyWarning)
	}
	// Many hosts route requests and probes only to the port in this variable.
	if os.Getenv("PORT") != "" && httpserver.IsLoopback(cfg.Console.Listen) {
		r.log.WarnContext(ctx, "PORT is set, but the console listens only on loopback", "fix", "if this host probes that port, add --listen :$PORT")
	}
	own := prometheus.NewRegistry()
	r.health.Register(prometheus.WrapRegistererWith(prometheus.Labels{"role": build.Role}, own))
	r.metrics = prometheus.Gatherers{own}
	return r.describeRoles(ctx)
}

func (r *replica) reservePublicPorts(ctx context.Context) error {
	for _, port := range []struct{ setting, address string }{
		{"--listen", r.cfg.Console.Listen}, {"--admin-listen", r.cfg.HTTP.Listen}, {"reconciler.callbacks.listen", r.cfg.Reconciler.Callbacks.Listen},
	} {
		if port.address == "" {
			continue
		}
		if err := cmp.Or(tryListen(ctx, port.address), r.ports.reserve(ctx, port.address)); err != nil {
			return fmt.Errorf("%w: give %s a free HOST:PORT, or stop the program that has this one", err, port.setting)
		}
	}
	return nil
}

// describeRoles writes the roles' configuration. Their logins are only in their environments.
func (r *replica) describeRoles(ctx context.Context) error {
	executable, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	file := filepath.Join(r.dir, childrenConfig)
	text, secrets, err := r.cfg.Export(r.source.Document)
	if err := cmp.Or(err, replaceFile(file, text)); err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	for _, role := range append(childRoles(), consoleRole) {
		address, err := r.ports.reserveNear(ctx, firstChildAddress)
		if err != nil {
			return err
		}
		child := supervisor.Child{Name: string(role), Ready: supervisor.Started(address)}
		args := []string{"process", string(role)}
		if role == consoleRole {
			args = []string{"console"}
			role = config.RoleOperator
			for _, other := range r.roles { // the console stops last, so that it can show the others draining
				child.Callers = append(child.Callers, other.Name)
			}
		}
		args = append(args, "--config", file, "--set", "http.listen="+address)
		child.Command = func(ctx context.Context) *exec.Cmd {
			cmd := exec.CommandContext(ctx, executable, args...)
			if child.Name == string(consoleRole) {
				cmd.Args = append(cmd.Args, "--health-from", r.adminAddress)
			}
			cmd.Env = append(r.environment.Role(role, secrets), r.localTools())
			cmd.Stdout = r.Out
			cmd.Stderr = r.Err
			return cmd
		}
		r.roles = append(r.roles, child)
		r.metrics = append(r.metrics, serve.Scrape(child.Name, address))
	}
	return nil
}

// checkRoles has each role validate its own configuration, with the models and keys that only it reads.
func (r *replica) checkRoles(ctx context.Context) error {
	for _, child := range r.roles {
		if child.Name == string(consoleRole) {
			continue // prepare has checked its settings
		}
		cmd := child.Command(ctx)
		cmd.Args = append(cmd.Args, "--check")
		cmd.Stdout = nil
		if err := cmd.Run(); err != nil {
			return usageError{fmt.Errorf("the %s would not start (%w), so the database was not upgraded: its error is above", child.Name, err)}
		}
	}
	return nil
}

// start returns once all children are up. The app is first, so that a release that cannot start takes no work.
func (r *replica) start(ctx context.Context, group *supervisor.Group) (children []supervisor.Child, err error) {
	r.database.BeforeUpgrade = r.checkRoles
	if err := r.database.SetUp(ctx, r.log, nil); err != nil {
		return nil, err
	}
	pool := r.cfg.Database.MaxConns
	r.database.WarnOfFewConnections(ctx, r.log, len(childRoles())*(pool+sizing.ExtraConns)+min(pool, consoleConns))
	for _, stage := range [][]supervisor.Child{r.appChildren(r.Out), r.roles} {
		for _, child := range stage {
			child.Restart = func(exit error) bool {
				if r.database.CheckNotTooOld(ctx) != nil {
					return false
				}
				r.log.ErrorContext(ctx, "a process has exited, and starts again", "process", child.Name, "error", exit)
				return true
			}
			if err := group.Start(child); err != nil {
				return nil, err
			}
		}
		if err := group.AwaitReady(ctx); err != nil {
			return nil, fmt.Errorf("%w: its error is above", err)
		}
		children = append(children, stage...)
	}
	return children, nil
}

// appChildren describes the app's workflows and tools, if there is an app.
func (s *installation) appChildren(stdout io.Writer) []supervisor.Child {
	return s.app.children(s.options.app, func(name string, cmd *exec.Cmd) {
		cmd.Env = s.environment.Workflows()
		if name == appTools {
			cmd.Env = s.environment.Tools()
		}
		cmd.Env = append(cmd.Env, noBreakpoints)
		cmd.Stdout = stdout
		cmd.Stderr = s.Err
	})
}
