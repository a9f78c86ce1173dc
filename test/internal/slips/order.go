package slips

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Item is the request and the result of every tool.
type Item struct{ Task, Name, Note string }

var (
	charge = workflow.Tool[Item, Item]{Name: "charge", Compensate: &workflow.Compensation{Tool: "refund", Request: json.RawMessage(`{"$ref": "result"}`)}}
	ship   = workflow.Tool[Item, Item]{Name: "ship"}

	shipment = workflow.Define("shipment", func(ctx context.Context, run *workflow.Run, in Item) (Item, error) {
		return ship.Call(ctx, run, "ship", in)
	})
)

// Workflows returns the slip's workflow, which charges first, and the children of all slips. fixed says which code an execution has.
func (s Slip) Workflows(fixed func() bool) (parent workflow.Definition[struct{}, string], children []workflow.Workflow) {
	return workflow.Define(s.Name, func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
		o := &order{ctx: ctx, run: run, fixed: fixed()}
		if _, err := charge.Call(ctx, run, "pay", o.item("charge")); err != nil {
			return "", err
		}
		return "done", s.code(o)
	}), []workflow.Workflow{shipment, retyped{fixed}}
}

// retyped is a child whose wrong code has another name for a field of its input.
type retyped struct{ fixed func() bool }

func (retyped) Name() string { return "retyped" }

func (r retyped) Run(ctx context.Context, run *workflow.Run) (any, error) {
	if r.fixed() {
		return shipment.Run(ctx, run)
	}
	return workflow.Define(r.Name(), func(ctx context.Context, run *workflow.Run, in struct{ Task, Title string }) (Item, error) {
		return ship.Call(ctx, run, "ship", Item{Task: in.Task, Name: in.Title})
	}).Run(ctx, run)
}

// order is one execution of a slip.
type order struct {
	ctx   context.Context
	run   *workflow.Run
	fixed bool
}

func pick[T any](o *order, wrong, right T) T {
	if o.fixed {
		return right
	}
	return wrong
}

func do[T any](o *order, id workflow.StepID, value T) error {
	_, err := workflow.Do(o.ctx, o.run, id, func(context.Context) (T, error) { return value, nil })
	return err
}

func (o *order) id(key string) workflow.StepID {
	return pick(o, workflow.StepID(key), workflow.SafeID(key))
}

func (o *order) item(name string) Item { return Item{Task: string(o.run.TaskID()), Name: name} }

func (o *order) ship(id, name string) error {
	_, err := ship.Call(o.ctx, o.run, workflow.StepID(id), o.item(name))
	return err
}

type quote struct{ Cents, discount int }

// quote has an unexported field, which only the mistaken code sets.
func (o *order) quote() quote { return quote{5000, pick(o, 1500, 0)} }

type notedItem struct {
	Item
	note string
}

func (o *order) shipWithUndo(request string) error {
	tool := ship
	tool.Compensate = &workflow.Compensation{Tool: "refund", Request: json.RawMessage(request)}
	_, err := tool.Call(o.ctx, o.run, "a", o.item("a"))
	return err
}

// startSlowStep returns once another goroutine is inside a step, which lasts until ctx ends.
func (o *order) startSlowStep(ctx context.Context, spawn func(func() error)) {
	entered := make(chan struct{})
	enter := sync.OnceFunc(func() { close(entered) })
	spawn(func() error {
		defer enter() // a replay does not call the function
		_, err := workflow.Do(ctx, o.run, "quote", func(ctx context.Context) (int, error) {
			enter()
			<-ctx.Done()
			return 0, ctx.Err()
		})
		return err
	})
	<-entered
}
