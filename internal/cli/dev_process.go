package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/devdb"
)

// devConsole identifies the console, which is a child process but not a role.
const devConsole config.Role = "console"

// devProcess is one child of `leasehold dev`.
type devProcess struct {
	role   config.Role
	listen string
	log    string
	cmd    *exec.Cmd
	done   chan error // receives one value and is then closed
}

// startDevProcesses starts this program once for each role. Each child has its own process group,
// so Ctrl-C reaches only the parent, which drains them in order.
func (e *env) startDevProcesses(ctx context.Context, dir, file string, addresses map[config.Role]string) ([]*devProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	flags := []string{"--config", file}
	for _, pair := range e.set {
		if !strings.HasPrefix(pair, "database.") { // dev uses only its own database
			flags = append(flags, "--set", pair)
		}
	}
	var children []*devProcess
	// The console is stopped last, so that it can show the others draining.
	for _, role := range []config.Role{devConsole, config.RoleReconciler, config.RoleDispatcher, config.RoleWorker} {
		c := &devProcess{role: role, listen: addresses[role], log: filepath.Join(dir, string(role)+".log"), done: make(chan error, 1)}
		if err := c.start(self, flags, addresses[devConsole]); err != nil {
			return nil, errors.Join(fmt.Errorf("start %s: %w", role, err), e.stopDev(ctx, children))
		}
		children = append(children, c)
	}
	return children, nil
}

// start starts the child. console is the console's address, to which notifications link.
func (c *devProcess) start(self string, flags []string, console string) error {
	log, err := os.OpenFile(c.log, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the child has its own copy
	// Not CommandContext: the parent stops its children with SIGTERM, in order.
	args := slices.Concat([]string{"process", string(c.role)}, flags, []string{"--set", "http.listen=" + c.listen, "--set", "console.listen=" + console})
	if c.role == devConsole {
		args = slices.Concat([]string{"console", "--alone"}, flags, []string{"--listen", c.listen})
	}
	c.cmd = exec.Command(self, args...) //nolint:noctx // see above
	c.cmd.Stdout, c.cmd.Stderr = log, log
	c.cmd.SysProcAttr = childAttributes()
	if err := c.cmd.Start(); err != nil {
		return err
	}
	go func() {
		c.done <- c.cmd.Wait()
		close(c.done)
	}()
	return nil
}

// superviseDev waits until ctx ends, or a child or the database exits.
func (e *env) superviseDev(ctx context.Context, children []*devProcess, database <-chan struct{}) error {
	died := make(chan error, len(children))
	for _, c := range children {
		go func() {
			err := <-c.done
			died <- fmt.Errorf("%s exited unexpectedly (%w): see %s", c.role, orExit(err), c.log)
		}()
	}
	var cause error
	select {
	case <-ctx.Done():
	case <-database:
		cause = errors.New("PostgreSQL exited unexpectedly")
	case cause = <-died:
	}
	return errors.Join(cause, e.stopDev(ctx, children))
}

// stopDev drains the children. The roles drain together, so that none starts a long call while it waits for
// its turn. Each limits its own drain. A second Ctrl-C kills them.
func (e *env) stopDev(ctx context.Context, children []*devProcess) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), toolcall.LongestClaim+2*time.Minute)
	defer stop()
	for _, c := range children {
		if c.role != devConsole {
			_ = c.cmd.Process.Signal(syscall.SIGTERM)
		}
	}
	// Signals count only after the notice: a wrapper such as `uv run` can pass one Ctrl-C on a second time.
	brief, endBrief := context.WithTimeout(ctx, 3*time.Second)
	defer endBrief()
	if slices.ContainsFunc(children, func(c *devProcess) bool { return c.role != devConsole && !c.wait(brief) }) {
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt)
		defer stop()
		e.say("waiting for running steps and calls. Ctrl-C again stops now, and leaves the outcome of those calls unknown")
	}
	var errs []error
	for _, c := range slices.Backward(children) {
		if c.role == devConsole {
			_ = c.cmd.Process.Signal(syscall.SIGTERM)
		}
		if !c.wait(ctx) {
			_ = c.cmd.Process.Kill()
			errs = append(errs, fmt.Errorf("%s was killed before it had drained", c.role))
		}
	}
	return errors.Join(errs...)
}

// wait reports whether the process ended before ctx did.
func (c *devProcess) wait(ctx context.Context) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		// Another goroutine may have received from done. Signal 0 fails once the process has
		// exited.
		if c.cmd.Process.Signal(syscall.Signal(0)) != nil {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}

// writeDevConfig writes the user's configuration with this cluster's connection strings.
func writeDevConfig(file, userFile string, cluster *devdb.DB) error {
	doc := map[string]any{}
	if userFile != "" {
		root, err := document.Load(userFile)
		if err != nil {
			return fmt.Errorf("read --config: %w", err)
		}
		// Sections stay nodes: decoding would round long numbers and rewrite dates.
		for i := 0; i+1 < len(root.Content); i += 2 {
			doc[root.Content[i].Value] = root.Content[i+1]
		}
	}
	roles := map[string]any{"migrator": map[string]string{"dsn": cluster.DSN("migrator")}}
	for _, role := range []string{"worker", "dispatcher", "reconciler", "callback", "operator"} {
		roles[role] = map[string]string{"dsn": cluster.DSN(role)}
	}
	doc["database"] = map[string]any{"roles": roles}
	raw, err := yaml.Marshal(doc)
	if err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	if err := os.WriteFile(file, raw, 0o600); err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	return nil
}

// orExit returns err, or an error for exit status 0 if it is nil.
func orExit(err error) error {
	if err == nil {
		return errors.New("exit status 0")
	}
	return err
}
