// Relay is a worker whose parents send numbers to their children, which send them back.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	down = workflow.Signal[message]("down")
	up   = workflow.Signal[message]("up")
	stop = workflow.Signal[bool]("stop")
	// window is the number of signals that a parent sends to each child before it receives their echoes.
	window = 3
)

type message struct {
	Child workflow.StepID
	// N counts from 1. A message with 0 ends the child.
	N int
	// Secret is the result of a tool.
	Secret json.RawMessage `json:",omitempty"`
}

// input names the tools that the parent and its children call. Either may be empty.
type input struct{ Parent, Child string }

// result has the last number that the parent has sent, and the numbers that each side has received, by child.
type result struct {
	Sent     int
	Down, Up map[workflow.StepID][]int
}

func fetch(ctx context.Context, run *workflow.Run, tool string) (json.RawMessage, error) {
	if tool == "" {
		return nil, nil
	}
	return workflow.Tool[any, json.RawMessage]{Name: tool}.Call(ctx, run, "fetch", struct{}{})
}

var child = workflow.Define("child", func(ctx context.Context, run *workflow.Run, tool string) (got []int, err error) {
	secret, err := fetch(ctx, run, tool)
	if err != nil {
		return nil, err
	}
	for {
		id := workflow.StepID(fmt.Sprint("down", len(got)))
		m, err := down.Receive(ctx, run, id)
		if err != nil || m.N == 0 {
			return got, err
		}
		got = append(got, m.N)
		if secret != nil {
			m.Secret = secret
		}
		if err := up.SendToParent(ctx, run, id+".echo", m); err != nil {
			return nil, err
		}
	}
})

// parent goes on until it gets the signal stop. It passes on the last secret that it has seen.
var parent = workflow.Define("parent", func(ctx context.Context, run *workflow.Run, in input) (result, error) {
	r := result{Down: map[workflow.StepID][]int{}, Up: map[workflow.StepID][]int{}}
	secret, err := fetch(ctx, run, in.Parent)
	if err != nil {
		return r, err
	}
	names := []workflow.StepID{"a", "b"}
	children := []workflow.Future[[]int]{child.Start(ctx, run, "a", in.Child), child.Start(ctx, run, "b", "")}
	for stopped := false; !stopped; r.Sent += window {
		for i := range window * len(names) {
			m := message{names[i/window], r.Sent + 1 + i%window, secret}
			if err := down.SendToChild(ctx, run, workflow.StepID(fmt.Sprint(m.Child, m.N)), m.Child, m); err != nil {
				return r, err
			}
		}
		for i := range window * len(names) {
			m, err := up.Receive(ctx, run, workflow.StepID(fmt.Sprint("up", r.Sent, ".", i)))
			if err != nil {
				return r, err
			}
			if r.Up[m.Child] = append(r.Up[m.Child], m.N); m.Secret != nil {
				secret = m.Secret
			}
		}
		if _, stopped, err = stop.TryReceive(ctx, run, workflow.StepID(fmt.Sprint("stop", r.Sent))); err != nil {
			return r, err
		}
	}
	for i, name := range names {
		if err := down.SendToChild(ctx, run, name+".end", name, message{}); err != nil {
			return r, err
		}
		if r.Down[name], err = children[i].Get(ctx); err != nil {
			return r, err
		}
	}
	return r, nil
})

func main() {
	os.Exit(runner.Worker(runner.Program{Tools: []tools.Factory{httptool.Factory()}, Workflows: []workflow.Workflow{parent, child}}))
}
