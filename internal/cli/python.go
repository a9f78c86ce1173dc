package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/python/appconfig"
)

// noBreakpoints is for a Python process whose prompt the user would not see.
const noBreakpoints = "PYTHONBREAKPOINT=0"

func pythonCommand(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, findPython(), append([]string{"-u", "-m", "leasehold"}, args...)...)
}

// findPython returns the Python to run, normally the python3 on PATH. It returns the python3 beside this program
// instead if this program is in a virtual environment, VIRTUAL_ENV is unset, and the python3 on PATH is not in a
// virtual environment.
func findPython() string {
	const python = "python3"
	if own := venvFolder(os.Args[0]); own != "" && os.Getenv("VIRTUAL_ENV") == "" && venvFolder(python) == "" {
		return filepath.Join(own, python)
	}
	return python
}

// venvFolder returns the folder of a program if that folder is in a virtual environment, or else "". It does not follow
// a symbolic link to the program. A link made by pipx leads to an environment that lacks the app's dependencies.
func venvFolder(program string) string {
	path, lookErr := exec.LookPath(program)
	folder, absErr := filepath.Abs(filepath.Dir(path))
	if _, err := os.Stat(filepath.Join(folder, "..", "pyvenv.cfg")); cmp.Or(lookErr, absErr, err) != nil {
		return ""
	}
	return folder
}

// describeApp imports an app, with more environment variables.
func describeApp(ctx context.Context, app string, environ ...string) (appconfig.Description, error) {
	return describeAppIn(ctx, app, append(os.Environ(), environ...))
}

// describeAppIn imports an app with only these environment variables.
func describeAppIn(ctx context.Context, app string, environ []string) (appconfig.Description, error) {
	var description appconfig.Description
	var said strings.Builder
	cmd := pythonCommand(ctx, "describe", "--", app)
	cmd.Env = slices.Concat(environ, []string{noBreakpoints})
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the import did not finish: %w", context.Cause(ctx))
	}
	if err := cmp.Or(err, json.Unmarshal(out, &description)); err != nil {
		return description, usageError{fmt.Errorf("--app: %s", cmp.Or(strings.TrimSpace(said.String()), err.Error()))}
	}
	return description, nil
}
