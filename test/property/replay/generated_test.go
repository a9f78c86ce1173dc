//go:build suite

package replay_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

var tester = store.Actor{Name: "test", Reason: "test"}

func TestMain(m *testing.M) { pgtest.Main(m) }

func mustJSON[T any](value T) json.RawMessage {
	raw, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return raw
}

func fromJSON[T any](raw json.RawMessage) (value T) {
	if err := json.Unmarshal(raw, &value); err != nil {
		panic(err)
	}
	return value
}

const (
	// batchSize programs share a database. The first batch is the fixed set of seeds.
	batchSize = 40
	// inMemorySeeds are run in workflowtest alone, which is much cheaper.
	inMemorySeeds = 1000
	parallelism   = 30
	// perturbations is how many random timings must agree for a program to count as free of races.
	perturbations = 60
)

// A program's waits are multiples of a unit, and its steps should take no time in comparison. On a
// busy machine they do, so only a difference that remains with the longer units counts.
var units = []time.Duration{400 * time.Millisecond, 2 * time.Second, 8 * time.Second}

var modes = []mode{undisturbed, cached, replayed, interrupted, members, deployed, mixed, archived, purged}

// settings returns the first seed, and the time after which no further batch starts.
func settings(t *testing.T) (first uint64, until time.Time) {
	t.Helper()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("DURATION"), "0s"))
	if err != nil {
		t.Fatalf("DURATION: %v", err)
	}
	if duration > 0 && os.Getenv("SEED") == "" {
		first = uint64(time.Now().UnixMilli())
	}
	return first, time.Now().Add(duration)
}

// applies reports whether a mode can show anything about a program that the others cannot.
func (m mode) applies(p program) bool {
	switch m {
	case members:
		return has(p.Body, func(s statement) bool { return s.Kind == "child" })
	case archived:
		return members.applies(p) || purged.applies(p)
	case purged:
		return has(p.Body, func(s statement) bool { return s.Kind == "continue" })
	case deployed:
		return has(p.Body, func(s statement) bool { return s.Kind == "patch" || s.Kind == "typed" })
	}
	return true
}

// mustAgree reports whether a mode has to end like workflowtest. An interruption restarts timeouts,
// repeats failed steps, starts compensations and leaves signals behind.
func (m mode) mustAgree(p program) bool {
	if m == interrupted {
		return !has(p.Body, func(s statement) bool {
			return slices.Contains([]string{"scope", "group", "signal", "cards", "reminders"}, s.Kind) || s.Variant == "flaky" || s.Undo != ""
		})
	}
	return m != members && m != deployed && m != mixed
}

// tally counts trials by what could be checked.
type tally struct{ agreed, raced, invariantsOnly, repeated atomic.Int64 }

const disagreement = "all executions agree"

// attempt is a program in a mode, with what it violates.
type attempt struct {
	program
	mode mode
	seed uint64
	violations
}

// tryAll fills in the violations of the attempts. Those that differ from workflowtest are repeated
// with longer units, once the others no longer load the machine.
func (w *world) tryAll(attempts []*attempt, count *tally) {
	for _, unit := range units {
		var running errgroup.Group
		running.SetLimit(parallelism)
		for _, a := range attempts {
			if unit == units[0] || len(a.violations) > 0 && a.violations[0].rule == disagreement {
				running.Go(func() error {
					a.violations = w.try(a.program, a.mode, unit, count)
					return nil
				})
			}
		}
		running.Wait()
	}
}

func (w *world) try(p program, m mode, unit time.Duration, count *tally) violations {
	t, got, accepted := w.run(p, m, unit)
	v := append(checkEffects(t, got), t.mispredictions...)
	if last := got[len(got)-1]; last.Status == "blocked" || last.Status == "stuck" {
		w.cancelRest(t)
	} else if m != purged { // those checks read every journal
		v = append(v, w.checkLedgerOf(t, last, accepted)...)
	}
	if len(v) == 0 && !m.mustAgree(p) {
		count.invariantsOnly.Add(1)
	} else if len(v) == 0 {
		switch _, want := runInMemory(w.t, p, 0); {
		case reflect.DeepEqual(got, want):
			count.agreed.Add(1)
		case w.races(p, want):
			count.raced.Add(1)
		default:
			count.repeated.Add(1)
			v = violations{{disagreement, "-workflowtest +PostgreSQL:\n" + gocmp.Diff(want, got)}}
		}
	}
	if len(v) > 0 {
		v[0].detail += w.journal(t)
	}
	return v
}

