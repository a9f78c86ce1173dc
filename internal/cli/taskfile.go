package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// readTasks validates a whole task file and puts its tasks in the spool.
func (e *env) readTasks(ctx context.Context, name, labels string, tasks *taskspec.Spool) (err error) {
	in := e.In
	switch name {
	case "":
		return usageError{errors.New("-f FILE must be given (- for standard input)")}
	case "-":
		name = stdinName
	default:
		f, err := os.Open(name)
		if err != nil {
			return usageError{err}
		}
		defer f.Close()
		in = f
	}
	var preparer taskspec.Preparer
	if e.remote() == "" { // a server has its own tools and keys
		if preparer, err = e.preparer(ctx); err != nil {
			return usageError{err}
		}
	}
	if preparer.Labels, err = protocol.ParseLabels(labels); err != nil {
		return err
	}
	parent, status := e.traceParent(), newProgress(e.Err)
	defer status.clear()
	err = taskspec.Read(name, in, preparer, func(t store.NewTask) error {
		status.show("Checking tasks: %d", tasks.Len()+1)
		t.TraceParent = cmp.Or(t.TraceParent, parent)
		return cmp.Or(ctx.Err(), tasks.Add(t))
	})
	if _, invalid := errors.AsType[*document.Error](err); invalid {
		return usageError{err}
	}
	return err
}

const stdinName = "<stdin>"

// readFile reads a text file, or standard input for "-".
func (e *env) readFile(name string) ([]byte, error) {
	if name == "-" {
		return document.ReadAll(stdinName, e.In)
	}
	return document.ReadFile(name)
}

// jsonFlag returns the value of a flag that takes JSON or @FILE. It does not check the syntax.
func (e *env) jsonFlag(flag, text string) ([]byte, error) {
	if name, ok := strings.CutPrefix(text, "@"); ok {
		content, err := e.readFile(name)
		if err != nil {
			return nil, usageError{fmt.Errorf("--%s: %w", flag, err)}
		}
		text = strings.TrimPrefix(string(content), "\ufeff")
	}
	if text == "" {
		return nil, usageError{fmt.Errorf("--%s: must be JSON, and is empty", flag)}
	}
	return []byte(text), nil
}

// traceParent returns the environment variable TRACEPARENT. If the value is invalid, it warns and returns "" rather
// than failing, because the value may be meant for another program.
func (e *env) traceParent() string {
	parent := os.Getenv("TRACEPARENT")
	if err := protocol.ValidateTraceParent(parent); parent != "" && err != nil {
		e.say("TRACEPARENT is ignored: %v", err)
		return ""
	}
	return parent
}

func (e *env) preparer(ctx context.Context) (p taskspec.Preparer, err error) {
	cfg, err := e.policyConfig()
	if err != nil {
		return p, err
	}
	return control.Preparer(ctx, cfg)
}

// prepare checks and encrypts the tasks of an API request.
func (e *env) prepare(ctx context.Context, tasks []store.NewTask) error {
	preparer, err := e.preparer(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for i := range tasks {
		if err := preparer.Prepare(&tasks[i]); err != nil {
			errs = append(errs, fmt.Errorf("task %q: %w", tasks[i].TaskID, err))
		}
	}
	return errors.Join(errs...)
}
