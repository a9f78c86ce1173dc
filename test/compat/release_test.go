//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/test/lab"
)

// releases lists the released commits, oldest first. Add a row for each release.
var releases = []*tree{
	{name: "9f4eb95", journalFormat: 1},
	{name: "98c736b", journalFormat: 2, goQuickStart: "README.md"},
	{name: "39aac02", journalFormat: 3, goQuickStart: "README.md"},
	{name: "a9420101", journalFormat: 4, goQuickStart: "README.md"},
	{name: "52cfb18e", journalFormat: 6, goQuickStart: "docs/quickstart-go.md"},
	{name: "643d605d", journalFormat: 6, goQuickStart: "docs/quickstart-go.md", guidesExample: true},
	{name: "727c2060", journalFormat: 6, goQuickStart: "docs/quickstart-go.md", guidesExample: true, goFirst: true},
	{name: "fe35c2b7", journalFormat: 6, goQuickStart: "docs/quickstart-go.md", guidesExample: true, goFirst: true},
}

// releasesVariable is the environment variable that selects among releases.
const releasesVariable = "LEASEHOLD_TEST_RELEASES"

var (
	// selected has the releases that this run builds and checks. TestMain sets it.
	selected []*tree
	// latest is the newest release. It is always selected.
	latest  = releases[len(releases)-1]
	current = &tree{name: "current", journalFormat: latest.journalFormat}
)

// tree is the source of a release or the working tree, with its programs.
type tree struct {
	lab.Programs
	// name is the commit of a release.
	name string
	// journalFormat selects the user's worker in testdata, and the checks that apply.
	journalFormat int
	// goQuickStart is the page that has the Go program "shop".
	goQuickStart string
	// guidesExample says that the guides show parts of examples/guides, and expect Leasehold to be installed.
	// Earlier guides have whole programs, and install the Python package themselves.
	guidesExample bool
	// goFirst says that the README has the Go quick start, which builds its own module, and that the Python one has its own page.
	// Such a release also has examples/checkout.
	goFirst bool
}

const (
	testdata = "test/compat/testdata"
	// shop7 and shop8 are users' `leasehold` commands with the features of those protocols. Earlier releases cannot build them.
	shop7       = "shop7"
	shop7Folder = testdata + "/protocol7/" + shop7
	shop8       = "shop8"
	shop8Folder = testdata + "/protocol8/" + shop8
	// family8 signals within a family if its tree can do so.
	family8       = "family8"
	family8Folder = testdata + "/protocol8/" + family8
)

// worker returns the name of the user's worker.
func (r *tree) worker() string { return fmt.Sprint("worker", r.journalFormat) }

func (r *tree) workerFolder() string {
	return path.Join(testdata, fmt.Sprint("format", r.journalFormat), r.worker())
}

// export writes a release's source below dir, with the working tree's testdata. Its programs go
// beside Go's build cache, so that later runs need not link them.
func (r *tree) export(dir string) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	r.Root, r.Dir = filepath.Join(dir, r.name), filepath.Join(cache, "leasehold", "compat", r.name)
	const script = `mkdir "$2"; git archive "$1" | tar -x -C "$2" --exclude "$3"`
	cmd := exec.Command("bash", "-eo", "pipefail", "-c", script, "export", r.name, r.Root, testdata)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("export commit %s (in a shallow clone, run git fetch --unshallow): %w\n%s", r.name, err, out)
	}
	if err := r.useOwnToolchain(); err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(r.Root, testdata), os.DirFS("testdata"))
}

// useOwnToolchain has a release built by the Go that it was released with, because what it stores can depend on the
// standard library. The go command downloads that toolchain as a module.
func (r *tree) useOwnToolchain() error {
	goMod, err := os.ReadFile(filepath.Join(r.Root, "go.mod"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(goMod)) {
		if name, ok := strings.CutPrefix(line, "toolchain "); ok {
			r.BuildEnviron = []string{"GOTOOLCHAIN=" + strings.TrimSpace(name)}
			return nil
		}
	}
	return fmt.Errorf("the go.mod of %s names no toolchain", r.name)
}

func (r *tree) protocol(t *testing.T) int {
	t.Helper()
	var printed struct{ Protocol int }
	check(t, json.Unmarshal([]byte(r.Run(t, t.TempDir(), nil, "leasehold", "version", "-o", "json").Must(t)), &printed))
	return printed.Protocol
}

// runsOnCurrentSchema reports whether a migrated database still serves the release's programs.
func (r *tree) runsOnCurrentSchema(t *testing.T) bool {
	t.Helper()
	return r.protocol(t) >= migrations.MinProtocol
}

// selectReleases returns the releases that a value of releasesVariable names.
func selectReleases(value string) ([]*tree, error) {
	switch value {
	case "":
		return releases, nil
	case "newest":
		return []*tree{latest}, nil
	}
	return nil, fmt.Errorf(`%s is %q: leave it empty for all releases, or set it to "newest"`, releasesVariable, value)
}

// releasesSince returns the selected releases that write a journal format or a later one.
func releasesSince(format int) []*tree {
	return slices.DeleteFunc(slices.Clone(selected), func(r *tree) bool { return r.journalFormat < format })
}

// forEachRelease runs test in parallel for each selected release.
func forEachRelease(t *testing.T, test func(*testing.T, *tree)) {
	t.Helper()
	forEachReleaseSince(t, 1, test)
}

// forEachReleaseSince is forEachRelease for a test of features that came with a journal format.
func forEachReleaseSince(t *testing.T, format int, test func(*testing.T, *tree)) {
	t.Helper()
	forEach(t, releasesSince(format), test)
}

// forEachReleaseSinceProtocol is forEachRelease for a test of features that came without a new journal format.
func forEachReleaseSinceProtocol(t *testing.T, protocol int, test func(*testing.T, *tree)) {
	t.Helper()
	forEach(t, slices.DeleteFunc(slices.Clone(selected), func(r *tree) bool { return r.protocol(t) < protocol }), test)
}

func forEach(t *testing.T, matching []*tree, test func(*testing.T, *tree)) {
	t.Helper()
	if len(matching) == 0 {
		t.Fatal("no selected release has the features of this test")
	}
	for _, release := range matching {
		t.Run(release.name, func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}
