//go:build suite

package operator_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	fixedSeeds  = 10
	parallelism = 2
)

func durationSetting(t *testing.T, name, fallback string) time.Duration {
	d, err := time.ParseDuration(cmp.Or(os.Getenv(name), fallback))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return d
}

// seeds returns the first seed, and how many run regardless of the duration.
func seeds(t *testing.T, duration time.Duration) (first, count uint64) {
	switch {
	case os.Getenv("SEED") != "":
		first, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64)
		if err != nil {
			t.Fatalf("SEED: %v", err)
		}
		return first, 1
	case duration > 0:
		return uint64(time.Now().UnixMilli()), 1
	}
	return 1, fixedSeeds
}

// tally counts what the trials have exercised.
type tally struct {
	mu                            sync.Mutex // guards all below
	commands, actions, exceptions map[string]int
	effects, lostEffects          int
	familySignals                 int64
	// undos counts by decision, and previews by the verb of the cancellation.
	undos, previews map[string]int
}

func (c *tally) add(t *trial) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, n := range t.accepted {
		c.commands[name] += n
	}
	for _, action := range slices.Concat(t.taken.Rounds...) {
		verb, rest, _ := strings.Cut(action, " ")
		if siteActions[verb] == nil {
			verb = rest
		}
		c.actions[verb]++
	}
	for _, v := range t.violations() {
		c.exceptions[cmp.Or(v.exception(), "none")]++
	}
	for _, j := range t.jobs {
		for _, undo := range j.undos() {
			c.undos[cmp.Or(j.decisionBehind(undo).kind, "none")]++
		}
	}
	for _, e := range t.history.where(func(e event) bool { return e.preview != nil }) {
		c.previews[e.verb]++
		c.previews["listed by "+e.verb] += len(e.preview.steps)
	}
	c.familySignals += t.familySignals
	c.effects += len(t.history.where(event.isEffect))
	c.lostEffects += len(t.history.where(func(e event) bool { return e.isEffect() && e.lostAt > 0 }))
}

// Not parallel: it needs the machine.
func TestGeneratedOperators(t *testing.T) {
	duration, shrinkLimit := durationSetting(t, "DURATION", "0s"), durationSetting(t, "SHRINK", "2m")
	first, count := seeds(t, duration)
	total := tally{commands: map[string]int{}, actions: map[string]int{}, exceptions: map[string]int{}, undos: map[string]int{}, previews: map[string]int{}}
	var running sync.WaitGroup
	slots, next := make(chan struct{}, parallelism), first
	for began := time.Now(); ; next++ {
		slots <- struct{}{}
		if next >= first+count && time.Since(began) >= duration || t.Failed() && shrinkLimit > 0 {
			break
		}
		seed := next
		running.Go(func() {
			for _, kind := range kindsOf(seed) {
				t.Run(strings.TrimSpace(fmt.Sprint("seed ", seed, " ", kind)), func(t *testing.T) { runSeed(t, seed, kind, shrinkLimit, &total) })
			}
			<-slots
		})
	}
	running.Wait()
	t.Logf("%d seeds from %d: %d effects, %d of them in a lost history, %d signals within families\nactions: %v\nundos: %v\npreviews: %v\nexceptions: %v",
		next-first, first, total.effects, total.lostEffects, total.familySignals, total.actions, total.undos, total.previews, total.exceptions)
	if count != fixedSeeds || os.Getenv("ONLY") != "" || t.Failed() {
		return
	}
	if total.lostEffects < total.effects/10 {
		t.Error("the restores lost too few effects")
	}
	if total.familySignals == 0 {
		t.Error("no family exchanged a signal")
	}
	for _, kind := range []string{byCompensate, byFail, byCallError, byCancel, byDeadline} {
		if total.undos[kind] == 0 {
			t.Errorf("no undo followed the decision %q", kind)
		}
	}
	if total.previews["listed by cancel"] == 0 || total.previews["listed by "+keepEffects] == 0 {
		t.Error("the previews of one kind of cancellation listed nothing")
	}
	for _, c := range changes {
		if c.omitted == "" && c.command != "" && total.commands[c.command] == 0 {
			t.Errorf("no generated operator succeeded with %q", c.command)
		}
	}
}

// kindsOf returns the kinds of scenario that a seed gives. The default kind is "".
func kindsOf(seed uint64) []string {
	if only := os.Getenv("ONLY"); only != "" {
		return []string{only}
	}
	kinds := []string{map[uint64]string{6: "advice", 7: "changes", 8: idleOperator, 9: pastingOperator, 0: "inputs"}[seed%fixedSeeds]}
	if n := seed % fixedSeeds; n == 3 || n == 4 {
		kinds = append(kinds, "undos")
	}
	return kinds
}

// runSeed reports the first violation of each job, and shrinks that of the first.
func runSeed(t *testing.T, seed uint64, kind string, shrinkLimit time.Duration, total *tally) {
	var s scenario
	switch kind {
	case "":
		s = generate(seed)
	case "advice":
		s = generateAdvised(seed)
	case "changes":
		s = generateChanges(seed)
	case "inputs":
		s = generateInputs(seed)
	case "undos":
		s = generateUndos(seed)
	case idleOperator, pastingOperator:
		s = generateCareless(seed, kind)
	default:
		t.Fatalf("ONLY must be advice, changes, idle, inputs, paste or undos, not %q", kind)
	}
	for i := range len(s.Jobs) {
		if i%4 < 2 { // independent of deriveIDs, which takes the even jobs
			s.Jobs[fmt.Sprint("job", i)].addTalk()
		}
	}
	if os.Getenv("JOB") != "" {
		s = s.only(os.Getenv("JOB"))
	}
	var tr *trial
	if !t.Run("trial", func(t *testing.T) { tr = runTrial(t, s) }) {
		return
	}
	total.add(tr)
	failures := filter(tr.violations(), func(v violation) bool { return v.exception() == "" })
	for _, v := range slices.CompactFunc(failures, func(a, b violation) bool { return a.name == b.name }) {
		t.Errorf("seed %d: %s", seed, shrinkViolation(t, tr.taken, v, shrinkLimit))
		shrinkLimit = 0
	}
}
