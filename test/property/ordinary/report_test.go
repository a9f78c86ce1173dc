//go:build suite

package ordinary_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

var columns = append([]measure{submitted, unavoidableDecision, unavoidableFailure}, violations...)

// report prints a day's counts, and fails the test for each violation.
func report(t *testing.T, verdicts []verdict) {
	t.Log("\n" + table(verdicts))
	for _, v := range verdicts {
		if !v.lane.queuedAt.IsZero() {
			t.Logf("%s: good calls waited %s, during %d failed probes", v.lane.name, v.wait.Round(time.Second), v.failedProbes)
		}
	}
	for _, v := range verdicts {
		if v.starved() {
			t.Errorf("%s: good calls waited for more than one pause", v.lane.name)
		}
		if v.lane.abandoned != "" {
			t.Errorf("%s: timed out %s", v.lane.name, v.lane.abandoned)
		}
		for _, m := range violations {
			if v.counts[m] > 0 {
				t.Errorf("%s: %s: %d, such as %s", v.lane.name, m, v.counts[m], v.examples[m])
			}
		}
	}
}

// table has a row for each event, and one for the day.
func table(verdicts []verdict) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "event")
	for _, m := range columns {
		fmt.Fprintf(w, "\t%s", m)
	}
	for _, e := range events {
		writeRow(w, e.name, slices.DeleteFunc(slices.Clone(verdicts), func(v verdict) bool { return v.lane.event.name != e.name }))
	}
	writeRow(w, "total", verdicts)
	w.Flush()
	return text.String()
}

func writeRow(w io.Writer, name string, verdicts []verdict) {
	fmt.Fprint(w, "\n", name)
	for _, m := range columns {
		sum := 0
		for _, v := range verdicts {
			sum += v.counts[m]
		}
		fmt.Fprint(w, "\t", sum)
	}
}