// races reports whether small delays change how a program ends.
func (w *world) races(p program, want []ending) bool {
	racy, _ := w.racy.LoadOrStore(fmt.Sprint(p), sync.OnceValue(func() bool {
		for perturbation := range uint64(perturbations) {
			if _, got := runInMemory(w.t, p, perturbation+1); !reflect.DeepEqual(got, want) {
				return true
			}
		}
		return false
	}))
	return racy.(func() bool)()
}

// shrink simplifies a failed attempt for as long as it violates its first rule, or until the time is up.
func shrink(failed *attempt, tryAll func([]*attempt)) *attempt {
	rule := failed.violations[0].rule
	for limit := time.Now().Add(2 * time.Minute); time.Now().Before(limit); {
		var candidates []*attempt
		for _, p := range failed.smaller() {
			candidates = append(candidates, &attempt{program: p, mode: failed.mode, seed: failed.seed})
		}
		tryAll(candidates)
		i := slices.IndexFunc(candidates, func(a *attempt) bool { return len(a.violations) > 0 && a.violations[0].rule == rule })
		if i < 0 {
			break
		}
		failed = candidates[i]
	}
	return failed
}

func (a *attempt) String() string {
	return fmt.Sprintf("seed %d, %s, violates %q: %s\n%s", a.seed, a.mode, a.violations[0].rule, a.violations[0].detail, a.program)
}

// Not parallel: it needs the machine.
func TestGeneratedPrograms(t *testing.T) {
	first, until := settings(t)
	var count tally
	seed := first
	for ; !t.Failed() && (seed == first || time.Now().Before(until)); seed += batchSize {
		t.Run(fmt.Sprint("from seed ", seed), func(t *testing.T) { newWorld(t).runBatch(seed, &count) })
	}
	t.Logf("%d programs from seed %d: %d trials agreed with workflowtest, %d had a race, %d were checked only for invariants, %d were repeated",
		seed-first, first, count.agreed.Load(), count.raced.Load(), count.invariantsOnly.Load(), count.repeated.Load())
	if count.agreed.Load() < 2*count.raced.Load() {
		t.Error("too few trials could be compared")
	}
}

func (w *world) runBatch(first uint64, count *tally) {
	var attempts []*attempt
	for seed := first; seed < first+batchSize; seed++ {
		for _, m := range modes {
			if p := generate(seed); m.applies(p) {
				attempts = append(attempts, &attempt{program: p, mode: m, seed: seed})
			}
		}
	}
	w.tryAll(attempts, count)
	shrunk := map[string]bool{}
	for _, a := range attempts {
		switch {
		case len(a.violations) == 0:
		case shrunk[a.violations[0].rule]:
			w.t.Errorf("seed %d, %s, also violates %q", a.seed, a.mode, a.violations[0].rule)
		default:
			shrunk[a.violations[0].rule] = true
			w.t.Error(shrink(a, func(candidates []*attempt) { w.tryAll(candidates, &tally{}) }))
		}
	}
	checkLedger(w.t, w.scene)
	w.t.Logf("%d runs were archived, and %d purged", w.archivedRuns.Load(), w.purgedRuns.Load())
	if first == 1 && min(w.archivedRuns.Load(), w.purgedRuns.Load()) == 0 {
		w.t.Error("the fixed seeds must archive and purge runs")
	}
	w.t.Logf("parents received %d signals from their children, and children %d", w.toParents.Load(), w.toChildren.Load())
	if first == 1 && min(w.toParents.Load(), w.toChildren.Load()) == 0 {
		w.t.Error("the fixed seeds must signal parents and children")
	}
}

func TestGeneratedProgramsInMemory(t *testing.T) {
	t.Parallel()
	first, _ := settings(t)
	used := map[string]bool{}
	for seed := first; seed < first+inMemorySeeds && !t.Failed(); seed++ {
		// Every other program is perturbed, which decides its races differently.
		trial, endings := runInMemory(t, generate(seed), seed%2*seed)
		for function := range trial.used {
			used[function] = true
		}
		if v := checkEffects(trial, endings); len(v) > 0 {
			t.Error(shrink(&attempt{trial.program, inMemory, seed, v}, func(candidates []*attempt) {
				for _, a := range candidates {
					a.violations = checkEffects(runInMemory(t, a.program, seed%2*seed))
				}
			}))
		}
	}
	for _, function := range append(stepFunctions(t), "RetrySteps") {
		if !used[function] && !t.Failed() {
			t.Errorf("no generated program calls workflow.%s; add it to the grammar", function)
		}
	}
}
