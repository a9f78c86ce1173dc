package lab

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// CommandResult is the exit code and output of a command.
type CommandResult struct {
	Code        int
	Out, Errors string
}

// Leasehold runs a CLI command in its own process. The environment is environ, plus the caller's
// variables other than LEASEHOLD_*.
func (w *World) Leasehold(environ []string, args ...string) CommandResult {
	w.T.Helper()
	return w.programs.Run(w.T, w.dir, environ, "leasehold", args...) // w.dir has no leasehold.yaml of a developer
}

// Must returns the standard output, or fails the test if the command failed.
func (a CommandResult) Must(t T) string {
	t.Helper()
	if a.Code != 0 {
		t.Fatalf("exit code %d\n%s%s", a.Code, a.Out, a.Errors)
	}
	return a.Out
}

// Run runs a program in dir and waits at most [Limit] for it to exit.
func (p *Programs) Run(t T, dir string, environ []string, name string, args ...string) CommandResult {
	t.Helper()
	path, err := p.Path(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.SysProcAttr = childAttributes()
	cmd.Dir = dir
	cmd.Env = append(cleanEnvironment(), environ...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Errorf("run %s %s: %v", name, strings.Join(args, " "), err)
	}
	return CommandResult{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// AsOperator returns the environment that connects a command as the operator.
func (w *World) AsOperator() []string {
	return []string{"LEASEHOLD_DATABASE_DSN=" + w.DB.DSN("operator")}
}

// Cancel runs `leasehold run cancel`.
func (w *World) Cancel(run protocol.RunID) CommandResult {
	w.T.Helper()
	return w.Leasehold(w.AsOperator(), "run", "cancel", run.String(), "--actor", "test", "--reason", "a field case")
}

// cleanEnvironment returns this process's environment without the developer's LEASEHOLD_* settings.
func cleanEnvironment() []string {
	// The race detector's pause at exit would count as the program's shutdown time.
	out := []string{"GORACE=atexit_sleep_ms=0"}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "LEASEHOLD_") {
			out = append(out, v)
		}
	}
	return out
}
