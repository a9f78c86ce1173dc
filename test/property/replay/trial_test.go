//go:build suite

package replay_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// mode is a way to run a program. A task that has failed is retried in every mode.
type mode string

const (
	inMemory mode = "workflowtest"
	// undisturbed has the default settings. cached parks at every wait and resumes from the cache.
	undisturbed mode = "undisturbed"
	cached      mode = "cached"
	// replayed loses its execution after every write, by a park or a takeover.
	replayed mode = "replayed"
	// interrupted is cancelled and retried after each step of its task.
	interrupted mode = "interrupted"
	// members first retries each member of the family that has not succeeded.
	members mode = "members"
	// deployed changes from release 1 to 2 in the middle.
	deployed mode = "deployed"
	// mixed is interrupted in a fleet of both releases, where release 2 also renames every call and child.
	mixed mode = "mixed"
	// archived and purged are parked after every write, and lose finished runs before each execution.
	archived mode = "archived"
	purged   mode = "purged"
)

func (m mode) queue() string { return fmt.Sprint(m) }

// These are in units. Tools take no time, except that slow stays in flight, late stays unsent and
// lost stays unknown. flaky rejects the first request of an intent, and refused rejects all. once is as
// slow as slow. All its calls carelessly have the same intent, so only once_within prevents duplicates.
const (
	slowUnits = 2
	lateUnits = 3
	lostUnits = 2
)

var toolNames = []string{"quick", "slow", "late", "lost", "flaky", "refused", "once"}

const sharedIntent = "shared"

// byHand is the question that asks an operator to make the effect that its signal is named after.
const byHand = "Pay by hand, then confirm."

// trial is one program in one mode, with its outside world.
type trial struct {
	program
	name string
	mode mode
	unit time.Duration
	// perturbation seeds small random delays. 0 means none.
	perturbation uint64
	// onBegin, if not nil, is called at the start of each execution.
	onBegin func(protocol.RunID)
	// mayBlock reports that every blocked run has the reason of forkedSQL, or one that matches noDecision.
	mayBlock atomic.Bool
	// mismatch says why workflowtest has stopped at a block.
	mismatch string
	// repaired is set once no tool or local step fails any more.
	repaired atomic.Bool
	// mispredictions has the differences between a retry and its dry run.
	mispredictions violations

	mu      sync.Mutex // guards the fields below
	release int
	writes  int
	// switches counts how often a run of a mixed trial has changed its release. blocks counts the
	// releases that it has been blocked by since its last write.
	switches, blocks map[protocol.RunID]int
	used             map[string]bool
	cured            map[string]bool
	toCure           map[protocol.RunID][]string
	declined         map[string]bool
	effects          []request
}

func newTrial(p program, name string, m mode, unit time.Duration) *trial {
	t := &trial{
		program: p, name: name, mode: m, unit: unit, release: 2,
		used: map[string]bool{}, cured: map[string]bool{}, toCure: map[protocol.RunID][]string{}, declined: map[string]bool{},
		switches: map[protocol.RunID]int{}, blocks: map[protocol.RunID]int{},
	}
	if m == deployed {
		t.release = 1
	}
	return t
}

func (t *trial) input() job { return job{Trial: t.name, Path: "r", Body: t.Body} }

