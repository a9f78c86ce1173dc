package toolstest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Golden compares the final states in a matrix with a file, or writes the file if
// update is set. title names the tool. Counts are omitted because they depend on
// timing.
func Golden(t testing.TB, m Matrix, file, title string, update bool) {
	t.Helper()
	if !m.Passed() {
		t.Errorf("%s is not written nor compared: the tool does not conform", file)
		return
	}
	want := Record{Title: title, Ends: m.ends()}.String()
	if update {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("read %s (run this test with -update to make it): %v", file, err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the tool came to; run this test with -update. It should be\n%s", file, want)
	}
}

// Record is the content of a [Golden] file.
type Record struct {
	Title string
	Ends  []End
}

// End is the result of one scenario: a [Final], or [NotApplicable] with a reason.
type End struct {
	Scenario, Title string
	End             string
	Why             string
}

// NotApplicable marks a scenario that cannot occur for a tool.
const NotApplicable = "n/a"

func (m Matrix) ends() []End {
	var list []End
	for _, r := range m {
		e := End{Scenario: r.Scenario, Title: r.Title, End: string(r.Final)}
		if !r.Applies {
			e.End, e.Why = NotApplicable, r.Why
		}
		list = append(list, e)
	}
	return list
}

// String returns the title and one line per scenario.
func (r Record) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, r.Title)
	for _, e := range r.Ends {
		line := e.Scenario + "\t" + e.Title + "\t" + e.End + "\t" + e.Why
		fmt.Fprintln(&b, strings.TrimRight(line, "\t"))
	}
	return b.String()
}

// ReadRecord reads a file that Golden wrote.
func ReadRecord(file string) (Record, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return Record{}, fmt.Errorf("read record of a matrix: %w", err)
	}
	title, rest, _ := strings.Cut(string(raw), "\n")
	r := Record{Title: title}
	for line := range strings.Lines(rest) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(cells) < 3 || len(cells) > 4 {
			return r, fmt.Errorf("read record of a matrix %s: line %q", file, line)
		}
		e := End{Scenario: cells[0], Title: cells[1], End: cells[2]}
		if len(cells) == 4 {
			e.Why = cells[3]
		}
		r.Ends = append(r.Ends, e)
	}
	return r, nil
}
