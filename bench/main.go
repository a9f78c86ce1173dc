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
	"syscall"
	"time"
)

// gcPercent is the default of Leasehold's processes. It applies to the peers too.
const gcPercent = 400

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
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
	// temporal is the path of the Temporal program, unless building it failed with temporalErr.
	temporal    string
	temporalErr error
	// releases is the folder of the built programs, unless building them failed with releasesErr.
	releases    string
	releasesErr error
	// releaseSteps is the same for the previous release's benchmark.
	releaseSteps    string
	releaseStepsErr error
	// faultPrograms is the same for the programs of the experiment on faults.
	faultPrograms    string
	faultProgramsErr error
	// python is installed, unless that failed with pythonErr.
	python    python
	pythonErr error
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
	b := &bench{opts: opts, stderr: stderr, began: began}
	b.build(ctx, chosen)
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
			b.note("  %s", r)
			if opts.complete && r.Error != "" && err == nil {
				faults = append(faults, fmt.Errorf("figure %s has no value: %s", r.Name, r.Error))
			}
		}
		all = append(all, results...)
		if opts.report != "" { // after each experiment, so that a crash keeps what was measured
			faults = append(faults, updateReport(opts.report, head, slices.Concat(all, unmeasured(chosen[i+1:]))))
		}
		if errors.Is(context.Cause(ctx), context.Canceled) {
			break // interrupted by the user
		}
	}
	b.note("")
	b.note("%d figures of %d experiments in %s", len(all), len(chosen), time.Since(began).Round(time.Second))
	return errors.Join(faults...)
}

// build builds the programs that the experiments need. A failure loses only their figures.
func (b *bench) build(ctx context.Context, chosen []experiment) {
	if slices.ContainsFunc(chosen, experiment.needsTemporal) {
		b.note("building Temporal; the first build takes many minutes")
		b.temporal, b.temporalErr = buildTemporal(ctx)
	}
	if slices.ContainsFunc(chosen, func(e experiment) bool { return e.Programs }) {
		b.note("building the programs, and those of %s", previousRelease)
		b.releases, b.releasesErr = buildReleases(ctx, buildScript)
	}
	if slices.ContainsFunc(chosen, func(e experiment) bool { return e.Name == faultsName }) {
		b.note("building the programs with function tools")
		b.faultPrograms, b.faultProgramsErr = buildInRepository(ctx, buildFaultsScript)
	}
	ofRelease := []string{doReleaseFigure, callReleaseFigure, pythonDoReleaseFigure, pythonCallReleaseFigure}
	if slices.ContainsFunc(chosen, func(e experiment) bool { return slices.ContainsFunc(ofRelease, e.has) }) {
		b.note("building the benchmark of %s", previousRelease)
		b.releaseSteps, b.releaseStepsErr = buildReleases(ctx, buildStepsScript)
	}
	if slices.ContainsFunc(chosen, func(e experiment) bool { return e.Name == pythonName }) {
		b.note("installing the Python packages")
		b.python, b.pythonErr = installPython(ctx, "current", benchRequirements)
	}
}

// experimentLimit limits one experiment, so that a hang loses only its figures.
const experimentLimit = 15 * time.Minute

func (b *bench) experiment(ctx context.Context, e *experiment) ([]result, error) {
	whole := ctx
	ctx, cancel := context.WithTimeout(ctx, b.opts.time(experimentLimit+e.Extra, 2*time.Minute))
	defer cancel()
	r := newRecorder(e)
	b.faults = nil
	b.opts.loops, b.opts.once, b.opts.turns = e.Loops, e.Once, e.Turns
	ev, err := b.observed(ctx, func() error { return e.runRecovering(ctx, b, r) })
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
