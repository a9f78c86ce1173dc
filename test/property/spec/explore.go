package spec

import (
	"hash/maphash"
	"slices"
)

// step is one transition of a model.
type step struct {
	name string
	// outcome is what the database answered, or the reason that tools.Converge gave.
	outcome string
	// call and actor say who takes the step.
	call, actor int8
	// fault marks what a healthy system does not do: a loss, a crash, a pause, a refusal or an operator's intervention.
	fault bool
}

// machine is a model with states of type S.
type machine[S comparable] interface {
	// next emits the faults of s, or else its healthy steps. Always taking the first healthy step must starve nobody.
	next(s S, faults bool, emit func(step, S))
	// violation returns the safety property that s breaks, or "".
	violation(s S) string
	// mayRest reports whether s may last for ever.
	mayRest(s S) bool
}

const neverRests = "it neither ends nor reaches an operator"

// noState is the parent of the first state, and the successor of a state that is not expanded.
const noState = -1

// graph has the states that a model can reach, in the order of the faults that they need.
type graph[S comparable] struct {
	machine[S]

	states []S
	// For each state, parent is the one before it, and successor the one after its first healthy step.
	parent, successor []int32
	// index finds a state by its 64-bit hash. Among 10 million states, two collide with a probability of 3 in a million.
	index map[uint64]int32
	seed  maphash.Seed
	// visit, if not nil, is called for each step.
	visit func(from int32, s *S, by step)

	// faults is the number of faults that was explored. If complete is set, no number of faults reaches another state.
	faults   int
	complete bool
	// violations has the first state that breaks each property, which is one with the fewest faults.
	violations map[string]int32
}

// explore visits every state that at most maxFaults faults can reach from the zero state. A negative number is no limit.
func explore[S comparable](m machine[S], maxFaults int, visit func(from int32, s *S, by step)) *graph[S] {
	g := &graph[S]{machine: m, index: map[uint64]int32{}, seed: maphash.MakeSeed(), visit: visit, violations: map[string]int32{}}
	var start S
	g.add(start, noState)
	// The states from first on need exactly g.faults faults.
	for first := int32(0); ; g.faults++ {
		for i := first; i < g.size(); i++ {
			g.expand(i, false)
		}
		g.checkProgress(first)
		if g.faults == maxFaults {
			return g
		}
		for end := g.size(); first < end; first++ {
			g.expand(first, true)
		}
		if first == g.size() {
			g.complete = true
			return g
		}
	}
}

func (g *graph[S]) size() int32 { return int32(len(g.states)) }

// add returns the number of a state, which it stores if it is new.
func (g *graph[S]) add(s S, parent int32) int32 {
	hash := maphash.Comparable(g.seed, s)
	i, known := g.index[hash]
	if !known {
		i = g.size()
		g.index[hash] = i
		g.states = append(g.states, s)
		g.parent = append(g.parent, parent)
		g.successor = append(g.successor, noState)
	}
	return i
}

func (g *graph[S]) expand(from int32, faults bool) {
	s := g.states[from]
	if what := g.violation(s); what != "" {
		g.report(what, from)
		return
	}
	g.next(s, faults, func(by step, to S) {
		if g.visit != nil {
			g.visit(from, &s, by)
		}
		i := g.add(to, from)
		if !faults && g.successor[from] == noState {
			g.successor[from] = i
		}
	})
}

// checkProgress follows the healthy steps from each state since first. Such a walk ends in a cycle,
// which is what the system does for ever once the faults stop.
func (g *graph[S]) checkProgress(first int32) {
	// walk has, for each of those states, the start of the walk that has passed it.
	walk := slices.Repeat([]int32{noState}, int(g.size()-first))
	for start := first; start < g.size(); start++ {
		i := start
		for ; i >= first && walk[i-first] == noState; i = g.successor[i] {
			walk[i-first] = start
		}
		if metItself := i >= first && walk[i-first] == start; metItself {
			g.checkCycle(i)
		}
	}
}

func (g *graph[S]) checkCycle(entry int32) {
	for i := g.successor[entry]; ; i = g.successor[i] {
		if !g.mayRest(g.states[i]) {
			g.report(neverRests, i)
		}
		if i == entry {
			return
		}
	}
}

func (g *graph[S]) report(what string, state int32) {
	if _, known := g.violations[what]; !known {
		g.violations[what] = state
	}
}

// move is a step with the states around it.
type move[S any] struct {
	step

	from, to S
}

// trace returns the moves that lead to a state.
func (g *graph[S]) trace(to int32) (moves []move[S]) {
	for ; g.parent[to] != noState; to = g.parent[to] {
		m := move[S]{from: g.states[g.parent[to]], to: g.states[to]}
		for _, faults := range []bool{false, true} {
			g.next(m.from, faults, func(by step, s S) {
				if s == m.to && m.name == "" {
					m.step = by
				}
			})
		}
		moves = append(moves, m)
	}
	slices.Reverse(moves)
	return moves
}
