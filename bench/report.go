package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
)

const (
	reportBegin = "<!-- results: written by `make bench REPORT=1`, not by hand -->"
	reportEnd   = "<!-- end of results -->"
	fleetBegin  = "<!-- fleet results: written by `make bench ONLY=fleet REPORT=1`, not by hand -->"
	fleetEnd    = "<!-- end of fleet results -->"
	pythonBegin = "<!-- Python results: written by `make bench ONLY=python REPORT=1`, not by hand -->"
	pythonEnd   = "<!-- end of Python results -->"
	faultsBegin = "<!-- fault results: written by `make bench ONLY=faults REPORT=1`, not by hand -->"
	faultsEnd   = "<!-- end of fault results -->"
)

// updateReport writes the results of this run to a Markdown file. The fleet, Python and fault figures have blocks of their own, so
// that they can be measured alone.
func updateReport(path string, h header, all []result) error {
	var ofFleet, ofPython, ofFaults, others []result
	for _, r := range all {
		switch {
		case isFleetExperiment(r.Experiment):
			ofFleet = append(ofFleet, r)
		case r.Experiment == pythonName:
			ofPython = append(ofPython, r)
		case r.Experiment == faultsName:
			ofFaults = append(ofFaults, r)
		default:
			others = append(others, r)
		}
	}
	return firstOf(replaceBlock(path, fleetBegin, fleetEnd, h, ofFleet), replaceBlock(path, reportBegin, reportEnd, h, others),
		replaceBlock(path, pythonBegin, pythonEnd, h, ofPython), replaceBlock(path, faultsBegin, faultsEnd, h, ofFaults))
}

// replaceBlock replaces the text between two marks, unless there are no results.
func replaceBlock(path, begin, end string, h header, all []result) error {
	if len(all) == 0 {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read report: %w", err)
	}
	before, rest, found := strings.Cut(string(text), begin)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, begin)
	}
	_, after, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, end)
	}
	block := begin + "\n" + reportBlock(h, all) + "\n" + end
	return os.WriteFile(path, []byte(before+block+after), 0o644)
}

// reportBlock renders the results as Markdown.
func reportBlock(h header, all []result) string {
	var out strings.Builder
	titles, last := map[string]string{}, ""
	for _, e := range experiments() {
		titles[e.Name] = "Roles in one process"
		if isFleetExperiment(e.Name) {
			titles[e.Name] = "The three binaries as a fleet"
		} else if e.Programs {
			titles[e.Name] = "Built programs with default settings"
		}
	}
	titles[pythonName], titles[faultsName] = "Python workflows", "The time that a fault costs"
	for _, r := range all {
		if title := titles[r.Experiment]; title != last {
			last = title
			out.WriteString("\n### " + title + "\n\n| Figure | Median (range) | Baseline | Ratio | Goal | Result |\n|---|---|---|---|---|---|\n")
		}
		against, ratio := "", ""
		if r.Baseline != "" {
			against = cmp.Or(r.Setting, r.Baseline) + ": " + withRange(r.BaselineValue, r.BaselineRange)
			ratio = withRange(r.Ratio, r.RatioRange)
		}
		fmt.Fprintf(&out, "| `%s` | %s %s | %s | %s | %s | %s |\n",
			r.Name, withRange(r.Value, r.Range), r.Unit, against, ratio, r.Goal, verdict(r))
	}
	fmt.Fprintf(&out, "\nSource: %s.\n\nServer settings: %s.\n", h, h.settings())
	return out.String()
}

// String returns the result as one line of text.
func (r result) String() string {
	line := fmt.Sprintf("%-28s %s %s", r.Name, withRange(r.Value, r.Range), r.Unit)
	if r.Baseline != "" {
		line += fmt.Sprintf(" against %s (%s): %s", number(r.BaselineValue), cmp.Or(r.Setting, r.Baseline), withRange(r.Ratio, r.RatioRange))
	}
	return strings.TrimSpace(line + "  " + r.Goal + "  " + strings.Trim(verdict(r), "*"))
}

func verdict(r result) string {
	switch {
	case r.Error != "":
		return "error: " + r.Error
	case r.Met == nil:
		return ""
	case r.Borderline:
		return "borderline"
	case *r.Met:
		return "met"
	default:
		return "**missed**"
	}
}

func withRange(x *float64, s *span) string {
	if s == nil || s[0] == s[1] {
		return number(x)
	}
	return fmt.Sprintf("%s (%s–%s)", number(x), number(&s[0]), number(&s[1]))
}

func number(x *float64) string {
	if x == nil {
		return "-"
	}
	return strconv.FormatFloat(roundTo(*x, 3), 'f', -1, 64)
}

// printFigures writes the table of figures as Markdown, for bench/README.md.
func printFigures(out io.Writer) {
	fmt.Fprint(out, "| Experiment | Figure | Measures | Baseline | Goal |\n|---|---|---|---|---|\n")
	for _, e := range experiments() {
		name := "`" + e.Name + "`"
		for _, f := range e.Figures {
			fmt.Fprintf(out, "| %s | `%s` (%s) | %s | %s | %s |\n", name, f.Name, f.Unit, f.What, f.Baseline, f.Goal)
			name = ""
		}
	}
}
