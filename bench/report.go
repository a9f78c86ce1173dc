package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	reportBegin = "<!-- results: written by `make bench REPORT=1`, not by hand -->"
	reportEnd   = "<!-- end of results -->"
)

// updateReport replaces the marked block of a markdown file by the results and
// plot files of this run. It deletes the plots that only the old block showed.
func updateReport(path string, h header, all []result, plots []string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read report: %w", err)
	}
	before, rest, found := strings.Cut(string(text), reportBegin)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, reportBegin)
	}
	old, after, found := strings.Cut(rest, reportEnd)
	if !found {
		return fmt.Errorf("report %s: no line %q", path, reportEnd)
	}
	pictures, err := pictures(path, plots)
	if err != nil {
		return err
	}
	block := reportBegin + "\n\n" + reportBlock(h, all) + pictures + "\n" + reportEnd
	if err := os.WriteFile(path, []byte(before+block+after), 0o644); err != nil {
		return err
	}
	for _, link := range plotLink.FindAllStringSubmatch(old, -1) {
		// Delete only in the new plots' directory. A run without -plots deletes nothing.
		file := filepath.Join(filepath.Dir(path), link[1])
		if len(plots) == 0 || filepath.Dir(file) != filepath.Dir(plots[0]) || slices.Contains(plots, file) {
			continue
		}
		if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("delete old plot: %w", err)
		}
	}
	return nil
}

var plotLink = regexp.MustCompile(`(?m)^!\[.*\]\((.+\.svg)\)$`)

// pictures returns a Markdown image for each plot, relative to the report.
func pictures(report string, files []string) (string, error) {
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

// reportBlock renders the results as Markdown: goals first, then operational figures.
func reportBlock(h header, all []result) string {
	var out strings.Builder
	fmt.Fprintf(&out, "Source: %s.\n\nServer settings: %s.\n", h, h.settings())
	operational := map[string]bool{}
	for _, e := range experiments() {
		operational[e.Name] = e.Operational
	}
	for _, apart := range []bool{false, true} {
		if !slices.ContainsFunc(all, func(r result) bool { return operational[r.Experiment] == apart }) {
			continue
		}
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
