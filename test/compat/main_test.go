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

	"github.com/leasehold/leasehold/test/clients"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	// Much of each test is waiting, so run more of them than there are cores. -parallel overrides this.
	if err := flag.Set("test.parallel", "6"); err != nil {
		return 1, err
	}
	var err error
	selected, err = selectReleases(os.Getenv(releasesVariable))
	if err != nil {
		return 1, err
	}
	dir, err := os.MkdirTemp("", "leasehold-compat-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	for _, release := range selected {
		release.Extra = []string{release.workerFolder(), shop7Folder, shop8Folder, family8Folder}
		if err := release.export(dir); err != nil {
			return 1, err
		}
	}
	current.Extra = []string{current.workerFolder(), shop7Folder, shop8Folder, family8Folder, clients.Program}
	return labtest.Run(m, &current.Programs), nil
}

// output runs a command that must succeed and returns its standard output.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", filepath.Base(name), args, err, out, &stderr)
	}
	return string(bytes.TrimSpace(out))
}

// goTool returns the path of a tool from tools/go.mod.
func goTool(t *testing.T, name string) string {
	t.Helper()
	return output(t, current.Root, "go", "tool", "-n", "-modfile=tools/go.mod", name)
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
