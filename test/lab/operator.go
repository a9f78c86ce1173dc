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

// Answer is what a command of the operator's tool came to.
type Answer struct {
	Code        int
	Out, Errors string
}

// Leasehold runs a command of the operator's tool as a process of its own.
// environ comes on top of an environment that has nothing of Leasehold.
func (w *World) Leasehold(environ []string, args ...string) Answer {
	w.T.Helper()
	return w.programs.Run(w.T, w.dir, environ, "leasehold", args...) // no configuration of a developer's is found there
}

// Must returns the standard output, or fails the test if the command failed.
func (a Answer) Must(t T) string {
	t.Helper()
	if a.Code != 0 {
		t.Fatalf("exit code %d\n%s%s", a.Code, a.Out, a.Errors)
	}
	return a.Out
}

// Run runs a program in dir to its end, for at most [Limit].
func (p *Programs) Run(t T, dir string, environ []string, name string, args ...string) Answer {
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
	cmd.Env = append(outsideEnvironment(), environ...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Errorf("run %s %s: %v", name, strings.Join(args, " "), err)
	}
	return Answer{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// AsOperator is the environment of a command that reaches the database.
func (w *World) AsOperator() []string {
	return []string{"LEASEHOLD_DATABASE_DSN=" + w.DB.DSN("operator")}
}

// Cancel is `leasehold run cancel`.
func (w *World) Cancel(run protocol.RunID) Answer {
	w.T.Helper()
	return w.Leasehold(w.AsOperator(), "run", "cancel", run.String(), "--actor", "test", "--reason", "a field case")
}

// outsideEnvironment is this process's without what a developer has set for a
// Leasehold of their own.
func outsideEnvironment() []string {
	// The race detector's own pause at the end would count as the program's.
	out := []string{"GORACE=atexit_sleep_ms=0"}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "LEASEHOLD_") {
			out = append(out, v)
		}
	}
	return out
}
