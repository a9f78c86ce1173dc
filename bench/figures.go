package main

import (
	"fmt"
	"io"
)

// printFigures writes the table of figures as markdown, for docs/reference/benchmarks.md.
func printFigures(out io.Writer) {
	for _, section := range []struct {
		title                  string
		byDefault, operational bool
	}{
		{"Default figures", true, false},
		{"Further goals", false, false},
		{"Operational figures", false, true},
	} {
		fmt.Fprintf(out, "### %s\n\n| Figure | Measures | Baseline | Goal |\n|---|---|---|---|\n", section.title)
		for _, e := range experiments() {
			for _, f := range e.Figures {
				if f.Default == section.byDefault && e.Operational == section.operational {
					fmt.Fprintf(out, "| `%s` (%s) | %s | %s | %s |\n", f.Name, f.Unit, f.What, f.Baseline, f.Goal)
				}
			}
		}
		fmt.Fprintln(out)
	}
}
