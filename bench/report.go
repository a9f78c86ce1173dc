package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	reportBegin = "<!-- results: written by `make bench REPORT=1`, not by hand -->"
	reportEnd   = "<!-- end of results -->"
)

// updateReport replaces the marked block of a markdown file by the results and
// the plots of a folder.
func updateReport(o options, h header, all []result) error {
	path, plots := o.report, o.plots
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read report: %w", err)
	}
	before, rest, found := strings.Cut(string(text), reportBegin)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, reportBegin)
	}
	_, after, found := strings.Cut(rest, reportEnd)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, reportEnd)
	}
	pictures, err := pictures(path, plots)
	if err != nil {
		return err
	}
	block := reportBegin + "\n\n" + reportBlock(h, all) + pictures + "\n" + reportEnd
	return os.WriteFile(path, []byte(before+block+after), 0o644)
}

// pictures shows each plot, by its path as seen from the report.
func pictures(report, plots string) (string, error) {
	if plots == "" {
		return "", nil
	}
	files, err := filepath.Glob(filepath.Join(plots, "*.svg"))
	if err != nil {
		return "", fmt.Errorf("list plots: %w", err)
	}
	var out strings.Builder
	for _, file := range files {
		from, err := filepath.Rel(filepath.Dir(report), file)
		if err != nil {
			return "", fmt.Errorf("place of plot %s: %w", file, err)
		}
		name := strings.TrimSuffix(filepath.Base(file), ".svg")
		fmt.Fprintf(&out, "\n![%s](%s)\n", strings.ReplaceAll(name, "_", " "), filepath.ToSlash(from))
	}
	return out.String(), nil
}

// reportBlock is the results as markdown: goals first, operations apart.
func reportBlock(h header, all []result) string {
	var out strings.Builder
	fmt.Fprintf(&out, "Source: %s.\n\nServer settings: %s.\n", h, h.settings())
	operational := map[string]bool{}
	for _, e := range experiments() {
		operational[e.Name] = e.Operational
	}
	for _, apart := range []bool{false, true} {
		if apart {
			out.WriteString("\nOperational figures, which have no goals:\n\n")
		} else {
			out.WriteString("\n")
		}
		out.WriteString("| Figure | Value | Baseline | Ratio | Goal | Result |\n|---|---|---|---|---|---|\n")
		for _, r := range all {
			if operational[r.Experiment] != apart {
				continue
			}
			against := ""
			if r.Baseline != "" {
				against = number(r.BaselineValue) + " (" + r.Baseline + ")"
			}
			fmt.Fprintf(&out, "| `%s` | %s %s | %s | %s | %s | %s |\n",
				r.Name, number(r.Value), r.Unit, against, number(r.Ratio), r.Goal, verdict(r))
		}
	}
	return out.String()
}

func verdict(r result) string {
	switch {
	case r.Error != "":
		return "error: " + r.Error
	case r.Met == nil:
		return ""
	case *r.Met:
		return "met"
	default:
		return "**missed**"
	}
}
