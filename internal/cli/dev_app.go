package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// appCannotStart is the exit code of `python -m leasehold` for an import error or a bad flag.
const appCannotStart = 2

// prepareApp loads the Python app's description, and chooses its servers' tokens and its tool server's address. The
// tokens and the address stay the same across reloads. If the address changed, a reconciler would not resend an earlier
// unknown call, nor trust a query that finds no effect.
func (d *devSession) prepareApp(ctx context.Context) (err error) {
	if d.options.stubbedApp != "" {
		text, err := os.ReadFile(d.options.stubbedApp)
		return cmp.Or(err, json.Unmarshal(text, &d.app))
	}
	if d.options.app == "" {
		return nil
	}
	if err := d.app.prepareServers(ctx, d.dir, &d.fixedPorts, "127.0.0.1:9122"); err != nil {
		return err
	}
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
		d.app.Stub(file, hasKeyedPreset)
	} else if d.app.WorkflowServer.Address, err = d.shiftingPorts.reserveNear(ctx, config.Default().Worker.App.Address); err != nil {
		return nil, err
	}
	d.app.AddWorkflows(file, d.app.WorkflowServer)
	_, err = d.addAppTools(d.app.Description, file, d.app.ToolServer)
	return file, err
}

// startApp starts servers that start again whenever they exit, as in production.
func (d *devSession) startApp() error {
	children := d.app.children(d.options.app, func(_ string, cmd *exec.Cmd) {
		cmd.Env = append(os.Environ(), d.sources.environ()...)
		cmd.Stdout = d.Out
		cmd.Stderr = d.Err
		d.terminal.share(cmd)
	})
	for i, child := range children {
		children[i].Restart = func(err error) bool {
			if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == appCannotStart {
				return false
			}
			d.say("the app's %s have exited (%v), and start again", appPart(child.Name), err)
			return true
		}
	}
	return d.current.Start(children...)
}

// hasKeyedPreset reports whether section configures an HTTP tool whose preset lets it be resent under an idempotency key.
func hasKeyedPreset(section *yaml.Node) bool {
	factory := httptool.Factory()
	cfg, ok := factory.Config().(*httptool.Config)
	if !ok || section.Decode(cfg) != nil || cfg.Preset == "" {
		return false
	}
	c, err := factory.Describe(cfg)
	return err == nil && c.Class == tools.ClassIdempotencyKey && c.RetentionMS > 0
}
