//go:build suite

package operator_test

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// inputTools have a key, a lookup, both or neither. Half have a key, because only then can a question offer "send".
var inputTools = []string{"label", "label", "book", "parcel", "post", "mail"}

// generateInputs returns a scenario in which timeouts, new signals and ticks compete with the repeats of lost signals.
// The timeouts are spread over the whole trial, so each phase has some at any speed of the machine.
func generateInputs(seed uint64) scenario {
	const jobs, schedules = 60, 2
	g := generator{Rand: rand.New(rand.NewPCG(seed, 3))}
	s := scenario{Jobs: map[string]job{}, Advised: true, Rounds: [][]string{{}, {"after 2s"}, {"backup"}, {}, {"after 3s"}, {}, {}, {}}}
	const firstLost, lastLost = 3, 5
	for i := range jobs {
		name := fmt.Sprint("job", i)
		j := g.timedJob()
		if i < schedules {
			j = job{Kind: scheduleJob, Steps: []script.Step{{ID: "s1", Kind: script.Tick, Tool: g.pick(inputTools...)}}}
		} else if g.chance(20) {
			j.Steps, j.Eager = []script.Step{{ID: "s1", Kind: script.Loop, Tool: g.pick(inputTools...), Times: 3 + g.IntN(3)}}, true
		}
		s.Jobs[name] = j
		start := g.IntN(2)
		s.Rounds[start] = append(s.Rounds[start], name+" submit")
		for round := start + 1; round < len(s.Rounds); round++ {
			if round >= firstLost && g.chance(35) || g.chance(10) {
				s.Rounds[round] = append(s.Rounds[round], name+g.pick(" send", " send", " send", " send-again send"))
			}
		}
	}
	restore := g.pick("restore", "restore 10s", "restore 10s")
	if g.chance(50) {
		s.Rounds[lastLost] = append(s.Rounds[lastLost], restore) // calls are in flight
	} else {
		s.Rounds[lastLost+1] = slices.Insert(s.Rounds[lastLost+1], 0, restore)
	}
	return s
}

// timedJob returns an order that is shipped if its payment comes in time, and refunded otherwise.
func (g *generator) timedJob() job {
	g.steps = 0
	j := job{Kind: g.pick(planJob, timedJob, timedJob), Slow: g.chance(60), Dated: g.chance(30), Eager: g.chance(50), Resends: g.chance(40)}
	if j.Kind == planJob {
		j.Steps = []script.Step{{ID: g.id(), Tool: "charge", Undo: g.pick("label", "refund", "recall", "void")}}
	}
	if g.chance(30) {
		j.Steps = append(j.Steps, script.Step{ID: g.id(), Kind: script.Expect}) // the timeout may then begin after the backup
	}
	wait := script.Step{Kind: script.Expect}
	if j.Kind == timedJob && g.chance(40) {
		wait = script.Step{Kind: script.Delegate, Steps: []script.Step{{ID: g.id(), Kind: script.Expect}}}
		if g.chance(50) {
			wait.Steps = g.paths(j.Kind, script.Step{Kind: script.Expect})
		}
	}
	j.Steps = append(j.Steps, g.paths(j.Kind, wait)...)
	if g.chance(50) {
		j.Steps = append(j.Steps, script.Step{ID: g.id(), Kind: script.Wait}) // the task then accepts a late payment
	}
	return j
}

// paths gives a wait a timeout, and adds a call for each of its ends. A plan fails at a timeout, so its undo is the late path.
func (g *generator) paths(kind string, wait script.Step) []script.Step {
	wait.ID, wait.TimeoutSeconds = g.id(), 1+g.IntN(14)
	steps := []script.Step{wait, {ID: g.id(), Tool: g.pick(inputTools...), After: wait.ID}}
	if kind == planJob {
		return steps
	}
	return append(steps, script.Step{ID: g.id(), Tool: g.pick(inputTools...), After: wait.ID, Late: true})
}
