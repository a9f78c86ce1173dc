package cli

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/store"
)

// consoleRole identifies the console, which is a child process but not a role.
const consoleRole config.Role = "console"

// roleReadyTimeout limits the wait for the roles to become ready. They may never be, for example if an operator has closed the gate.
const roleReadyTimeout = 20 * time.Second

func childRoles() []config.Role {
	return []config.Role{config.RoleReconciler, config.RoleDispatcher, config.RoleWorker}
}

func (d *devSession) logFile(role config.Role) string {
	return filepath.Join(d.dir, string(role)+".log")
}

// child describes this program as a role or as the console.
func (d *devSession) child(role config.Role) supervisor.Child {
	flags := []string{"--config", filepath.Join(d.dir, childrenConfig)}
	for _, pair := range d.set {
		if !strings.HasPrefix(pair, "database.") && !strings.HasPrefix(pair, "contract.witness_") { // dev uses only its own database and witness
			flags = append(flags, "--set", pair)
		}
	}
	address := d.addresses[role]
	child := supervisor.Child{Name: string(role), Log: d.logFile(role), Ready: supervisor.Readyz(address)}
	// Notifications link to console.listen.
	args := slices.Concat([]string{"process", string(role)}, flags, []string{"--set", "http.listen=" + address, "--set", "console.listen=" + d.addresses[consoleRole]})
	if role == consoleRole {
		args = slices.Concat([]string{"console", "--alone"}, flags, []string{"--listen", address})
		child.Ready = supervisor.Listens(address)
	}
	if role == config.RoleWorker {
		child.Ready = d.workerReady
	}
	child.Command = func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, d.executable, args...) }
	return child
}

// workerReady checks that the worker is ready, and that it has reported its workflows to the database.
// Until that report exists, `task create` would advise the user to start a worker.
func (d *devSession) workerReady(ctx context.Context) error {
	if err := supervisor.Readyz(d.addresses[config.RoleWorker])(ctx); err != nil {
		return err
	}
	workers, err := d.control.LiveWorkers(ctx)
	pid := "/" + strconv.Itoa(d.current.PID(string(config.RoleWorker)))
	if err == nil && !slices.ContainsFunc(workers.Reports, func(w store.WorkerReport) bool { return strings.HasSuffix(w.Name, pid) }) {
		return errors.New("it has not reported its workflows")
	}
	return err
}

// startRoles starts the roles once the app is ready, and then the console. Last, it writes the configuration
// that commands look for. So a script that waits for the console or for a command finds everything ready.
func (d *devSession) startRoles(ctx context.Context) error {
	text, err := d.writeChildrenConfig()
	if err != nil {
		return err
	}
	if err := d.current.AwaitReady(ctx); err != nil {
		return err
	}
	for _, role := range childRoles() {
		if err := d.current.Start(d.child(role)); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, roleReadyTimeout)
	defer cancel()
	if err := d.current.AwaitReady(limited); errors.Is(err, supervisor.ErrNotReady) && ctx.Err() == nil {
		d.say("warning: %v", err)
	} else if err != nil {
		return err
	}
	if err := d.startConsole(ctx, text); err != nil {
		return err
	}
	return replaceFile(filepath.Join(d.dir, commandsConfig), text)
}

// startConsole keeps a console that already has this configuration, so that most reloads disturb no client.
func (d *devSession) startConsole(ctx context.Context, text []byte) error {
	if slices.Equal(text, d.consoleConfig) && !d.consoleGroup.Exited() {
		return nil
	}
	d.consoleGroup.Drain()
	if !d.consoleGroup.Wait(ctx) {
		return context.Cause(ctx)
	}
	d.consoleGroup = supervisor.NewGroup()
	d.consoleConfig = text
	if err := d.consoleGroup.Start(d.child(consoleRole)); err != nil {
		return err
	}
	return d.consoleGroup.AwaitReady(ctx)
}

// stopChildren drains all children. A second Ctrl-C kills them.
func (d *devSession) stopChildren(ctx context.Context) error {
	d.retire()
	// The console is stopped last, so that it can show the others draining.
	return stopGroups(ctx, func() {
		d.say("waiting for running steps and calls. Ctrl-C again stops now, and leaves the outcome of those calls unknown")
	}, append(d.retired, d.consoleGroup)...)
}

// retire starts to stop the current roles and app, and returns their process group. They finish their work in the background.
func (d *devSession) retire() *supervisor.Group {
	d.stopCheck()
	old := d.current
	old.Drain()
	d.retired = append(d.retired, old)
	d.current = supervisor.NewGroup()
	return old
}
