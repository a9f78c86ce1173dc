package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // the default of Leasehold's processes; it applies to the peers too
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(os.Args) > 2 && os.Args[1] == "child" {
		os.Exit(childMain(ctx, os.Args[2:]))
	}
	opts, err := parseOptions(os.Args[1:], os.Stderr)
	if err != nil {
		os.Exit(2)
	}
	if opts.figures {
		printFigures(os.Stdout)
		return
	}
	if err := run(ctx, opts, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// bench is one run of the program.
type bench struct {
	opts   options
	server *server
	stderr io.Writer
	began  time.Time
	// statements reports whether pg_stat_statements is available.
	statements bool
	// faults are the errors of the current experiment's failed sides.
	faults []error
	// known are baselines that more than one experiment needs, measured once.
	known    map[string]float64
	drawings []drawing
	// programs is the folder of the shipped binaries, unless building them failed with programsErr.
	programs    string
	programsErr error
}

// note prints a progress line with the elapsed time.
func (b *bench) note(format string, args ...any) {
	passed := time.Since(b.began).Round(time.Second)
	fmt.Fprintf(b.stderr, "%02d:%02d "+format+"\n", append([]any{int(passed.Minutes()), int(passed.Seconds()) % 60}, args...)...)
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// run runs the selected experiments. A missed goal is not an error. A failed experiment is, but
// only after all others have run.
func run(ctx context.Context, opts options, stdout, stderr io.Writer) error {
	chosen, err := opts.selected()
	if err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, runLimit, errRunLimit)
	defer cancel()
	b := &bench{opts: opts, stderr: stderr, began: began, known: map[string]float64{}}
	if slices.ContainsFunc(chosen, func(e experiment) bool { return e.Programs }) {
		if b.programs, err = os.MkdirTemp("", "leasehold-bench"); err != nil {
			return err
		}
		defer os.RemoveAll(b.programs)
		b.note("building the worker, dispatcher and reconciler")
		b.programsErr = buildPrograms(ctx, b.programs)
	}
	if err := b.startProfiled(ctx); err != nil {
		return err
	}
	defer func() { _ = b.server.stop() }()

	if opts.json != "" {
		if err := os.MkdirAll(filepath.Dir(opts.json), 0o755); err != nil {
			return err
		}
		file, err := os.Create(opts.json)
		if err != nil {
			return err
		}
		defer file.Close()
		stdout = io.MultiWriter(stdout, file)
	}
	out := json.NewEncoder(stdout)
	out.SetEscapeHTML(false) // goals have >= in them
	head, err := b.header(ctx)
	if err != nil {
		return err
	}
	if err := out.Encode(head); err != nil {
		return err
	}
	var (
		all    []result
		faults []error
	)
	for i, e := range chosen {
		b.note("")
		b.note("== %d/%d %s: %s", i+1, len(chosen), e.Name, e.Row)
		results, err := b.experiment(ctx, &e)
		if err != nil {
			faults = append(faults, err)
			b.note("  FAILED: %v", err)
		}
		for _, r := range results {
			if err := out.Encode(r); err != nil {
				return err
			}
			if opts.complete && r.Error != "" && err == nil {
				faults = append(faults, fmt.Errorf("figure %s has no value: %s", r.Name, r.Error))
			}
		}
		b.table(results)
		all = append(all, results...)
		if errors.Is(context.Cause(ctx), context.Canceled) {
			break // interrupted by the user
		}
	}
	b.note("")
	b.note("%d figures of %d experiments in %s", len(all), len(chosen), time.Since(began).Round(time.Second))
	plots, err := b.writePlots(all)
	if err != nil {
		faults = append(faults, err)
	}
	if opts.report != "" {
		if err := updateReport(opts.report, head, all, plots); err != nil {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// runLimit limits the whole run. The remaining figures are reported as not measured.
const runLimit = time.Hour

var errRunLimit = errors.New("the run's hour is over")

// experimentLimit limits one experiment, so that a hang loses only its figures.
const experimentLimit = 15 * time.Minute

// defaultExperimentLimit replaces it for default figures.
const defaultExperimentLimit = 6 * time.Minute

func (b *bench) experiment(ctx context.Context, e *experiment) ([]result, error) {
	whole := ctx
	limit := experimentLimit
	if e.isDefault() {
		limit = defaultExperimentLimit
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.time(limit, 2*time.Minute))
	defer cancel()
	r := newRecorder(e, b.note)
	b.faults = nil
	b.opts.loops = e.Loops
	ev, err := b.observed(ctx, func() error { return e.Run(ctx, b, r) })
	defer ev.close()
	err = errors.Join(append([]error{err}, b.faults...)...)
	b.note("  took %s", ev.took.Round(100*time.Millisecond))
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = fmt.Errorf("%w (%w)", err, cause)
		}
		err = fmt.Errorf("%s: %w", e.Name, err)
	}
	results := r.finish(err)
	if explainErr := b.explain(whole, e, results, ev); explainErr != nil {
		b.note("  not explained: %v", explainErr)
	}
	if ev.plans.err != nil {
		b.note("  no plans: %v", ev.plans.err)
		if b.opts.complete {
			err = errors.Join(err, fmt.Errorf("%s: explain the hot statements: %w", e.Name, ev.plans.err))
		}
	}
	return results, err
}

// table prints the figures as text.
func (b *bench) table(results []result) {
	for _, r := range results {
		line := fmt.Sprintf("  %-36s %12s %-10s", r.Name, number(r.Value), r.Unit)
		if r.Baseline != "" {
			line += fmt.Sprintf(" against %s (%s): %s", number(r.BaselineValue), r.Baseline, number(r.Ratio))
		}
		if r.Goal != "" {
			line += "  goal " + r.Goal
		}
		b.note("%s  %s", line, strings.Trim(verdict(r), "*"))
	}
}

func number(x *float64) string {
	if x == nil {
		return "-"
	}
	return strconv.FormatFloat(*x, 'f', -1, 64)
}
