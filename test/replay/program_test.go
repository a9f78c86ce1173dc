package replay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// statement is a step, and the blocks that follow for each of its two outcomes.
type statement struct {
	Kind       string
	Fails      bool
	Then, Else []statement
}

type program struct {
	Body                       []statement
	Strict, Compensates, Fails bool
}

func generate(seed uint64) program {
	rng := rand.New(rand.NewPCG(seed, 0))
	kinds := []string{"do", "do", "call", "call", "call", "timeout", "sleep", "checkpoint", "loop", "signal", "child", "select"}
	var block func(depth int) []statement
	block = func(depth int) []statement {
		list := make([]statement, rng.IntN(depth+1)+depth/3)
		for i := range list {
			list[i] = statement{kinds[rng.IntN(len(kinds))], rng.IntN(2) == 0, block(depth - 1), block(depth - 1)}
		}
		return list
	}
	return program{block(3), rng.IntN(2) == 0, rng.IntN(3) == 0, rng.IntN(3) == 0}
}

var errFlaky = errors.New("flaky")

type quotaError struct{ left int }

func (quotaError) Error() string { return "over quota" }

// request is what the tool receives. Intent names the effect independently of any operation id.
type request struct {
	Task    protocol.TaskID
	Intent  string
	Decline bool
}

// delegate is a child with one effect. It then fails if the request says Decline.
var delegate = workflow.Define("delegate", func(ctx context.Context, run *workflow.Run, req request) (json.RawMessage, error) {
	result, err := run.Call(ctx, "call", "tool", request{req.Task, req.Intent, false})
	if err == nil && req.Decline {
		err = workflow.Fail(errFlaky)
	}
	return result, err
})

// execution interprets a program once. trace has all that the code has seen.
type execution struct {
	*trial
	run   *workflow.Run
	trace string
}

func (e *execution) block(ctx context.Context, path string, list []statement) {
	for i, s := range list {
		id := fmt.Sprintf("%s.%d", path, i)
		switch {
		case s.Kind == "loop":
			e.block(ctx, id+"a", s.Then)
			e.block(ctx, id+"b", s.Then)
		case e.step(ctx, protocol.StepID(id), s):
			e.block(ctx, id+"t", s.Then)
		default:
			e.block(ctx, id+"e", s.Else)
		}
	}
}

// step swallows every error, as careless code does.
func (e *execution) step(ctx context.Context, id protocol.StepID, s statement) (branch bool) {
	var (
		result json.RawMessage
		err    error
	)
	switch s.Kind {
	case "do":
		result, err = workflow.Do(ctx, e.run, id, func(context.Context) (json.RawMessage, error) {
			if s.Fails && !e.movedPast(id) {
				return nil, fmt.Errorf("%w: %w", errFlaky, quotaError{len(id)})
			}
			return fmt.Appendf(nil, `{"query":%q,"n":1e1}`, id), nil
		})
	case "call":
		c := workflow.Call{Step: id, Tool: "tool", Request: request{e.task, string(id) + " after " + e.trace, s.Fails}}
		if e.Compensates {
			c.Compensate = &workflow.Compensation{Tool: "tool", Request: request{e.task, "undo " + string(id), false}}
		}
		var results []workflow.Result
		if results, err = e.run.CallAll(ctx, c); err == nil {
			result, err = results[0].Value, results[0].Err
		}
	case "timeout":
		// The call is held until the code has moved on. Without strict replay it then takes effect after all.
		limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		_, err = e.run.CallAll(limited, workflow.Call{Step: id, Tool: "tool", Hold: workflow.HoldApproval, Request: request{Task: e.task}})
		e.run.Sleep(ctx, id+"-moved-on", 0)
	case "signal":
		result, err = workflow.Signal[json.RawMessage](id).Receive(ctx, e.run, id)
	case "child":
		result, err = delegate.Call(ctx, e.run, id, request{e.task, string(id) + " after " + e.trace, s.Fails})
	case "select":
		// The signal is sent as soon as the timer has won. A replay must not prefer it.
		loser := workflow.Tool[request, int]{Name: "tool", Hold: workflow.HoldApproval}.Start(ctx, e.run, id+"-call", request{e.task, "loser", false})
		signal := workflow.Signal[json.RawMessage](id+"-late").Next(ctx, e.run, id+"-signal")
		first, _ := workflow.Select(ctx, e.run, id, loser, signal, workflow.Timer(ctx, e.run, id+"-timer", 5*time.Millisecond))
		result, _ = signal.Get(ctx)
		_, err = loser.Get(ctx)
		e.trace += fmt.Sprint(first)
	case "sleep":
		err = e.run.Sleep(ctx, id, 5*time.Millisecond)
	case "checkpoint":
		err = e.run.Checkpoint(ctx, map[string]string{"trace": e.trace, "at": string(id)})
		e.run.LastCheckpoint(&result)
		result = result[:min(len(result), 20)]
	}
	quota, _ := errors.AsType[quotaError](err)
	_, rejected := errors.AsType[*workflow.CallError](err)
	_, childFailed := errors.AsType[*workflow.ChildError](err)
	e.trace += fmt.Sprint(id, string(result), errors.Is(err, errFlaky), errors.Is(err, context.DeadlineExceeded), quota.left, rejected, childFailed, ";")
	return err == nil && len(result)%2 == 0
}
