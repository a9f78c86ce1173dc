//go:build suite

package operator_test

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// generateUndos returns families that have much to undo, and that crash, meet outages or are cancelled. An odd seed has a restore.
func generateUndos(seed uint64) scenario {
	const jobs, rounds = 40, 8
	g := generator{Rand: rand.New(rand.NewPCG(seed, 4))}
	s := scenario{Jobs: map[string]job{}, Rounds: make([][]string, rounds)}
	restores := seed%2 == 1
	for i := range jobs {
		name, j := fmt.Sprint("job", i), g.undoJob()
		// A deadline goes on during a restore, and would end a run before it has caught up.
		if !restores && g.chance(15) {
			j.DeadlineSeconds = 2 + g.IntN(5)
		}
		if i%2 == 0 {
			j.deriveIDs()
		}
		s.Jobs[name] = j
		start := g.IntN(3)
		s.Rounds[start] = append(s.Rounds[start], name+" submit")
		for round := start + 1; round < rounds; round++ {
			s.Rounds[round] = append(s.Rounds[round], name+g.undoVerbs())
		}
	}
	if restores {
		g.addSiteActions(s.Rounds)
		return s
	}
	// Some cancellations find unsent calls, and undos that have started.
	for _, tool := range []string{g.pick(callTools...), g.pick(undoTools...)} {
		s.Rounds[0] = slices.Insert(s.Rounds[0], 0, "pause "+tool)
		s.Rounds[3] = append(s.Rounds[3], "resume "+tool)
	}
	return s
}

func (g *generator) undoVerbs() (list string) {
	for _, verb := range []struct {
		name    string
		percent int
	}{{"cancel", 15}, {keepEffects, 15}, {"continue", 30}, {"fix", 50}, {"continue", 60}} {
		if g.chance(verb.percent) {
			list += " " + verb.name
		}
	}
	return list + g.verbs()
}

func (g *generator) undoJob() job {
	g.steps = 0
	j := job{Kind: familyJob, Slow: g.chance(40), Attempts: 2 + g.IntN(2)}
	j.Steps = g.undoSteps(0)
	if g.chance(15) {
		j.Steps = slices.Insert(j.Steps, 1, script.Step{ID: g.id(), Kind: script.Continue})
	}
	if g.chance(70) {
		wait := script.Step{ID: g.id(), Kind: script.Wait}
		if g.chance(25) {
			wait.Kind, wait.Steps, wait.Independent = script.Abandon, g.undoSteps(1), g.chance(50)
		}
		j.Steps = append(j.Steps, wait)
	}
	if g.chance(20) {
		j.Steps = append(j.Steps, script.Step{ID: g.id(), Kind: script.Fail})
	}
	return j
}

// undoSteps returns calls and children, sometimes with a step among them that crashes, meets an outage or fails.
func (g *generator) undoSteps(depth int) (steps []script.Step) {
	for range []int{2, 1, 1}[depth] + g.IntN(2) {
		if depth < 2 && g.chance(40) {
			child := script.Step{ID: g.id(), Kind: script.Child, Optional: g.chance(25), Independent: g.chance(60)}
			child.Steps = g.undoSteps(depth + 1)
			steps = append(steps, child)
			continue
		}
		call := script.Step{ID: g.id(), Tool: g.pick("charge", "charge", "book", "order", "post", g.pick(callTools...)), Fault: g.fault(12)}
		if g.chance(85) {
			call.Undo, call.UndoFault, call.Revert = g.pick(undoTools...), g.fault(8), g.chance(8)
		}
		steps = append(steps, call)
	}
	switch {
	case g.chance([]int{45, 20, 20}[depth]):
		read := script.Step{ID: g.id(), Kind: script.Read, Fault: g.pick(crash, crash, crash, outage, outage, outage, outageWithCrash)}
		read.OneAttempt = read.Fault == outage && g.chance(50)
		steps = slices.Insert(steps, max(g.IntN(len(steps)+1), g.IntN(len(steps)+1)), read)
	case depth > 0 && g.chance(8):
		steps = append(steps, script.Step{ID: g.id(), Kind: script.Fail})
	}
	return steps
}
