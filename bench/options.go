package main

import (
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"
)

// options are the program's flags.
type options struct {
	short bool
	all   bool
	// loops is the current experiment's Loops.
	loops   bool
	only    string
	report  string
	plots   string
	explain string
	json    string
	profile bool
	// complete makes a figure without a value, and missing plans, an error.
	complete bool
	pgbin    string
	commit   string
	figures  bool
}

func parseOptions(args []string, stderr io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.BoolVar(&o.short, "short", false, "use small loads: a smoke test that measures nothing")
	flags.BoolVar(&o.all, "all", false, "measure every figure, not only the default ones")
	flags.StringVar(&o.only, "only", "", "comma-separated names or regular expressions that select any experiment, by its name or a figure's")
	flags.StringVar(&o.report, "report", "", "markdown file whose marked block is replaced by the results")
	flags.StringVar(&o.plots, "plots", "", "folder for SVG plots; none if empty")
	flags.StringVar(&o.explain, "explain", "", "folder for NAME.txt, where the time went, of each experiment with a missed goal; none if empty")
	flags.StringVar(&o.json, "json", "", "file that gets what standard output gets; none if empty")
	flags.BoolVar(&o.profile, "profile", false, "count statements inside functions too, and explain every experiment; costs speed")
	flags.BoolVar(&o.complete, "complete", false, "a figure without a value is an error, and so are plans that could not be taken")
	flags.StringVar(&o.pgbin, "pgbin", "", "folder with postgres and initdb; searched for if empty")
	flags.StringVar(&o.commit, "commit", "", "commit to name in the header; asked of git if empty")
	flags.BoolVar(&o.figures, "figures", false, "print what each figure means, as markdown, and end")
	return o, flags.Parse(args)
}

// turns returns how often the sides of a comparison alternate. A shared machine can be a third
// slower for several seconds, and more turns reduce that effect.
func (o options) turns() int {
	switch {
	case o.short:
		return 1
	case o.loops:
		return 7
	}
	return 3
}

// load is how long one load loop runs.
func (o options) load() time.Duration {
	switch {
	case o.short:
		return 250 * time.Millisecond
	case o.loops:
		return 2 * time.Second
	}
	return 4 * time.Second
}

// size returns full, or small in a short run.
func (o options) size(full, small int) int {
	if o.short {
		return small
	}
	return full
}

// time returns full, or small in a short run.
func (o options) time(full, small time.Duration) time.Duration {
	if o.short {
		return small
	}
	return full
}

// selected returns the experiments to run. -only selects whole experiments.
// Without it and without -all, each experiment keeps only its default figures.
func (o options) selected() ([]experiment, error) {
	table := experiments()
	if o.only == "" {
		if o.all {
			return table, nil
		}
		for i := range table {
			table[i].Figures = slices.DeleteFunc(table[i].Figures, func(f figure) bool { return !f.Default })
		}
		return slices.DeleteFunc(table, func(e experiment) bool { return len(e.Figures) == 0 }), nil
	}
	wanted := map[string]bool{}
	for pattern := range strings.SplitSeq(o.only, ",") {
		if pattern = strings.TrimSpace(pattern); pattern == "" {
			continue
		}
		// An exact name selects only itself, so commit_64 does not select commit_64_operation.
		names := matching(table, func(name string) bool { return name == pattern })
		if len(names) == 0 {
			expr, err := regexp.Compile(pattern)
			if err != nil {
				return nil, fmt.Errorf("-only: %w", err)
			}
			names = matching(table, expr.MatchString)
		}
		for _, name := range names {
			wanted[name] = true
		}
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("-only %s names no experiment and no figure", o.only)
	}
	return slices.DeleteFunc(table, func(e experiment) bool { return !wanted[e.Name] }), nil
}

// matching lists the experiments whose name, or the name of one of whose figures, matches.
func matching(table []experiment, match func(name string) bool) []string {
	var names []string
	for _, e := range table {
		if match(e.Name) || slices.ContainsFunc(e.Figures, func(f figure) bool { return match(f.Name) }) {
			names = append(names, e.Name)
		}
	}
	return names
}
