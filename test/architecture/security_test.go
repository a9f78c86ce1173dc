package architecture_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	namedTest  = regexp.MustCompile("`(Test[A-Za-z0-9_]+)`")
	threatRow  = regexp.MustCompile(`(?m)^\| (T\d+) \|.*$`)
	testHeader = regexp.MustCompile(`(?m)^func (Test[A-Za-z0-9_]+)\(t \*testing\.T\)`)
	groupRole  = regexp.MustCompile(`'(leasehold_\w+)'`)
)

// testsOfTheTree are the names of all tests of all modules.
func testsOfTheTree(t *testing.T) map[string]bool {
	t.Helper()
	tests := map[string]bool{}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && skippedFolder(name):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		src, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		for _, m := range testHeader.FindAllSubmatch(src, -1) {
			tests[string(m[1])] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return tests
}

// A threat that is only written about is one that nobody looks for.
func TestEachThreatNamesTestsThatExist(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	tests := testsOfTheTree(t)
	for _, fault := range threatFaults(string(text), tests) {
		t.Error(fault)
	}
}

func threatFaults(text string, tests map[string]bool) []string {
	var faults []string
	for _, m := range namedTest.FindAllStringSubmatch(text, -1) {
		if !tests[m[1]] {
			faults = append(faults, "there is no test "+m[1])
		}
	}
	rows := threatRow.FindAllStringSubmatch(text, -1)
	if len(rows) == 0 {
		faults = append(faults, "no threat is listed")
	}
	for _, m := range rows {
		cells := strings.Split(strings.Trim(m[0], "|"), "|")
		if !namedTest.MatchString(cells[len(cells)-1]) {
			faults = append(faults, m[1]+" names no test")
		}
	}
	return faults
}

func TestThreatRuleCatchesEachKindOfFault(t *testing.T) {
	t.Parallel()
	known := map[string]bool{"TestIsThere": true}
	for text, want := range map[string]string{
		"":                                     "no threat is listed",
		"| T1 | x | y | `TestIsGone` |\n":      "there is no test TestIsGone",
		"| T1 | x | `TestIsThere` | later |\n": "T1 names no test",
		"| T1 | x | y | `TestIsThere` |\n":     "",
	} {
		got := strings.Join(threatFaults(text, known), "\n")
		if want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%q: faults %q, want %q", text, got, want)
		}
	}
}

// A new credential of the database is a new row of who can do what.
func TestEachDatabaseRoleIsInTheThreatModel(t *testing.T) {
	t.Parallel()
	roles, err := os.ReadFile(filepath.Join("migrations", "roles.sql"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	found := groupRole.FindAllSubmatch(roles, -1)
	if len(found) < 7 {
		t.Fatalf("only %d roles were found", len(found))
	}
	for _, m := range found {
		if !strings.Contains(string(text), "`"+string(m[1])+"`") {
			t.Errorf("what a login in %s can do is not said", m[1])
		}
	}
}
