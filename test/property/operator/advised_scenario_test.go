//go:build suite

package operator_test

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

var advisedVerbs = []string{"attend", "approve-listed", "retry-as-advised", "submit-again", "send", "send-again"}

// generateAdvised returns a scenario for an operator who only follows advice.
func generateAdvised(seed uint64) scenario {
	const jobs, rounds = 40, 9
	g := generator{Rand: rand.New(rand.NewPCG(seed, 1))}
	s := scenario{Jobs: map[string]job{}, Rounds: make([][]string, rounds), Advised: true}
	for i := range jobs {
		name := fmt.Sprint("job", i)
		s.Jobs[name] = g.advisedJob()
		if i%2 == 0 {
			s.Jobs[name].deriveIDs()
		}
		start := []int{0, 1, 1, 1, 2, 5}[g.IntN(6)]
		s.Rounds[start] = append(s.Rounds[start], name+" submit")
		for round := start + 1; round < rounds; round++ {
			s.Rounds[round] = append(s.Rounds[round], name+" signal attend"+g.pick("", " retry-as-advised"))
		}
	}
	// The backup has tasks that have not started, or calls in flight.
	if g.chance(60) {
		s.Rounds[1] = slices.Concat([]string{"pause " + wholeQueue}, s.Rounds[1], []string{"backup", "resume " + wholeQueue})
	} else {
		s.Rounds[1] = append(s.Rounds[1], "backup")
	}
	last := 2 + g.IntN(3)
	s.Rounds[last] = append(s.Rounds[last], g.pick("restore", "restore late"))
	return s
}

func (g *generator) advisedJob() job {
	j := g.job()
	for j.clientRepeats() {
		j = g.job()
	}
	j.Chained = g.chance(50)
	g.adaptSteps(j.Kind, j.Steps)
	return j
}

// adaptSteps removes the races with timers and signals. A restored run may decide them otherwise, which no advice can prevent.
func (g *generator) adaptSteps(kind string, steps []script.Step) {
	for i := range steps {
		s := &steps[i]
		if s.Kind == script.Abandon {
			*s = script.Step{ID: s.ID, Kind: script.Wait}
		}
		g.adaptSteps(kind, s.Steps)
		if s.Tool != "" && kind != agentJob && g.chance(25) {
			s.Tool = "parcel"
		}
		if s.Undo != "" && g.chance(30) {
			s.Undo = "recall"
		}
		if s.Fault == unauthorized {
			s.Fault = g.pick(loseResponse, refuseOnce)
		}
		if s.UndoFault == unauthorized {
			s.UndoFault = loseResponse
		}
		s.Timeout = false
		s.Rollback = kind == familyJob && s.Tool != "" && g.chance(50)
	}
}

// judgeAdvice drops what callers were told after a failure that a restore has lost,
// because such a call can succeed the second time. A repeat always counts.
func (j *activeJob) judgeAdvice(found []violation) []violation {
	failures := filter(j.events(), func(e event) bool { return e.kind == rejected || e.is("deny", "cancel") })
	return filter(found, func(v violation) bool {
		return !slices.Contains([]string{successHolds, undoneHolds, noEffectHolds}, v.rule) || !slices.ContainsFunc(failures, func(f event) bool {
			return slices.ContainsFunc(j.events(), func(e event) bool { return e.kind == executed && e.request == f.request && f.lostBefore(e) })
		})
	})
}
