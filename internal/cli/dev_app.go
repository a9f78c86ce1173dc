package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/python/appconfig"
)

// devApp is the Python app of `leasehold dev`. The pytest fixture, which serves its app itself, passes one as JSON.
type devApp struct {
	appconfig.Description

	WorkflowServer appconfig.Server `json:"workflow_server"`
	ToolServer     appconfig.Server `json:"tool_server"`
}

// prepareApp replaces e.configFile with a copy that has the app's workflows and tools.
func (e *env) prepareApp(ctx context.Context, o devOptions, dir string, ports *devPorts) (app devApp, err error) {
	completed := filepath.Join(dir, "with-app.yaml")
	if sameFile(completed, e.appFile()) {
		return app, usageError{fmt.Errorf("--config: dev overwrites %s; use another file or another --dir", completed)}
	}
	file, err := e.loadAppFile()
	if err != nil {
		return app, err
	}
	if o.stubbedApp != "" {
		text, readErr := os.ReadFile(o.stubbedApp)
		err = cmp.Or(readErr, json.Unmarshal(text, &app))
		app.Stub(file)
	} else {
		app, err = newDevApp(ctx, o.app, dir, ports)
	}
	if err != nil {
		return app, err
	}
	app.AddWorkflows(file, app.WorkflowServer)
	if _, err := e.addAppTools(app.Description, file, app.ToolServer); err != nil {
		return app, err
	}
	text, err := yaml.Marshal(file)
	if err != nil {
		return app, fmt.Errorf("write configuration: %w", err)
	}
	e.configFile = completed
	return app, os.WriteFile(completed, text, 0o600)
}

func newDevApp(ctx context.Context, reference, dir string, ports *devPorts) (app devApp, err error) {
	if app.Description, err = describeApp(ctx, reference); err != nil {
		return app, err
	}
	server := func(name, preferred string) (appconfig.Server, error) {
		address, err := ports.reserveNear(ctx, preferred)
		file := filepath.Join(dir, name+".token")
		return appconfig.Server{Address: address, TokenFile: file}, cmp.Or(err, os.WriteFile(file, []byte(rand.Text()), 0o600))
	}
	if app.WorkflowServer, err = server("workflows", config.Default().Worker.App.Address); err != nil {
		return app, err
	}
	app.ToolServer, err = server("tools", "127.0.0.1:9122")
	app.ToolServer.Address = "http://" + app.ToolServer.Address
	return app, err
}

// startApp runs both servers until stop is called. They outlast ctx, so that the roles can drain.
// If one cannot start, it calls quit, and stop returns the error.
func (e *env) startApp(ctx context.Context, reference string, app devApp, quit func()) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var servers sync.WaitGroup
	var workflows, tools error
	servers.Go(func() {
		defer quit()
		workflows = e.serveApp(ctx, "workflows", reference, app.WorkflowServer)
	})
	servers.Go(func() {
		defer quit()
		tools = e.serveApp(ctx, "tools", reference, app.ToolServer)
	})
	return func() error {
		cancel()
		servers.Wait()
		return cmp.Or(workflows, tools)
	}
}

// appCannotStart is the exit code of `python -m leasehold` for an import error or a bad flag.
const appCannotStart = 2

// serveApp starts a server again whenever it exits, as Kubernetes would.
func (e *env) serveApp(ctx context.Context, part, reference string, server appconfig.Server) error {
	for {
		cmd := pythonCommand(ctx, part, reference, "--listen", strings.TrimPrefix(server.Address, "http://"), "--token-file", server.TokenFile)
		cmd.Stdout = e.Out
		cmd.Stderr = e.Err
		cmd.SysProcAttr = childAttributes()
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.WaitDelay = 10 * time.Second
		err := cmd.Start()
		if err == nil {
			e.say("%-12s pid %-7d %s", "app "+part, cmd.Process.Pid, server.Address)
			err = cmd.Wait()
		}
		exit, exited := errors.AsType[*exec.ExitError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case cmd.Process == nil || exited && exit.ExitCode() == appCannotStart:
			return fmt.Errorf("the app's %s cannot start: %w", part, err)
		}
		e.say("the app's %s have exited (%v), and start again", part, orExit(err))
		loops.Sleep(ctx, time.Second)
	}
}
