package main

import (
	"fmt"
	"io"
)

// printFigures writes the table of figures as markdown, for docs/reference/benchmarks.md.
func printFigures(out io.Writer) {
	for _, apart := range []bool{false, true} {
		title := "Goals"
		if apart {
			title = "Operational figures"
		}
		fmt.Fprintf(out, "### %s\n\n| Figure | Measures | Baseline | Goal |\n|---|---|---|---|\n", title)
		for _, e := range experiments() {
			if e.Operational != apart {
				continue
			}
			for _, f := range e.Figures {
				fmt.Fprintf(out, "| `%s` (%s) | %s | %s | %s |\n", f.Name, f.Unit, f.What, f.Baseline, f.Goal)
			}
		}
		fmt.Fprintln(out)
	}
}
