package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
)

// The names of the app's processes.
const (
	appWorkflows = "app workflows"
	appTools     = "app tools"
)

// appPart returns the command of `python -m leasehold` for one of those names.
func appPart(name string) string { return strings.TrimPrefix(name, "app ") }

// childApp describes the Python app of `leasehold dev` or `serve`. The pytest fixture runs the app's servers itself,
// and passes a childApp to dev as JSON.
type childApp struct {
	appconfig.Description

	WorkflowServer appconfig.Server `json:"workflow_server"`
	ToolServer     appconfig.Server `json:"tool_server"`
}

func listenAddress(server appconfig.Server) string {
	return strings.TrimPrefix(server.Address, "http://")
}

// prepareServers writes a random token for each server into dir, and chooses the tools' address.
func (a *childApp) prepareServers(ctx context.Context, dir string, ports *childPorts, preferred string) error {
	for name, server := range map[string]*appconfig.Server{"workflows": &a.WorkflowServer, "tools": &a.ToolServer} {
		server.TokenFile = filepath.Join(dir, name+".token")
		if err := os.WriteFile(server.TokenFile, []byte(rand.Text()), 0o600); err != nil {
			return err
		}
	}
	address, err := ports.reserveNear(ctx, preferred)
	a.ToolServer.Address = "http://" + address
	return err
}

// children returns the workflow server and tool server of the Python app that reference names, as MODULE:app. It
// returns nil if reference is empty. setUp gives each command its environment and streams.
func (a *childApp) children(reference string, setUp func(name string, cmd *exec.Cmd)) []supervisor.Child {
	if reference == "" {
		return nil
	}
	child := func(name string, server appconfig.Server, callers ...string) supervisor.Child {
		return supervisor.Child{
			Name: name, Callers: callers, Ready: supervisor.Listens(listenAddress(server)),
			Command: func(ctx context.Context) *exec.Cmd {
				cmd := pythonCommand(ctx, appPart(name), reference, "--listen", listenAddress(server), "--token-file", server.TokenFile)
				setUp(name, cmd)
				return cmd
			},
		}
	}
	return []supervisor.Child{
		child(appWorkflows, a.WorkflowServer, string(config.RoleWorker)),
		child(appTools, a.ToolServer, string(config.RoleDispatcher), string(config.RoleReconciler)),
	}
}

// stopGroups drains one group after the other. If that takes a while it calls notice, and then a Ctrl-C kills them.
func stopGroups(ctx context.Context, notice func(), groups ...*supervisor.Group) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), toolcall.LongestClaim+2*time.Minute)
	defer stop()
	// Signals count only after the notice: a wrapper such as `uv run` can pass one Ctrl-C on a second time.
	slow := time.AfterFunc(3*time.Second, func() {
		interrupted, release := signal.NotifyContext(ctx, os.Interrupt)
		defer release()
		notice()
		<-interrupted.Done()
		stop()
	})
	defer slow.Stop()
	var errs []error
	for _, group := range groups {
		group.Drain()
		group.Wait(ctx)
		errs = append(errs, group.Kill())
	}
	return errors.Join(errs...)
}