func (t *trial) locked(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// begin returns the release that executes a run.
func (t *trial) begin(run protocol.RunID) (release int) {
	if t.onBegin != nil {
		t.onBegin(run)
	}
	t.locked(func() {
		release = t.release
		if t.mode == mixed {
			t.switches[run] = cmp.Or(t.switches[run], 1+t.choice(len(t.switches)+100))
			release = 1 + t.switches[run]%2
		}
	})
	return release
}

// choice returns a small number that depends only on the program and n.
func (t *trial) choice(n int) int {
	return int(crc32.ChecksumIEEE(fmt.Append(nil, n, t.program)) % 60)
}

// use records that the program has called an exported function.
func (t *trial) use(function string) { t.locked(func() { t.used[function] = true }) }

func (t *trial) healed(path string) (healed bool) {
	t.locked(func() { healed = t.cured[path] })
	return healed
}

func (t *trial) heal(paths []string) {
	t.locked(func() {
		for _, path := range paths {
			t.cured[path] = true
		}
	})
}

// returned heals the flaky steps of a run once its error is stored.
func (t *trial) returned(run protocol.RunID, flaked []string) {
	t.locked(func() { t.toCure[run] = flaked })
	if t.mode == inMemory {
		t.attemptEnded(run)
	}
}

func (t *trial) attemptEnded(run protocol.RunID) {
	var flaked []string
	t.locked(func() { flaked = t.toCure[run] })
	t.heal(flaked)
}

func (t *trial) timeInFlight(tool string) time.Duration {
	if tool == "slow" || tool == "once" {
		return slowUnits * t.unit
	}
	return 0
}

// serve is the remote service. It reports whether the request has taken effect.
func (t *trial) serve(tool string, req request) (accepted bool) {
	t.locked(func() {
		accepted = t.repaired.Load() || tool != "refused" && (tool != "flaky" || t.declined[req.Intent])
		if accepted {
			t.effects = append(t.effects, req)
		}
		t.declined[req.Intent] = true
	})
	return accepted
}

// counts returns the number of effects of each intent.
func (t *trial) counts() map[string]int {
	counts := map[string]int{}
	t.locked(func() {
		for _, e := range t.effects {
			counts[e.Intent]++
		}
	})
	return counts
}

var noiseSeed = maphash.MakeSeed()

// noise returns a delay that is the same on every replay.
func (t *trial) noise(input []byte, id string) time.Duration {
	n := maphash.String(noiseSeed, fmt.Sprint(t.perturbation, id, string(input))) % 1000
	// Mostly short, sometimes long, so that either side of a race can win.
	return t.unit / 10 * time.Duration(n*n*n) / 1e9
}

// ending is how the task ended, before or after its retry.
type ending struct {
	// Status is that of the run, or "blocked", or "refused" for a retry.
	Status  string
	Report  report
	Effects []string
}

func (t *trial) ending(status string, result report) ending {
	if status == "blocked" {
		return ending{Status: status} // workflowtest stops there, and the rest of the family does not
	}
	return ending{status, result, slices.Sorted(maps.Keys(t.counts()))}
}

// recorder is a test that keeps its fatal message.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// noDecision matches the reasons for which a run is blocked because its error may not start the program's undos.
const noDecision = `went on after a step's error|is no decision|ended without a decision`

func (p program) hasUndo() bool { return has(p.Body, func(s statement) bool { return s.Undo != "" }) }

// runInMemory runs a program in workflowtest.
func runInMemory(tb testing.TB, p program, perturbation uint64) (t *trial, endings []ending) {
	t = newTrial(p, "memory", inMemory, time.Hour)
	t.perturbation = perturbation
	rec := &recorder{TB: tb}
	root := interpreter(func(string) *trial { return t })
	env := workflowtest.New(rec, root)
	env.SkipReplay, env.FuncTools = perturbation != 0, true
	for _, tool := range toolNames {
		serve := func(req request) (request, error) {
			if !t.serve(tool, req) {
				return req, functool.Reject("no")
			}
			return req, nil
		}
		workflowtest.Stub(env, tool, serve)
		if tool == "lost" {
			workflowtest.Stub(env, tool, func(req request) (request, error) { return req, errors.New("connection reset") })
			workflowtest.Reconcile(env, tool, lostUnits*t.unit, serve)
		}
		delay, backlog := t.timeInFlight(tool), map[string]time.Duration{"late": lateUnits * t.unit}[tool]
		if perturbation != 0 {
			delay, backlog = delay+t.noise(nil, "delay "+tool), backlog+t.noise(nil, "backlog "+tool)
		}
		env.Delay(tool, delay)
		env.Backlog(tool, backlog)
	}
	env.OnceWithin("once", "/Intent", 10_000*t.unit)
	for i, s := range p.Signals {
		if i%2 == 1 {
			workflowtest.Send(env, time.Duration(s.At*float64(t.unit)), workflow.Signal[json.RawMessage](s.Name), json.RawMessage(misfit))
		}
		for range 2 {
			workflowtest.Request(env, time.Duration(s.At*float64(t.unit)), numberRequest(s.Name), fmt.Sprint("key", i), i+1)
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		raw, err := env.RunJSON(root, mustJSON(t.input()))
		if err == nil {
			endings = append(endings, t.ending("succeeded", fromJSON[report](raw)))
			return
		}
		endings = append(endings, t.ending("failed", report{}))
		t.retryFailure(t.retryInMemory(env), func(end ending) { endings = append(endings, end) })
	})
	running.Wait()
	switch {
	case strings.Contains(rec.message, "code does not fit the journal"):
		endings, t.mismatch = append(endings, ending{Status: "blocked"}), rec.message
	case regexp.MustCompile(noDecision).MatchString(rec.message):
		endings, t.mismatch = append(endings, ending{Status: "blocked"}), rec.message
		t.mayBlock.Store(t.hasUndo())
	case rec.message != "":
		endings = append(endings, ending{Status: rec.message})
	}
	return t, endings
}

func (t *trial) retryInMemory(env *workflowtest.Env) retrier {
	return func(steps *[]protocol.StepID) (ending, error) {
		retry := workflowtest.Retry[report]
		if steps != nil {
			retry = func(env *workflowtest.Env) (report, error) { return workflowtest.RetrySteps[report](env, *steps...) }
		}
		result, err := retry(env)
		if errors.Is(err, protocol.ErrNotAllowed) {
			return ending{}, err
		}
		return t.ending(map[bool]string{true: "succeeded", false: "failed"}[err == nil], result), nil
	}
}
