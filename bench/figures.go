package main

import (
	"fmt"
	"io"
)

// printFigures writes the table of figures as markdown, for docs/reference/performance.md.
func printFigures(out io.Writer) {
	for _, apart := range []bool{false, true} {
		title := "Goals"
		if apart {
			title = "For operations, without goals"
		}
		fmt.Fprintf(out, "### %s\n\n| figure | what it is | against | goal |\n|---|---|---|---|\n", title)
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
