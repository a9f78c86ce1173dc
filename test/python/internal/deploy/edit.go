package deploy

import (
	"fmt"
	"reflect"
	"slices"
)

// Edit is a kind of change to a workflow or its tools.
type Edit struct {
	Name string
	// FreeInGo and FreeInPython promise that the new code fits every journal of the old.
	FreeInGo, FreeInPython bool

	// needs is a kind of step that the workflow must have.
	needs Kind
	apply func(*generator, *Workflow)
}

var bugs = []Kind{Crash, CrashInDo, BadArgument, BadResult}

var edits = []Edit{
	{Name: "nothing", FreeInGo: true, FreeInPython: true, apply: func(*generator, *Workflow) {}},

	{Name: "add a call", apply: func(g *generator, w *Workflow) { g.insert(w, g.IntN(len(w.Parts)), g.call()) }},
	{Name: "remove a call", apply: func(g *generator, w *Workflow) { g.remove(w, Call) }},
	{Name: "move a call", apply: func(g *generator, w *Workflow) { g.move(w, Call) }},
	{Name: "reword a call", apply: func(g *generator, w *Workflow) { g.pick(w, Call).Note = "many thanks" }},
	{Name: "reword all calls", apply: func(_ *generator, w *Workflow) { w.editCalls(func(s *Step) { s.Note = "many thanks" }) }},
	{Name: "give a call another id", apply: func(g *generator, w *Workflow) {
		s := g.pick(w, Call)
		s.ID += "-renamed"
		s.Anonymous = false
		s.ForModel = false
	}},

	{Name: "add a do", apply: func(g *generator, w *Workflow) { g.insert(w, g.IntN(len(w.Parts)), g.do()) }},
	{Name: "add a do before a call", apply: func(g *generator, w *Workflow) {
		part, i := g.find(w, Call)
		w.Parts[part] = slices.Insert(w.Parts[part], i, g.do())
	}},
	{Name: "remove a do", apply: func(g *generator, w *Workflow) { g.remove(w, Do) }},
	{Name: "move a do", apply: func(g *generator, w *Workflow) { g.move(w, Do) }},
	{Name: "give a do another id", apply: func(g *generator, w *Workflow) { g.pick(w, Do).ID += "-renamed" }},
	{Name: "drop a model request", needs: Ask, apply: func(g *generator, w *Workflow) { g.pick(w, Ask).Turns-- }},

	{Name: "add a parameter with an empty default", FreeInGo: true, FreeInPython: true, apply: addChannel("")},
	{Name: "add a parameter with a default", FreeInPython: true, apply: addChannel("web")},
	{Name: "add a field with a default", FreeInGo: true, FreeInPython: true, apply: func(_ *generator, w *Workflow) { w.HasCurrency = true }},
	{Name: "add a field and set it", apply: func(_ *generator, w *Workflow) {
		w.HasCurrency = true
		w.editCalls(func(s *Step) {
			s.Currency = "JPY"
			s.Note += " in JPY"
		})
	}},
	{Name: "rename a field", apply: renameNote("memo")},
	{Name: "rename a field with an alias", FreeInPython: true, apply: renameNote("memo", "note")},
	{Name: "rename the tool", apply: func(_ *generator, w *Workflow) {
		w.Tools = []string{fmt.Sprint("charge", w.Number)}
		w.editCalls(func(s *Step) { s.Tool = w.Tools[0] })
	}},

	{Name: "add a field to a result", FreeInGo: true, FreeInPython: true, apply: setQuote(WiderQuote)},
	{Name: "rename a field of a result", apply: setQuote(RenamedQuote)},
	{Name: "rename a field of a result with an alias", FreeInGo: true, FreeInPython: true, apply: setQuote(AliasedQuote)},
	{Name: "add a field to the state", needs: Continue, apply: func(g *generator, w *Workflow) {
		w.Credits = true
		credit := g.call()
		credit.Kind = Credit
		for part := range w.Parts {
			g.insert(w, part, credit)
		}
	}},

	{Name: "plant a crash", apply: plant(Crash)},
	{Name: "plant a crash in a do", apply: plant(CrashInDo)},
	{Name: "plant a bad argument", apply: plant(BadArgument)},
	{Name: "plant a bad result", apply: plant(BadResult)},
}

