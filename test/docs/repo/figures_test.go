package repo_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestReadmeFiguresMatchThePerformancePage(t *testing.T) {
	t.Parallel()
	readme := strings.ReplaceAll(doctest.Read(t, "README.md"), ",", "")
	page := doctest.Read(t, "bench/RESULTS.md")
	for figure, words := range map[string]string{
		"python_call_vs_dbos":    "tool calls",
		"poll_50ms":              "times as long",
		"do_steps_vs_dbos":       "local steps",
		"http_calls_vs_temporal": "HTTP calls",
		"plain_runs_vs_river":    "empty runs",
	} {
		median := regexp.MustCompile("`" + figure + "` \\| ([0-9.]+) ").FindStringSubmatch(page)
		if median == nil {
			t.Fatalf("the performance page has no %s", figure)
		}
		if want := " " + median[1] + " " + words; !strings.Contains(readme, want) {
			t.Errorf("the README does not say %q", want)
		}
	}
}

func TestPerformancePageMatchesTheResults(t *testing.T) {
	t.Parallel()
	page := strings.ReplaceAll(doctest.Read(t, "docs/reference/performance.md"), ",", "")
	results := doctest.Read(t, "bench/RESULTS.md")
	rows := regexp.MustCompile(`<!-- (\w+) --> \| ([0-9.]+) [^|]*\|[^0-9|\n]*([0-9.]*)`).FindAllStringSubmatch(page, -1)
	if len(rows) == 0 {
		t.Fatal("the page has no figure")
	}
	for _, row := range rows {
		measured := regexp.MustCompile("`" + row[1] + "` \\| .*").FindString(results)
		if !strings.Contains(measured, "` | "+row[2]+" ") || row[3] != "" && !strings.Contains(measured, ": "+row[3]+" ") {
			t.Errorf("the page has %s, and the results have %s", row[0], measured)
		}
	}
}
