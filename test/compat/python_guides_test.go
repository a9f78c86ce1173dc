//go:build compat

package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// Each page installs the working tree's package, and runs the working tree's program. The two guides
// have all the code of examples/python and examples/frameworks.
func TestReleasedPythonGuidesRun(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, func(t *testing.T, release *tree) {
		for name, page := range map[string]func(*testing.T, *tree) string{
			"quick start": pythonQuickStart, "workflows": pythonGuide, "frameworks": frameworksGuide,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				markdown, environ := page(t, release), readerEnviron(t, release)
				devPorts.Lock()
				defer devPorts.Unlock()
				doctest.Run(t, markdown, environ)
			})
		}
	})
}

// readerEnviron is the environment of a reader who has upgraded Leasehold, and kept the release's examples.
func readerEnviron(t *testing.T, release *tree) []string {
	t.Helper()
	checkout := t.TempDir()
	check(t, os.Symlink(filepath.Join(current.Root, "clients"), filepath.Join(checkout, "clients")))
	check(t, os.Symlink(filepath.Join(release.Root, "examples"), filepath.Join(checkout, "examples")))
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
	return append(environ, "LEASEHOLD="+checkout, "PATH="+current.Folder(t, "leasehold")+":"+os.Getenv("PATH"),
		"PIP_COMPILE=false", "PYTHONDONTWRITEBYTECODE=")
}

// installedEnviron is readerEnviron with the Python package of the folder source, which saves an installation.
func installedEnviron(t *testing.T, release *tree, source string) []string {
	t.Helper()
	// The shared folder of test programs can have one named node, so it must not be on PATH.
	bin := t.TempDir()
	check(t, os.Symlink(filepath.Join(current.Folder(t, "leasehold"), "leasehold"), filepath.Join(bin, "leasehold")))
	venv := pythontest.Venv(t, current.Root, pythontest.ClientRequirements)
	return slices.Concat(readerEnviron(t, release), pythontest.Environ(venv, source, "."),
		[]string{"PATH=" + bin + ":" + venv + "/bin:" + os.Getenv("PATH")})
}

// installBlock installs the Python package from a path, unless the release's pages do that themselves.
func installBlock(release *tree, path string) string {
	if !release.guidesExample {
		return ""
	}
	return shellBlock(`python3 -m venv venv; . venv/bin/activate; pip install "` + path + `[app]" pytest`)
}

func shellBlock(commands string) string { return "```sh\n" + commands + "\n```\n" }

func pythonQuickStart(t *testing.T, release *tree) string {
	build := fmt.Sprintf(`VERSION=compat %q "$(command -v leasehold)" %s_%s dist; WHEEL=$(echo dist/*.whl)`,
		filepath.Join(current.Root, ".ci/wheel.sh"), runtime.GOOS, runtime.GOARCH)
	install := shellBlock(build) + installBlock(release, "${WHEEL}")
	if release.goFirst {
		return install + readFile(t, release.Root, "docs/quickstart-python.md")
	}
	return install + doctest.Section(t, filepath.Join(release.Root, "README.md"), "Quick start")
}

func pythonGuide(t *testing.T, release *tree) string {
	page := installBlock(release, "$LEASEHOLD/clients/python") + readFile(t, release.Root, "docs/guides/python.md")
	if release.guidesExample { // the Python code of the other guides
		page += shellBlock(`mkdir "$VIRTUAL_ENV/guides"; (cd "$VIRTUAL_ENV/guides"; cp "$LEASEHOLD"/examples/guides/*.{py,yaml} .; pytest -q)`)
	}
	return page
}

// frameworksGuide returns the guide's commands, which copy its code from the example. They install the
// versions that the release has pinned, and free ports replace those of the model and the console.
func frameworksGuide(t *testing.T, release *tree) string {
	page := "docs/guides/frameworks-python.md"
	if _, err := os.Stat(filepath.Join(release.Root, page)); err != nil {
		page = "docs/guides/frameworks.md" // up to 0.7, this page was for Python
	}
	guide := readFile(t, release.Root, page)
	blocks := doctest.Blocks(strings.ReplaceAll(guide, "127.0.0.1:8088", wiretest.ReserveAddress(t)), "sh")
	fixtures := filepath.Join(release.Root, "test/python/testdata")
	port := wiretest.ReservePort(t)
	return installBlock(release, "$LEASEHOLD/clients/python") + shellBlock(strings.Join([]string{
		fmt.Sprintf("export PIP_CONSTRAINT=%q", filepath.Join(fixtures, "frameworks/requirements/all.txt")),
		blocks[0],
		"echo 'from frameworks import offline; offline.enforce()' >sitecustomize.py",
		fmt.Sprintf("export PYTHONPATH=$PWD:%q", fixtures),
		strings.Replace(strings.Join(blocks[1:], "\n"), "python3 model.py 8099",
			fmt.Sprintf("sed -i s/8099/%[1]s/ leasehold.yaml; python3 model.py %[1]s", port), 1),
		fmt.Sprintf(`test "$(cat refunds.log)" = %q`, strings.TrimSpace(doctest.Blocks(guide, "text")[0])),
	}, "\n"))
}
