package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
)

// devOptions are the flags of `leasehold dev`.
type devOptions struct {
	dir       string
	ephemeral bool
	pgBin     string
	noFetch   bool
	pgPort    int
	app       string
	reload    bool
	// stubbedApp is the path of a JSON file with a childApp. The pytest fixture passes it to describe the app that it serves itself.
	stubbedApp string
}

func (e *env) devCommand() *cobra.Command {
	var o devOptions
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run PostgreSQL, a worker, a dispatcher, a reconciler and the console locally",
		Long: `Run PostgreSQL, a worker, a dispatcher, a reconciler and the console as local
processes. Print their addresses once they are ready, and then the cause of each
run that is not moving. PostgreSQL runs as an unprivileged user.
Ctrl-C drains and stops all processes.

Your tools and settings come from --config, or else ./leasehold.yaml. --set changes
a setting for these processes only. The database section of both is ignored, and
so is the file's contract section.
Commands such as ` + "`leasehold task create`" + ` in the same directory connect
automatically. Data is kept in --dir unless --ephemeral is set.

With --app, the workflows and tools of a Python app run too, with the python3 on
the path. If no virtual environment is active and this program is in one, that
one is used. A tool without an entry in the file has class none. Live runs that
do not fit the code are reported, as by run check.
breakpoint() opens pdb on this terminal.

With --reload, a change to the file or to a module that the app has imported
loads both again. Running calls finish on the old code. After an error, runs
wait for the next change.

The console listens on console.listen, always on loopback. Default ports that are
in use are replaced by free ones. A second dev with the same --dir is a conflict
(exit code 4).`,
		Example: `  leasehold dev
  leasehold dev --config staging.yaml --ephemeral
  leasehold dev --app shop:app --reload`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return e.dev(cmd.Context(), o) },
	}
	cmd.Flags().StringVar(&o.dir, "dir", ".leasehold", "directory for data, logs and the generated configuration")
	cmd.Flags().BoolVar(&o.ephemeral, "ephemeral", false, "use a temporary database that is deleted on exit")
	cmd.Flags().StringVar(&o.pgBin, "postgres-bin", "", "directory of the PostgreSQL server binaries (default: search, then download)")
	cmd.Flags().BoolVar(&o.noFetch, "no-fetch", false, "do not download PostgreSQL if none is found")
	cmd.Flags().IntVar(&o.pgPort, "postgres-port", 0, "PostgreSQL port (default: a free port)")
	cmd.Flags().StringVar(&o.app, "app", "", "a Python module and its leasehold.App, such as shop:app")
	cmd.Flags().BoolVar(&o.reload, "reload", false, "reload --app when its modules or the configuration change")
	cmd.Flags().StringVar(&o.stubbedApp, "stubbed-app", "", "private to the pytest fixture")
	cmd.Flags().Lookup("stubbed-app").Hidden = true
	return cmd
}

func (e *env) dev(ctx context.Context, o devOptions) error {
	if o.reload && o.app == "" {
		return usageError{errors.New("--reload needs --app, such as --app shop:app")}
	}
	e.useDefaultAppFile()
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return fmt.Errorf("resolve --dir: %w", err)
	}
	for _, name := range []string{commandsConfig, childrenConfig} {
		if file := filepath.Join(dir, name); sameFile(file, e.appFile()) {
			return usageError{fmt.Errorf("--config: dev overwrites and deletes %s; use another file or another --dir", file)}
		}
	}
	// The server's unprivileged user must be able to traverse it.
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create --dir: %w", err)
	}
	unlock, err := lockDevFolder(dir)
	if err != nil {
		return err
	}
	defer unlock()
	return e.runDev(ctx, o, dir)
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return cmp.Or(errA, errB) == nil && os.SameFile(first, second)
}

// lockDevFolder keeps a second dev from replacing the configuration and logs in dir. The lock ends
// with the process, however that ends.
func lockDevFolder(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, "dev.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock --dir: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, conflictError{fmt.Errorf("dev is already running in %s; stop it, or use another --dir", dir)}
		}
		return nil, fmt.Errorf("lock --dir: %w", err)
	}
	return func() { _ = f.Close() }, nil
}

// dataFolder returns PostgreSQL's data directory. It is inside dir, unless the process runs as root
// and the server's unprivileged user cannot enter dir, as in /root.
func (e *env) dataFolder(dir string) string {
	if os.Geteuid() != 0 {
		return filepath.Join(dir, "postgres")
	}
	for at := dir; ; at = filepath.Dir(at) {
		info, err := os.Stat(at)
		if err != nil || info.Mode().Perm()&0o001 == 0 {
			break
		}
		if at == filepath.Dir(at) {
			return filepath.Join(dir, "postgres")
		}
	}
	sum := sha256.Sum256([]byte(dir))
	other := filepath.Join("/var/lib/leasehold", hex.EncodeToString(sum[:6]))
	e.say("the PostgreSQL user cannot access %s; storing data in %s", dir, other)
	return other
}

// announceMCP prints the endpoint, with a client's configuration if there is a tool to call.
func (d *devSession) announceMCP(url string) {
	if !slices.ContainsFunc(d.cfg.Tools, func(t config.Tool) bool { return t.Expose }) {
		d.say("MCP          %s   (no tool has expose: true)", url)
		return
	}
	d.say("MCP          %s   (loopback, no token)", url)
	d.say(`             {"mcpServers": {"leasehold": {"type": "http", "url": %q}}}`, url)
}

func (d *devSession) announceApp() {
	if d.options.app != "" {
		d.say("%-12s pid %-7d %s", appWorkflows, d.current.PID(appWorkflows), d.app.WorkflowServer.Address)
		d.say("%-12s pid %-7d %s", appTools, d.current.PID(appTools), d.app.ToolServer.Address)
	}
}

func (d *devSession) announce() {
	kept := "kept in " + d.dir
	if d.options.ephemeral {
		kept = "deleted on exit"
	}
	d.say("PostgreSQL   on loopback; the configuration has its DSNs   (data %s, log %s)", kept, d.cluster.LogFile())
	d.say("Configuration %s", filepath.Join(d.dir, commandsConfig))
	d.say("Console      http://%s   (loopback, no login; log %s)", d.addresses[consoleRole], d.logFile(consoleRole))
	d.announceMCP("http://" + d.addresses[consoleRole] + "/mcp")
	for _, role := range childRoles() {
		d.say("%-12s pid %-7d http://%s/metrics   log %s", role, d.current.PID(string(role)), d.addresses[role], d.logFile(role))
	}
	d.say("\nTry: leasehold task create -f TASK.yaml · leasehold run list · leasehold operation list\nCtrl-C drains and stops.")
}
