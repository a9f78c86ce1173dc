package script

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// A child with [Step.Talks] and its parent send each other the numbers 1 and 2. The parent sends both at once. The child receives
// and returns the first before its steps, and the second after them. So a backup or a failure finds signals that are received,
// buffered and yet to be sent. The parent reads its signals when the child has succeeded.

// fromParent is the name of a parent's signals. Those of a child have its step id as their name.
const fromParent = "parent"

func (e execution) tellChild(ctx context.Context, s Step) error {
	for n := 1; s.Talks && n <= 2; n++ {
		if err := workflow.Signal[int](fromParent).SendToChild(ctx, e.run, workflow.StepID(fmt.Sprint(s.ID, ".tell", n)), workflow.StepID(s.ID), n); err != nil {
			return err
		}
	}
	return nil
}

func (e execution) executeTalking(ctx context.Context, in Input) (Receipts, error) {
	first, err := e.echo(ctx, in.Talks, "first")
	if err != nil {
		return Receipts{}, err
	}
	receipts, err := e.execute(ctx, in)
	if err != nil {
		return Receipts{}, err
	}
	second, err := e.echo(ctx, in.Talks, "second")
	if err != nil {
		return Receipts{}, err
	}
	return receipts, e.hearRest(ctx, in.Talks, fromParent, []int{first, second})
}

// echo receives a number from the parent, and sends it back.
func (e execution) echo(ctx context.Context, name string, id workflow.StepID) (int, error) {
	n, err := workflow.Signal[int](fromParent).Receive(ctx, e.run, id)
	if err != nil {
		return 0, err
	}
	return n, workflow.Signal[int](name).SendToParent(ctx, e.run, id+".echo", n)
}

// hearRest adds the buffered signals of a name to heard, and reports the child's step unless they are then 1 and 2.
func (e execution) hearRest(ctx context.Context, step, name string, heard []int) error {
	for {
		n, ok, err := workflow.Signal[int](name).TryReceive(ctx, e.run, workflow.StepID(fmt.Sprint(name, ".hear", len(heard))))
		switch {
		case err != nil:
			return err
		case ok:
			heard = append(heard, n)
		case slices.Equal(heard, []int{1, 2}):
			return nil
		default:
			return e.report(ctx, name+".misheard", []Report{{Step: step, Outcome: Misheard, Effect: fmt.Sprint(heard)}})
		}
	}
}
