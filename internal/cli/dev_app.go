package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
)

// The names of the app's processes.
const (
	appWorkflows = "app workflows"
	appTools     = "app tools"
)

// appCannotStart is the exit code of `python -m leasehold` for an import error or a bad flag.
const appCannotStart = 2

// devApp is the Python app of `leasehold dev`. The pytest fixture, which serves its app itself, passes one as JSON.
type devApp struct {
	appconfig.Description

	WorkflowServer appconfig.Server `json:"workflow_server"`
	ToolServer     appconfig.Server `json:"tool_server"`
}

func listenAddress(server appconfig.Server) string {
	return strings.TrimPrefix(server.Address, "http://")
}

// prepareApp describes the app, and chooses the tokens and the tools' address. Those outlast reloads:
// a reconciler neither resends an unknown call to another address, nor takes its absence there as proof.
func (d *devSession) prepareApp(ctx context.Context) error {
	if d.options.stubbedApp != "" {
		text, err := os.ReadFile(d.options.stubbedApp)
		return cmp.Or(err, json.Unmarshal(text, &d.app))
	}
	if d.options.app == "" {
		return nil
	}
	for name, server := range map[string]*appconfig.Server{"workflows": &d.app.WorkflowServer, "tools": &d.app.ToolServer} {
		server.TokenFile = filepath.Join(d.dir, name+".token")
		if err := os.WriteFile(server.TokenFile, []byte(rand.Text()), 0o600); err != nil {
			return err
		}
	}
	address, err := d.fixedPorts.reserveNear(ctx, "127.0.0.1:9122")
	if err != nil {
		return err
	}
	d.app.ToolServer.Address = "http://" + address
	d.app.Description, err = describeApp(ctx, d.options.app, d.sources.environ()...)
	return err
}

// completeAppFile returns the user's configuration with the app's workflows and tools.
func (d *devSession) completeAppFile(ctx context.Context) (*yaml.Node, error) {
	file, err := d.loadAppFile()
	if err != nil {
		return nil, err
	}
	if d.options.stubbedApp != "" {
		d.app.Stub(file)
	} else if d.app.WorkflowServer.Address, err = d.shiftingPorts.reserveNear(ctx, config.Default().Worker.App.Address); err != nil {
		return nil, err
	}
	d.app.AddWorkflows(file, d.app.WorkflowServer)
	_, err = d.addAppTools(d.app.Description, file, d.app.ToolServer)
	return file, err
}

func (d *devSession) startApp() error {
	if d.options.app == "" {
		return nil
	}
	return d.current.Start(
		d.appChild(appWorkflows, "workflows", d.app.WorkflowServer, string(config.RoleWorker)),
		d.appChild(appTools, "tools", d.app.ToolServer, string(config.RoleDispatcher), string(config.RoleReconciler)))
}

// appChild describes a server that starts again whenever it exits, as under Kubernetes.
func (d *devSession) appChild(name, part string, server appconfig.Server, callers ...string) supervisor.Child {
	return supervisor.Child{
		Name: name, Callers: callers, Ready: supervisor.Listens(listenAddress(server)),
		Command: func(ctx context.Context) *exec.Cmd {
			cmd := pythonCommand(ctx, part, d.options.app, "--listen", listenAddress(server), "--token-file", server.TokenFile)
			cmd.Env = append(os.Environ(), d.sources.environ()...)
			cmd.Stdout = d.Out
			cmd.Stderr = d.Err
			d.terminal.share(cmd)
			return cmd
		},
		Restart: func(err error) bool {
			if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == appCannotStart {
				return false
			}
			d.say("the app's %s have exited (%v), and start again", part, err)
			return true
		},
	}
}
