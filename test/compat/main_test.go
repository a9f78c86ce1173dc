//go:build compat

package compat_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// shopFolder has a user's workflows and tools, in Go and Python.
const shopFolder = "test/compat/testdata/shop"

// current builds the programs of the working tree.
var current = &lab.Programs{Extra: []string{shopFolder + "/shop", fleetFolder, "examples/payments"}}

func TestMain(m *testing.M) {
	// Much of each test is waiting, so run more of them than there are cores. -parallel overrides this.
	if err := flag.Set("test.parallel", "6"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(labtest.Run(m, current))
}

// output runs a command that must succeed and returns its standard output.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = withoutSettings(cmd.Environ())
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", filepath.Base(name), args, err, out, &stderr)
	}
	return string(out)
}

// withoutSettings removes the developer's settings of Leasehold from an environment.
func withoutSettings(environ []string) []string {
	return slices.DeleteFunc(environ, func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}

// writeFile writes a file, and creates its folder.
func writeFile(t *testing.T, path, content string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(content), 0o600))
}

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// stop drains processes one by one.
func stop(t *testing.T, processes ...*lab.Process) {
	t.Helper()
	for _, p := range processes {
		p.Terminate()
		awaitExit(t, p)
	}
}

// awaitExit waits until processes have drained.
func awaitExit(t *testing.T, processes ...*lab.Process) {
	t.Helper()
	for _, p := range processes {
		if code := p.Wait(); code != 0 {
			t.Errorf("%s exited with %d", p.Name, code)
		}
	}
}
