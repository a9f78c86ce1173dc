package plan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// spec is a validated plan.
type spec struct {
	input *protocol.Index
	steps []step
	// indexes caches the step results that references have read.
	indexes map[protocol.StepID]*protocol.Index
}

type step struct {
	id      protocol.StepID
	tool    string
	request json.RawMessage
	version protocol.EffectVersion
	// approval holds the step until an operator approves it.
	approval bool
	// follows is the operation that the step deliberately repeats.
	follows protocol.OperationID
	// reuse takes the earlier result if the step is stopped as a repeat.
	reuse bool
	// signal is set, in place of tool and request, for a step that waits for a signal.
	signal *signalStep
	// compensate undoes the step, or is nil.
	compensate *workflow.Compensation
	needs      map[protocol.StepID]struct{} // both explicit and implied by references
}

// stepInput is a step as it is written.
type stepInput struct {
	ID            string          `json:"id"`
	Tool          string          `json:"tool"`
	Request       json.RawMessage `json:"request"`
	Needs         []string        `json:"needs"`
	EffectVersion *int32          `json:"effect_version"`
	Approval      bool            `json:"approval"`
	Follows       string          `json:"follows"`
	OnRepeat      string          `json:"on_repeat"`
	Signal        string          `json:"signal"`
	Timeout       string          `json:"timeout"`
	Question      string          `json:"question"`
	Compensate    *struct {
		Tool    string          `json:"tool"`
		Request json.RawMessage `json:"request"`
	} `json:"compensate"`
}

// Validate reports the problems in a plan, with their locations. If tools are given and the plan is otherwise valid, it
// also checks that the steps use only those tools. A pattern such as "fs.*" allows every tool that it matches.
func Validate(input []byte, tools ...string) error {
	s, err := parse(input)
	if err != nil {
		return err
	}
	if len(tools) == 0 {
		return nil
	}
	known := func(tool string) bool { return !protocol.IsToolPattern(tool) && protocol.MatchesTool(tools, tool) }
	var problems []error
	for i, st := range s.steps {
		if st.signal == nil && !known(st.tool) {
			problems = append(problems, problem(i, "tool", "no tool %q; known are %s", st.tool, strings.Join(tools, ", ")))
		}
		if st.compensate == nil {
			continue
		}
		if !known(st.compensate.Tool) {
			problems = append(problems, problem(i, "compensate.tool", "no tool %q; known are %s", st.compensate.Tool, strings.Join(tools, ", ")))
		}
	}
	return errors.Join(problems...)
}

func parse(input []byte) (spec, error) {
	var doc struct {
		Steps []json.RawMessage `json:"steps"`
	}
	// The code below relies on the input having no duplicate names.
	if _, err := protocol.Canonical(input); err != nil {
		return spec{}, fmt.Errorf("plan: %w", err)
	}
	if err := json.Unmarshal(input, &doc); err != nil {
		return spec{}, decodeProblem("", err)
	}
	if len(doc.Steps) == 0 {
		return spec{}, fieldProblem("", errors.New(`"steps" is missing or empty`))
	}
	s := spec{input: protocol.NewIndex(input), indexes: map[protocol.StepID]*protocol.Index{}}
	var problems []error
	index := map[protocol.StepID]int{}
	for i, raw := range doc.Steps {
		st, errs := parseStep(i, raw, s.input)
		problems = append(problems, errs...)
		if len(problems) >= maxProblems {
			return spec{}, errors.Join(problems[:maxProblems]...)
		}
		if first, dup := index[st.id]; dup && st.id != "" {
			problems = append(problems, problem(i, "id", "%q is the id of steps[%d] already", st.id, first))
		} else {
			index[st.id] = i
		}
		s.steps = append(s.steps, st)
	}
	for i, st := range s.steps {
		for _, need := range sorted(st.needs) {
			if _, ok := index[need]; !ok {
				problems = append(problems, problem(i, "needs", "there is no step %q%s", need, missingStepHint(need, index)))
			}
		}
	}
	if len(problems) == 0 {
		if cycle := findCycle(s.steps, index); cycle != "" {
			problems = append(problems, fieldProblem("steps", fmt.Errorf("steps wait for each other: %s", cycle)))
		}
	}
	return s, errors.Join(problems...)
}

func parseStep(i int, raw json.RawMessage, input *protocol.Index) (step, []error) {
	var in stepInput
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&in); err != nil {
		return step{}, []error{decodeProblem(fmt.Sprintf("steps[%d]", i), err)}
	}
	st := step{
		id: protocol.StepID(in.ID), tool: in.Tool, request: in.Request, version: 1, approval: in.Approval,
		follows: protocol.OperationID(in.Follows), reuse: in.OnRepeat == "reuse", needs: make(map[protocol.StepID]struct{}),
	}
	var problems []error
	if err := checkID(in.ID); err != nil {
		problems = append(problems, problem(i, "id", "%w", err))
	}
	for _, need := range in.Needs {
		st.needs[protocol.StepID(need)] = struct{}{}
	}
	problems = append(problems, st.parseSignal(i, in)...)
	if st.signal != nil {
		return st, problems
	}
	if in.Tool == "" {
		problems = append(problems, problem(i, "tool", "is missing"))
	}
	if in.Request == nil {
		problems = append(problems, problem(i, "request", "is missing"))
	}
	if in.EffectVersion != nil {
		st.version = protocol.EffectVersion(*in.EffectVersion)
		if st.version < 1 {
			problems = append(problems, problem(i, "effect_version", "is %d; versions count from 1", st.version))
		}
	}
	if _, err := protocol.ParseOperationID(st.follows); err != nil && st.follows != "" {
		problems = append(problems, problem(i, "follows", "%w", err))
	}
	if !st.reuse && in.OnRepeat != "" && in.OnRepeat != "fail" {
		problems = append(problems, problem(i, "on_repeat", "%q is not one of fail, reuse", in.OnRepeat))
	}
	if c := in.Compensate; c != nil {
		st.compensate = &workflow.Compensation{Tool: c.Tool, Request: c.Request}
		if c.Request == nil {
			problems = append(problems, problem(i, "compensate.request", "is missing"))
		} else if err := st.compensate.Validate(); err != nil {
			problems = append(problems, problem(i, "compensate", "%w", err))
		}
	}
	if in.Request != nil {
		problems = append(problems, st.checkReferences(i, input)...)
	}
	return st, problems
}

// checkReferences validates the request's references and adds the referenced steps to its needs.
func (st *step) checkReferences(i int, input *protocol.Index) []error {
	refs, err := protocol.References(st.request)
	if err != nil {
		return []error{problem(i, "request", "%w", err)}
	}
	var problems []error
	for _, text := range refs {
		ref, err := parseReference(text)
		switch {
		case err != nil:
			problems = append(problems, problem(i, "request", "%w", err))
		case ref.step != "":
			st.needs[ref.step] = struct{}{}
		default:
			// The input is already known, so an invalid pointer can be reported before anything
			// runs.
			if _, err := input.Lookup(ref.pointer); err != nil {
				problems = append(problems, problem(i, "request", "reference %q: %w", text, err))
			}
		}
	}
	return problems
}

// checkID validates a step ID as part of an operation ID. That excludes '#', which ends the ID in a
// reference.
func checkID(id string) error {
	if id == "" {
		return errors.New("is missing")
	}
	return protocol.ValidateStepID(protocol.StepID(id))
}
