//go:build suite

package replay_test

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"slices"
)

// statement is a node of a generated program. Which fields count depends on Kind.
type statement struct {
	Kind string
	// Variant selects a tool, a fault or a way to wait.
	Variant string `json:",omitempty"`
	// N is a duration in units, or selects one of several equivalent functions.
	N int `json:",omitempty"`
	// OnError is return (the default), handle, collect, fallback or reword.
	OnError string `json:",omitempty"`
	// Undo gives a call a compensation: plain or inherited. After says what then happens to the
	// compensation of a call or child: compensate or discharge.
	Undo, After string `json:",omitempty"`
	// Told makes the parent send two signals to a child in Futures.
	Told bool `json:",omitempty"`
	// Futures are started before Body runs, and awaited after it.
	Futures, Body []statement `json:",omitempty"`
}

type program struct {
	Body []statement
	// Signals are sent to the task.
	Signals []timedSignal `json:",omitempty"`
}

type timedSignal struct {
	Name string
	// At is in units after the task's creation.
	At float64
}

// misfit precedes each second signal of a program, which then corrects it.
const misfit = `{"data": "none", "reply_to": "reply.none"}`

func (p program) String() string {
	text, _ := json.Marshal(p)
	return string(text)
}

// has reports whether any statement matches.
func has(list []statement, match func(statement) bool) bool {
	return slices.ContainsFunc(list, func(s statement) bool { return match(s) || has(s.Futures, match) || has(s.Body, match) })
}

// maxFutures is the size of the largest group.
const maxFutures = 3

type generator struct {
	*rand.Rand
	// left bounds the size of the program.
	left int
}

func generate(seed uint64) program {
	g := &generator{rand.New(rand.NewPCG(seed, 0)), 10}
	p := program{Body: g.workflow(3)}
	if seed%3 == 0 {
		// These have their own random numbers, so they do not change the rest of a seed's program.
		p.Body = (&generator{Rand: rand.New(rand.NewPCG(seed, 1))}).withFamilySignals(p.Body)
	}
	if g.IntN(8) == 0 {
		p.Body = slices.Insert(p.Body, 0, statement{Kind: "reminders", OnError: "handle"})
	} else if g.IntN(20) == 0 {
		// Chance alone rarely gives waits that each end in time, but together outlast their scope.
		wait := statement{Kind: "signal", Variant: "a"}
		p.Body = slices.Insert(p.Body, 0, statement{Kind: "scope", N: 3, OnError: "handle", Body: []statement{wait, wait}})
		p.Signals = []timedSignal{{"a", 1.75}, {"a", 3.9}}
		return p
	}
	for range g.IntN(4) {
		p.Signals = append(p.Signals, timedSignal{g.pick("a", "b"), []float64{0, 0, 1.75, 3.25}[g.IntN(4)]})
	}
	return p
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// workflow is the body of a task. Only its last statement can continue as new or fail.
func (g *generator) workflow(depth int) []statement {
	body := g.block(depth)
	switch g.IntN(8) {
	case 0, 1:
		g.left++
		next := g.workflow(depth - 1)
		if g.IntN(2) == 0 {
			// Chance alone rarely leaves a child running across a continuation that then fails.
			child := statement{Kind: "child", Body: []statement{g.of("sleep", 0), g.of("call", 0)}}
			body = append(body, statement{Kind: "group", Variant: "forget", Futures: []statement{child}})
			next = slices.Insert(next, 0, statement{Kind: "call", Variant: "flaky"})
		}
		body = append(body, statement{Kind: "continue", Body: next})
	case 2:
		body = append(body, statement{Kind: "fail"})
	}
	return body
}

func (g *generator) block(depth int) []statement {
	list := []statement{g.statement(depth)}
	for len(list) <= depth && g.left > 0 && g.IntN(4) > 0 {
		list = append(list, g.statement(depth))
	}
	return list
}

func (g *generator) statement(depth int) statement {
	kinds := []string{"call", "call", "call", "do", "do", "sleep", "signal", "local", "patch", "typed", "cards"}
	g.left--
	if depth > 0 && g.left > 0 {
		kinds = append(kinds, "child", "child", "scope", "scope", "scope", "defer", "defer", "group", "group", "group", "group")
	}
	s := g.of(g.pick(kinds...), depth)
	s.OnError = g.pick("", "", "", "handle", "collect", "collect", "fallback", "fallback", "reword")
	return s
}

func (g *generator) of(kind string, depth int) statement {
	s := statement{Kind: kind, N: g.IntN(3)}
	switch kind {
	case "call":
		s.Variant = g.pick("quick", "quick", "quick", "slow", "late", "lost", "flaky", "flaky", "refused", "once", "once")
		if s.Variant == "once" {
			break
		}
		s.Undo = g.pick("", "", "", "", "plain", "inherited")
		if s.Undo != "" {
			s.After = g.pick("", "", "compensate", "discharge")
		}
	case "do":
		s.Variant = g.pick("", "flaky", "flaky", "broken", "poll")
	case "sleep":
		s.N = 1 + g.IntN(2)
	case "signal":
		s.Variant = g.pick("a", "b")
	case "child":
		s.Body, s.After = g.workflow(depth-1), g.pick("", "", "compensate", "compensate", "discharge")
	case "scope":
		s.Variant, s.Body = g.pick("", "cause", "loop", "nested", "long", "explicit"), g.block(depth-1)
	case "defer":
		s.Body = g.block(depth - 1)
	case "group":
		s.Variant = g.pick("each", "all", "join", "select", "select", "first", "cancel", "siblings", "or-error", "or-error", "forget", "forget")
		for range 1 + g.IntN(maxFutures) {
			g.left--
			s.Futures = append(s.Futures, g.of(g.pick("call", "call", "child", "child", "child", "sleep", "signal"), depth))
		}
		if g.IntN(3) == 0 {
			s.Body = g.block(depth - 1)
		}
	}
	return s
}

// smaller returns the programs that one simplification of p gives.
func (p program) smaller() (programs []program) {
	for _, body := range smallerBlocks(p.Body) {
		programs = append(programs, program{body, p.Signals})
	}
	for i := range p.Signals {
		programs = append(programs, program{p.Body, slices.Delete(slices.Clone(p.Signals), i, i+1)})
	}
	slices.SortStableFunc(programs, func(a, b program) int { return cmp.Compare(len(a.String()), len(b.String())) })
	return programs
}

func smallerBlocks(list []statement) (blocks [][]statement) {
	for i, s := range list {
		replace := func(with ...statement) { blocks = append(blocks, slices.Concat(list[:i], with, list[i+1:])) }
		replace()
		if len(s.Body) > 0 && !has(s.Body, func(s statement) bool { return s.Kind == "continue" }) {
			replace(s.Body...)
		}
		for _, body := range smallerBlocks(s.Body) {
			simpler := s
			simpler.Body = body
			replace(simpler)
		}
		for _, futures := range smallerBlocks(s.Futures) {
			if simpler := s; len(futures) > 0 && !slices.ContainsFunc(futures, func(f statement) bool { return !f.startable() }) {
				simpler.Futures = futures
				replace(simpler)
			}
		}
		if simpler := s; s.Undo+s.After != "" {
			simpler.Undo, simpler.After = "", ""
			replace(simpler)
		}
		if simpler := s; s.Told {
			simpler.Told = false
			replace(simpler)
		}
		if simpler := s; s.OnError != "" {
			simpler.OnError = ""
			replace(simpler)
		}
	}
	return blocks
}

func (s statement) startable() bool {
	return slices.Contains([]string{"call", "child", "sleep", "signal"}, s.Kind)
}