func addChannel(value string) func(*generator, *Workflow) {
	return func(_ *generator, w *Workflow) {
		w.HasChannel = true
		w.Channel = value
		w.editCalls(func(s *Step) {
			s.HasChannel = true
			s.Channel = value
		})
	}
}

func renameNote(fields ...string) func(*generator, *Workflow) {
	return func(_ *generator, w *Workflow) {
		w.NoteFields = fields
		w.editCalls(func(s *Step) { s.NoteField = fields[0] })
	}
}

func setQuote(q Quote) func(*generator, *Workflow) {
	return func(_ *generator, w *Workflow) { w.Quote = q }
}

func plant(bug Kind) func(*generator, *Workflow) {
	return func(g *generator, w *Workflow) {
		s := g.call()
		s.Kind = bug
		s.ForModel = false // a model would only be told of its mistake
		g.insert(w, g.IntN(len(w.Parts)), s)
	}
}

func (w *Workflow) editCalls(edit func(*Step)) {
	for _, part := range w.Parts {
		for i := range part {
			if part[i].isCall() {
				edit(&part[i])
			}
		}
	}
}

// find returns the place of a random step of a kind. It prefers early ones, which more runs have recorded.
func (g *generator) find(w *Workflow, kind Kind) (part, index int) {
	var places [][2]int
	for part, steps := range w.Parts {
		for i, s := range steps {
			if s.Kind == kind {
				places = append(places, [2]int{part, i})
			}
		}
	}
	place := places[min(g.IntN(len(places)), g.IntN(len(places)))]
	return place[0], place[1]
}

func (g *generator) pick(w *Workflow, kind Kind) *Step {
	part, i := g.find(w, kind)
	return &w.Parts[part][i]
}

func (g *generator) insert(w *Workflow, part int, s Step) {
	steps := w.Parts[part]
	places := len(steps) + 1
	if steps[len(steps)-1].Kind == Continue {
		places--
	}
	w.Parts[part] = slices.Insert(steps, g.IntN(places), s)
}

func (g *generator) remove(w *Workflow, kind Kind) (part int, s Step) {
	part, i := g.find(w, kind)
	s = w.Parts[part][i]
	w.Parts[part] = slices.Delete(w.Parts[part], i, i+1)
	return part, s
}

// move keeps a step in its part. No replay can see that a call has moved to another run.
func (g *generator) move(w *Workflow, kind Kind) {
	part, s := g.remove(w, kind)
	g.insert(w, part, s)
}

// fix returns what a developer deploys once an edit has blocked runs.
func fix(old, edited Workflow) Workflow {
	if edited.HasBug() {
		return old
	}
	w := edited.clone()
	w.Tools = slices.Compact(slices.Concat(edited.Tools, old.Tools))
	w.NoteFields = slices.Compact(slices.Concat(edited.NoteFields, old.NoteFields))
	if w.Quote == RenamedQuote {
		w.Quote = AliasedQuote
	}
	for i := range w.Parts {
		w.Parts[i] = patch(old.Parts[i], edited.Parts[i])
	}
	return w
}

// patch puts the steps that differ under a patch marker.
func patch(old, edited []Step) []Step {
	if reflect.DeepEqual(old, edited) {
		return old
	}
	shorter := min(len(old), len(edited))
	var head, tail int
	for head < shorter && reflect.DeepEqual(old[head], edited[head]) {
		head++
	}
	for head+tail < shorter && reflect.DeepEqual(old[len(old)-1-tail], edited[len(edited)-1-tail]) {
		tail++
	}
	marker := Step{Kind: Patch, ID: "edit", Then: edited[head : len(edited)-tail], Else: old[head : len(old)-tail]}
	return slices.Concat(old[:head], []Step{marker}, old[len(old)-tail:])
}
