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
	// loops, once and turns are the current experiment's Loops, Once and Turns.
	loops, once bool
	turns       int
	// repeats, the flag -turns, replaces the number of repetitions, unless it is 0.
	repeats uint
	only    string
	report  string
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
	flags.BoolVar(&o.all, "all", false, "also build and measure Temporal")
	flags.StringVar(&o.only, "only", "", "comma-separated names or regular expressions that select experiments or figures")
	flags.UintVar(&o.repeats, "turns", 0, "turns of each comparison that has several; use more on a noisy machine (default 3 to 9)")
	flags.StringVar(&o.report, "report", "", "markdown file whose marked block is replaced by the results; implies -all")
	flags.StringVar(&o.explain, "explain", "", "folder for NAME.txt, where the time went, of each experiment with a missed goal; none if empty")
	flags.StringVar(&o.json, "json", "", "file that gets what standard output gets; none if empty")
	flags.BoolVar(&o.profile, "profile", false, "count statements inside functions too, and explain every experiment; costs speed")
	flags.BoolVar(&o.complete, "complete", false, "a figure without a value is an error, and so are plans that could not be taken")
	flags.StringVar(&o.pgbin, "pgbin", "", "folder with postgres and initdb; searched for if empty")
	flags.StringVar(&o.commit, "commit", "", "commit to name in the header; asked of git if empty")
	flags.BoolVar(&o.figures, "figures", false, "print what each figure means, as markdown, and end")
	return o, flags.Parse(args)
}

// repetitions returns how often the sides of a comparison alternate. A shared machine can be a third
// slower for several seconds, and more repetitions reduce that effect.
func (o options) repetitions() int {
	switch {
	case o.short, o.once:
		return 1
	case o.repeats > 0:
		return int(o.repeats)
	case o.turns > 0:
		return o.turns
	case o.loops:
		return 5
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

// selected returns the experiments to run, each with only its selected figures. The Temporal figures
// need -all, -report or a pattern that contains "temporal" or "faults", because of its long build.
func (o options) selected() ([]experiment, error) {
	table := experiments()
	names := []string{fleetName}
	for _, e := range table {
		names = append(names, e.Name)
		for _, f := range e.Figures {
			names = append(names, f.Name)
		}
	}
	var patterns []*regexp.Regexp
	for pattern := range strings.SplitSeq(o.only, ",") {
		pattern = strings.TrimSpace(pattern)
		if pattern == "" {
			continue
		}
		// An exact name selects only itself, so steps does not select network_call_steps.
		if slices.Contains(names, pattern) {
			pattern = "^" + pattern + "$"
		}
		expr, err := regexp.Compile(pattern)
		if err != nil {
			return nil, fmt.Errorf("-only: %w", err)
		}
		patterns = append(patterns, expr)
	}
	matches := func(name string) bool {
		return o.only == "" || slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
	}
	temporal := o.all || o.report != "" || strings.Contains(o.only, "temporal") || strings.Contains(o.only, faultsName)
	for i, e := range table {
		whole := matches(e.Name) || isFleetExperiment(e.Name) && matches(fleetName)
		table[i].Figures = slices.DeleteFunc(e.Figures, func(f figure) bool {
			return isTemporalFigure(f.Name) && !temporal || !whole && !matches(f.Name)
		})
	}
	table = slices.DeleteFunc(table, func(e experiment) bool { return len(e.Figures) == 0 || e.Extra > 0 && !o.short && o.only != e.Name })
	if len(table) == 0 {
		return nil, fmt.Errorf("-only %s names no experiment and no figure", o.only)
	}
	return table, nil
}
