// Package apphost runs the workflows of a Python app on a worker.
//
// Each execution has one connection to the app, on which the Python code requests its steps. Package requests serves them.
//
// The app is trusted like linked workflow code. The protocol is private to the package in clients/python.
package apphost

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/hosted/requests"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// App is a process that serves workflows.
type App struct {
	Address string
	// Token is called for each connection.
	Token func() (string, error)
}

// Workflow returns the app's workflow of that name. Only a worker can execute it.
func (a App) Workflow(name string) workflow.Workflow {
	unhosted := func(context.Context, *workflow.Run, json.RawMessage) (json.RawMessage, error) {
		return nil, fmt.Errorf("workflow %s belongs to an app, and cannot be wrapped: %w", name, errors.ErrUnsupported)
	}
	return appWorkflow{workflow.Define(name, unhosted), a}
}

type appWorkflow struct {
	workflow.Workflow

	app App
}

var _ hosting.Workflow[*workflow.Run] = appWorkflow{}

// RunHosted is what the engine calls instead of Run.
func (w appWorkflow) RunHosted(ctx context.Context, run *workflow.Run, engine hosting.Engine, worker hosting.Worker) (json.RawMessage, error) {
	for {
		conn, welcome, err := w.connect(ctx)
		if err == nil {
			worker.SetAppRoom(welcome.Room)
			return requests.ServeApp(ctx, run, engine, worker, conn, welcome)
		}
		if !worker.AwaitApp(ctx) {
			worker.Interrupt(hosting.UnavailableError(fmt.Sprintf("the app at %s %s", w.app.Address, err)))
			return nil, err
		}
	}
}

const handshakeTimeout = 10 * time.Second

// connect opens a connection to the app for one execution. No workflow code has run if it fails. Its errors leave out the local
// port, which differs each time: the worker's backoff grows only while the error text stays the same.
func (w appWorkflow) connect(ctx context.Context) (*connection, requests.Welcome, error) {
	token, err := w.app.Token()
	if err != nil {
		return nil, requests.Welcome{}, fmt.Errorf("cannot be called: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", w.app.Address)
	if err != nil {
		return nil, requests.Welcome{}, errors.New("is not running")
	}
	conn := newConnection(socket)
	keep := context.AfterFunc(ctx, conn.Close)
	response, err := conn.greet(requests.Hello{Protocol: protocolVersion, Token: token, Workflow: w.Name()})
	switch {
	case !keep() || err != nil:
		err = errors.New("does not respond as a server of workflows")
	case response.Refused != "":
		err = errors.New("refuses the worker: " + response.Refused)
	default:
		return conn, response, nil
	}
	conn.Close()
	return nil, requests.Welcome{}, err
}
