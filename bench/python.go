package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/python/apphost"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/worker"
)

const (
	pythonName              = "python"
	pythonDoFigure          = "python_do_vs_dbos"
	pythonCallFigure        = "python_call_vs_dbos"
	pythonDoReleaseFigure   = "python_do_vs_release"
	pythonCallReleaseFigure = "python_call_vs_release"
	pythonReplayFigure      = "python_replay_100_turns"
	// pythonToolSlots is the default of a tool's entry.
	pythonToolSlots = 20
)

func pythonExperiment() experiment {
	const dbos = "DBOS Python, fastest of eight settings"
	return experiment{
		Name: pythonName, Row: "Python workflows against DBOS Python, task creation included",
		Figures: []figure{
			{
				Name: pythonDoFigure, Unit: "steps/s", Baseline: dbos, Goal: ratioAtLeast(3),
				What: "256 clients that each create one Python run of 5 `run.do` steps and wait for it",
			},
			{
				Name: pythonCallFigure, Unit: "steps/s", Baseline: dbos, Goal: ratioAtLeast(1),
				What: "the same with 5 calls of a Python echo tool, against local steps",
			},
			{
				Name: pythonDoReleaseFigure, Unit: "steps/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "the same `run.do` steps, against the release's own benchmark and packages",
			},
			{Name: pythonCallReleaseFigure, Unit: "steps/s", Baseline: previousName, Goal: ratioAtLeast(1), What: "the same for the calls"},
			{
				Name: pythonReplayFigure, Unit: "ms", Baseline: "the run's first execution, with a model that answers at once",
				What: "time to resume an evicted Python run by replaying 100 streamed model turns to httpx",
			},
		},
		Run: runPython,
	}
}

func runPython(ctx context.Context, b *bench, r *recorder) error {
	if b.pythonErr != nil {
		return b.pythonErr
	}
	if err := runPythonSteps(ctx, b, r); err != nil {
		return err
	}
	if r.exp.has(pythonReplayFigure) {
		return runPythonReplay(ctx, b, r)
	}
	return nil
}

func runPythonSteps(ctx context.Context, b *bench, r *recorder) error {
	var do, call, dbos, releasedDo, releasedCall side
	if r.exp.has(pythonDoFigure) || r.exp.has(pythonDoReleaseFigure) {
		do = b.pythonSide(doSteps, "do_steps")
	}
	if r.exp.has(pythonCallFigure) || r.exp.has(pythonCallReleaseFigure) {
		call = b.pythonSide(callSteps, "call_steps")
	}
	if r.exp.has(pythonDoFigure) || r.exp.has(pythonCallFigure) {
		dbos = b.fastest(ctx, b.dbosPythonSides())
	}
	if r.exp.has(pythonDoReleaseFigure) {
		releasedDo = b.releasedPythonSide(doSteps, "do_steps")
	}
	if r.exp.has(pythonCallReleaseFigure) {
		releasedCall = b.releasedPythonSide(callSteps, "call_steps")
	}
	got, err := b.compare(ctx, releasedDo, do, dbos, call, releasedCall)
	if err != nil {
		return err
	}
	r.ratioWithSetting(pythonDoFigure, got[1].rates(), got[2].rates(), dbos.name)
	r.ratioWithSetting(pythonCallFigure, got[3].rates(), got[2].rates(), dbos.name)
	r.ratio(pythonDoReleaseFigure, got[1].rates(), got[0].rates())
	r.ratio(pythonCallReleaseFigure, got[3].rates(), got[4].rates())
	return nil
}

func (b *bench) releasedPythonSide(kind stepKind, flow string) side {
	return side{"Python " + string(kind) + " steps, " + previousRelease, func(ctx context.Context) (sample, error) {
		released, err := installPython(ctx, previousRelease, benchRequirements)
		if err := firstOf(b.releaseStepsErr, err); err != nil {
			return sample{}, err
		}
		return b.releaseSide(kind, flow, released.root, released.venv).run(ctx)
	}}
}

// python is a release's source and an environment for it.
type python struct{ root, venv string }

const benchRequirements = "bench/python/requirements.txt"

