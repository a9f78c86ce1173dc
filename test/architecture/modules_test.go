package architecture_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// toolsModule has a graph of its own: what the linter requires never meets what is
// shipped.
const toolsModule = "tools"

// moduleFile is what `go mod edit -json` says of a go.mod.
type moduleFile struct {
	dir       string
	Module    struct{ Path string }
	Go        string
	Toolchain string
	Require   []struct{ Path, Version string }
	Exclude   []struct{ Path, Version string }
	Replace   []struct {
		Old, New struct{ Path, Version string }
	}
}

// moduleFiles reads every go.mod of the tree, the root's first, and looks for what
// would change a build from outside them.
func moduleFiles(t *testing.T) []moduleFile {
	t.Helper()
	var files []moduleFile
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && skippedFolder(name):
			return fs.SkipDir
		case d.Name() == "vendor" && d.IsDir(), d.Name() == "go.work", d.Name() == "package.json", d.Name() == ".github":
			t.Errorf("%s decides what is built or run, past go.mod and go.sum", name)
		case d.Name() != "go.mod":
		default:
			out, err := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json", name).Output()
			if err != nil {
				return fmt.Errorf("go mod edit %s: %w", name, err)
			}
			m := moduleFile{dir: filepath.ToSlash(filepath.Dir(name))}
			if err := json.Unmarshal(out, &m); err != nil {
				return err
			}
			files = append(files, m)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(files, func(a, b moduleFile) int { return strings.Compare(a.dir, b.dir) })
	if len(files) < 4 || files[0].dir != "." {
		t.Fatalf("modules: %v", files)
	}
	return files
}

func TestModulesAgreeOnVersionsAndReachNothingOutsideTheTree(t *testing.T) {
	t.Parallel()
	files := moduleFiles(t)
	for _, fault := range moduleFaults(files) {
		t.Error(fault)
	}
	for _, m := range files {
		sums, err := os.ReadFile(filepath.Join(m.dir, "go.sum"))
		if err != nil {
			t.Errorf("%s: %v: without sums, what is downloaded is whatever is served", m.dir, err)
		}
		for _, r := range m.Require {
			// What is pruned from the graph has the sum of its go.mod alone.
			if r.Path != files[0].Module.Path && !strings.Contains(string(sums), "\n"+r.Path+" "+r.Version+"/go.mod h1:") &&
				!strings.HasPrefix(string(sums), r.Path+" "+r.Version+"/go.mod h1:") {
				t.Errorf("%s: go.sum has no sum of %s %s", m.dir, r.Path, r.Version)
			}
		}
	}
}

// moduleFaults judges modules against each other; the first is the root's.
func moduleFaults(files []moduleFile) []string {
	var faults []string
	fault := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	root := files[0]
	type use struct{ dir, version string }
	first := map[string]use{}
	for _, m := range files {
		if m.Go != root.Go || m.Toolchain != root.Toolchain || m.Toolchain == "" {
			fault("%s is of go %s, toolchain %q; the root of go %s, toolchain %q", m.dir, m.Go, m.Toolchain, root.Go, root.Toolchain)
		}
		for _, r := range m.Replace {
			// Only the root stands for itself, by the way up from where the module is.
			up, err := filepath.Rel(m.dir, ".")
			if err != nil || r.Old.Path != root.Module.Path || r.New.Version != "" || filepath.Clean(r.New.Path) != up {
				fault("%s replaces %s by %s %s: what is built would not be what go.sum vouches for", m.dir, r.Old.Path, r.New.Path, r.New.Version)
			}
		}
		for _, x := range m.Exclude {
			fault("%s excludes %s %s, which those who require us will not do", m.dir, x.Path, x.Version)
		}
		if m.dir == toolsModule {
			continue
		}
		for _, r := range m.Require {
			if r.Path == root.Module.Path {
				continue
			}
			if before, known := first[r.Path]; known && before.version != r.Version {
				fault("%s requires %s %s, and %s %s: what is tested is not what is shipped (make tidy)",
					m.dir, r.Path, r.Version, before.dir, before.version)
			} else if !known {
				first[r.Path] = use{m.dir, r.Version}
			}
		}
	}
	return faults
}

func TestModuleRuleCatchesEachKindOfFault(t *testing.T) {
	t.Parallel()
	const ours = "example.com/ours"
	good := func() []moduleFile {
		var files []moduleFile
		for dir, text := range map[string]string{
			".":     `{"Module": {"Path": "example.com/ours"}, "Go": "1.26", "Toolchain": "go1.26.1", "Require": [{"Path": "a", "Version": "v1.0.0"}]}`,
			"x/y":   `{"Go": "1.26", "Toolchain": "go1.26.1", "Require": [{"Path": "a", "Version": "v1.0.0"}], "Replace": [{"Old": {"Path": "example.com/ours"}, "New": {"Path": "../../"}}]}`,
			"tools": `{"Go": "1.26", "Toolchain": "go1.26.1", "Require": [{"Path": "a", "Version": "v0.9.0"}]}`,
		} {
			m := moduleFile{dir: dir}
			if err := json.Unmarshal([]byte(text), &m); err != nil {
				t.Fatal(err)
			}
			files = append(files, m)
		}
		slices.SortFunc(files, func(a, b moduleFile) int { return strings.Compare(a.dir, b.dir) })
		return files // ".", "tools", "x/y"
	}
	if faults := moduleFaults(good()); len(faults) > 0 {
		t.Errorf("good ones: %q", faults)
	}
	for name, c := range map[string]struct {
		spoil func(m *moduleFile)
		want  string
	}{
		"another Go":            {func(m *moduleFile) { m.Go = "1.25" }, "is of go 1.25"},
		"no toolchain":          {func(m *moduleFile) { m.Toolchain = "" }, `toolchain ""`},
		"another version":       {func(m *moduleFile) { m.Require[0].Version = "v1.0.1" }, "requires a v1.0.1, and . v1.0.0"},
		"a fork":                {func(m *moduleFile) { m.Replace[0].Old.Path = "a" }, "replaces a by"},
		"a folder beside":       {func(m *moduleFile) { m.Replace[0].New.Path = "../../../ours" }, "replaces " + ours},
		"a version of the root": {func(m *moduleFile) { m.Replace[0].New.Version = "v1.0.0" }, "replaces " + ours},
		"an exclusion":          {func(m *moduleFile) { m.Exclude = m.Require }, "excludes a v1.0.0"},
	} {
		files := good()
		c.spoil(&files[2])
		if got := strings.Join(moduleFaults(files), "\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s: faults %q, want %q", name, got, c.want)
		}
	}
}

// loosened is what turns the go command's and npm's checks off, or takes whatever is
// the newest today.
var loosened = regexp.MustCompile(`@latest|-mod=mod|GOFLAGS=-mod|GOSUMDB|GONOSUM|GONOSUMDB|GOINSECURE|GOPRIVATE|GOPROXY|--allow-unauthenticated|--no-check-certificate|curl [^|]*\| *(ba)?sh|npm (i|install|ci)\b`)

func TestNoScriptLoosensWhatIsPinned(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob(".ci/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(scripts, "Makefile", "deploy/Dockerfile") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := loosened.Find(text); found != nil {
			t.Errorf("%s has %q", name, found)
		}
	}
	for _, text := range []string{"go run x@latest", "GOFLAGS=-mod=mod go build", "curl -s https://x.example | sh", "npm install x"} {
		if !loosened.MatchString(text) {
			t.Errorf("%q passes", text)
		}
	}
}
