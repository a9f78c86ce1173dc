package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/devdb"
	"github.com/leasehold/leasehold/pkg/store"
)

// devTick is how often dev polls the watched files.
const devTick = 200 * time.Millisecond

// devSession is a running `leasehold dev`.
type devSession struct {
	*env

	options    devOptions
	dir        string
	executable string
	cluster    *devdb.DB
	terminal   *devTerminal
	// sources is nil without --reload.
	sources *devSources
	// newControl returns the control layer on dev's database, with the data rules of a configuration.
	newControl func(*config.Config) *control.Service

	// fixedPorts are the ports of the console and the app's tools, which stay the same across reloads. shiftingPorts are the other
	// children's. A reload chooses those again, because an old process keeps its port while it drains.
	fixedPorts, shiftingPorts childPorts
	addresses                 map[config.Role]string

	// A reload replaces these.
	app       childApp
	document  *yaml.Node
	cfg       *config.Config
	control   *control.Service
	stopCheck func()

	// current supervises the roles and the app. retired has the groups from before a reload, which may still be
	// draining.
	current       *supervisor.Group
	retired       []*supervisor.Group
	consoleGroup  *supervisor.Group
	consoleConfig []byte
	// failure is the error of the last reload. While it is set, current is empty.
	failure string
}

// runDev runs everything until ctx ends. The caller has locked dir.
func (e *env) runDev(ctx context.Context, o devOptions, dir string) (err error) {
	d := &devSession{
		env: e, options: o, dir: dir, addresses: map[config.Role]string{}, stopCheck: func() {},
		current: supervisor.NewGroup(), consoleGroup: supervisor.NewGroup(),
	}
	defer d.fixedPorts.release()
	defer d.shiftingPorts.release()
	if d.executable, err = os.Executable(); err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	if err := d.removeConfigs(); err != nil { // a dev that was killed leaves them
		return err
	}
	if d.terminal, err = openDevTerminal(e.In, dir); err != nil {
		return err
	}
	defer d.terminal.close()
	if o.reload {
		d.sources = newDevSources(dir, e.appFile())
	}
	if err := d.prepareApp(ctx); err != nil {
		return err
	}
	if err := d.configure(ctx); err != nil {
		return err
	}
	err = errors.Join(d.run(ctx), d.stopChildren(ctx), d.removeConfigs())
	if d.cluster != nil {
		err = errors.Join(err, d.cluster.Close())
		e.say("stopped")
	}
	return err
}

func (d *devSession) removeConfigs() error {
	for _, name := range []string{commandsConfig, childrenConfig} {
		if err := os.Remove(filepath.Join(d.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// run starts the database and the children, and leaves them for its caller to stop.
func (d *devSession) run(ctx context.Context) (err error) {
	if err := d.startApp(); err != nil {
		return err
	}
	d.announceApp()
	d.say("starting PostgreSQL …")
	opts := devdb.Options{Port: d.options.pgPort, BinDir: d.options.pgBin, NoFetch: d.options.noFetch}
	if !d.options.ephemeral {
		opts.Dir = d.dataFolder(d.dir)
	}
	if d.cluster, err = devdb.Start(ctx, opts); err != nil {
		return err
	}
	if err := d.adaptToStubs(ctx); err != nil {
		return err
	}
	disconnect, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer disconnect()
	for _, role := range append(childRoles(), consoleRole) {
		if err := os.WriteFile(d.logFile(role), nil, 0o600); err != nil {
			return err
		}
	}
	if err := d.startRoles(ctx); err != nil || ctx.Err() != nil {
		return unlessStopped(ctx, err)
	}
	d.announce()
	if d.options.app != "" {
		d.startCheck(ctx)
	}
	return unlessStopped(ctx, d.supervise(ctx))
}

// unlessStopped drops the error of work that Ctrl-C has interrupted.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// connect opens the database that dev has started. It ignores any database that the user's settings name.
func (d *devSession) connect(ctx context.Context) (disconnect func(), err error) {
	st, err := store.Open(ctx, store.Config{DSN: d.cluster.DSN("operator"), MaxConns: checkConnections + 1, AppName: app.SessionName("cli")}) //nolint:forbidigo // only control gets it
	if err != nil {
		return nil, fmt.Errorf("open the database: %w", err)
	}
	d.newControl = func(cfg *config.Config) *control.Service {
		return control.New(st, control.Options{Config: func() (*config.Config, error) { return cfg, nil }})
	}
	d.control = d.newControl(d.cfg)
	return func() {
		d.stopCheck()
		st.Close()
	}, nil
}

// supervise reloads and prints causes until ctx ends, or the database or a child exits.
func (d *devSession) supervise(ctx context.Context) error {
	tick := time.NewTicker(devTick)
	defer tick.Stop()
	printer := causePrinter{env: d.env}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.cluster.Done():
			return errors.New("PostgreSQL exited unexpectedly")
		case err := <-d.consoleGroup.Failed():
			return err
		case err := <-d.current.Failed():
			if !d.options.reload {
				return err
			}
			d.suspend(err)
		case <-tick.C:
		}
		// A reload would end the process under the debugger, and a cause would be printed into its prompt.
		if d.terminal.inDebugger() {
			continue
		}
		if d.options.reload {
			d.reloadIfChanged(ctx)
		}
		if d.failure == "" && d.options.stubbedApp == "" {
			printer.printStuck(ctx, d.control)
		}
	}
}
