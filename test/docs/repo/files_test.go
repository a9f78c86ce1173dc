package repo_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/leasehold/leasehold/"

// TestMain changes to the repository's root, to which all paths are relative.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		panic(err)
	}
	m.Run()
}

// files returns the text of each file whose path matches pattern, by path. It skips generated folders and testdata.
func files(t *testing.T, pattern string) map[string]string {
	t.Helper()
	// Go's test cache does not see the change of folder in TestMain. Without this
	// second one, it tracks the wrong paths, and reuses a pass after a file has changed.
	if err := os.Chdir("."); err != nil {
		t.Fatal(err)
	}
	match, found := regexp.MustCompile(pattern), map[string]string{}
	skipped := []string{".git", ".leasehold", "artifacts", "bin", "dist", "node_modules", "testdata"}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(skipped, d.Name()):
			return fs.SkipDir
		case d.IsDir() || !match.MatchString(name):
			return nil
		}
		text, err := os.ReadFile(name)
		found[name] = string(text)
		return err
	})
	if err != nil || len(found) == 0 {
		t.Fatalf("%d files match %s: %v", len(found), pattern, err)
	}
	return found
}

func goList(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return string(out)
}

func TestSourceFilesHaveAtMost500Lines(t *testing.T) {
	t.Parallel()
	for name, text := range files(t, `\.(go|sql|sh)$`) {
		if lines := strings.Count(text, "\n"); lines > 500 {
			t.Errorf("%s has %d lines; split it", name, lines)
		}
	}
}

func TestFilesContainNoHomeDirectory(t *testing.T) {
	t.Parallel()
	home := regexp.MustCompile(`[^\w.]/(home|Users|root|work)/\w+`)
	for name, text := range files(t, `\.(go|sql|sh|ya?ml|md)$|Makefile|Dockerfile|^\.ci/`) {
		for _, found := range home.FindAllString(text, -1) {
			// Homebrew's folder is the same on every Linux machine.
			if path.Base(found) != "linuxbrew" {
				t.Errorf("%s: %q exists on one machine only", name, found[1:])
			}
		}
	}
}

func TestModulesAgreeOnVersions(t *testing.T) {
	t.Parallel()
	requirement := regexp.MustCompile(`(?m)^(?:require |\t)?(go|toolchain|\S+\.\S+) (\S+)(?: //.*)?$`)
	type use struct{ file, version string }
	first := map[string]use{}
	for name, text := range files(t, `(^|/)go\.mod$`) {
		for _, m := range requirement.FindAllStringSubmatch(text, -1) {
			// The dependencies of the development tools, Temporal and the agent frameworks are never linked into the product.
			apart := name == "tools/go.mod" || name == "bench/temporal/go.mod" || strings.HasPrefix(name, "test/frameworks/")
			if apart && strings.Contains(m[1], ".") || m[1]+"/" == module {
				continue
			}
			if other, ok := first[m[1]]; ok && other.version != m[2] {
				t.Errorf("%s has %s %s, but %s has %s", name, m[1], m[2], other.file, other.version)
			}
			first[m[1]] = use{name, m[2]}
		}
	}
}

func TestSecurityPolicyNamesExistingTests(t *testing.T) {
	t.Parallel()
	policy := files(t, `^SECURITY\.md$`)["SECURITY.md"]
	exists, declaration := map[string]bool{}, regexp.MustCompile(`\nfunc (Test\w+)\(`)
	for _, text := range files(t, `_test\.go$`) {
		for _, m := range declaration.FindAllStringSubmatch(text, -1) {
			exists[m[1]] = true
		}
	}
	for _, m := range regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(policy, -1) {
		if !exists[m[1]] {
			t.Errorf("SECURITY.md names %s, which does not exist", m[1])
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^\| (T\d+) \|.*$`).FindAllStringSubmatch(policy, -1) {
		if !strings.Contains(m[0], "`Test") {
			t.Errorf("threat %s names no test", m[1])
		}
	}
}

func TestSecurityPolicyDescribesEachDatabaseRole(t *testing.T) {
	t.Parallel()
	texts := files(t, `^(SECURITY\.md|migrations/roles\.sql)$`)
	roles := regexp.MustCompile(`'(leasehold_\w+)'`).FindAllStringSubmatch(texts["migrations/roles.sql"], -1)
	if len(roles) < 7 {
		t.Fatalf("found only %d roles", len(roles))
	}
	for _, m := range roles {
		if !strings.Contains(texts["SECURITY.md"], "`"+m[1]+"`") {
			t.Errorf("SECURITY.md does not describe the role %s", m[1])
		}
	}
}