// installPython installs a requirements file of the working tree, or of the previous release once that is extracted.
func installPython(ctx context.Context, release, requirements string) (python, error) {
	root, err := repositoryRoot(ctx)
	if err != nil {
		return python{}, err
	}
	source := sourceOf(root, release)
	ctx, cancel := context.WithTimeout(ctx, experimentLimit)
	defer cancel()
	var stderr bytes.Buffer
	install := exec.CommandContext(ctx, filepath.Join(root, ".ci/venv.sh"), filepath.Join(source, requirements), "--no-deps")
	install.Stderr = &stderr
	install.WaitDelay = time.Second
	venv, err := install.Output()
	if err != nil {
		return python{}, fmt.Errorf("install the Python packages: %w: %s", err, tail(stderr.Bytes()))
	}
	return python{source, string(bytes.TrimSpace(venv))}, nil
}

// pythonCommand inherits no variables, because some would connect DBOS to its hosted service.
func (b *bench) pythonCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(b.python.venv, "bin/python"), args...)
	cmd.Dir = filepath.Join(b.python.root, "bench/python")
	cmd.Env = []string{"PYTHONPATH=" + filepath.Join(b.python.root, "clients/python/src")}
	cmd.Stderr = b.stderr
	cmd.SysProcAttr = exitWithParent()
	return cmd
}

// pythonSide is clientSide for a workflow of python/leasehold_steps.py, with the default slots.
func (b *bench) pythonSide(kind stepKind, flow string) side {
	name := "Python " + string(kind) + " steps, with creation"
	return b.withPythonApp(name, func(ctx context.Context, loops *roles, d *database, app pythonApp) (_ sample, err error) {
		caps := echoPromises
		if kind == callSteps {
			if caps, err = b.startPythonTool(ctx, loops, d, app.tokenFile); err != nil {
				return sample{}, err
			}
		}
		return b.runClients(ctx, loops, d, worker.DefaultConfig().Slots, caps, app.Workflow(flow))
	})
}

// pythonApp is a running server of the workflows in python/leasehold_steps.py.
type pythonApp struct {
	apphost.App

	tokenFile string
}

// withPythonApp gives each measurement a new database and app.
func (b *bench) withPythonApp(name string, measure func(context.Context, *roles, *database, pythonApp) (sample, error)) side {
	return b.inNewDatabase(name, func(ctx context.Context, d *database) (_ sample, err error) {
		dir, err := os.MkdirTemp("", "leasehold-bench-")
		if err != nil {
			return sample{}, err
		}
		defer os.RemoveAll(dir)
		token := rand.Text()
		tokenFile := filepath.Join(dir, "token")
		if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
			return sample{}, err
		}
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(loops.stop(), err) }()
		app := apphost.App{Token: func() (string, error) {
			text, err := os.ReadFile(tokenFile) // for each execution, as the built worker does
			return string(text), err
		}}
		if app.Address, err = b.serveApp(life, loops, "workflows", tokenFile); err != nil {
			return sample{}, err
		}
		return measure(life, loops, d, pythonApp{app, tokenFile})
	})
}

// serveApp starts the server of the app's workflows or tools, and returns its address once it listens.
func (b *bench) serveApp(ctx context.Context, loops *roles, server, tokenFile string) (string, error) {
	address, err := wiretest.Reserve(ctx)
	if err != nil {
		return "", err
	}
	loops.start(ctx, func(ctx context.Context) error {
		return b.pythonCommand(ctx, "-m", "leasehold", server, "leasehold_steps:app", "--listen", address, "--token-file", tokenFile).Run()
	})
	return address, awaitListener(ctx, address)
}

func awaitListener(ctx context.Context, address string) error {
	return until(ctx, 3*time.Minute, "the app", func() (bool, error) {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			return true, conn.Close()
		}
		return false, nil
	})
}

// startPythonTool starts the server of the tools and a dispatcher.
func (b *bench) startPythonTool(ctx context.Context, loops *roles, d *database, tokenFile string) (tools.Capabilities, error) {
	address, err := b.serveApp(ctx, loops, "tools", tokenFile)
	if err != nil {
		return tools.Capabilities{}, err
	}
	factory := httptool.Factory()
	cfg := factory.Config().(*httptool.Config)
	cfg.Preset = "python"
	cfg.URL = "http://" + address + "/tools/" + echoTool
	cfg.Auth.Bearer = &httptool.Bearer{TokenFile: tokenFile}
	adapter, caps, err := factory.New(echoTool, cfg, tools.Deps{Logger: quiet()})
	if err != nil {
		return caps, err
	}
	tool := tools.Tool{Name: echoTool, Kind: httptool.Kind, Adapter: adapter, Capabilities: caps, Slots: pythonToolSlots}
	return caps, startToolDispatcher(ctx, loops, d, tool)
}
