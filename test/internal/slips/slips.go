// Package slips lists ordinary mistakes in a workflow that has charged a card. Its tests run each on a worker and
// under workflowtest. test/python runs those that Python has too.
package slips

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Slip is one mistake, and its correction.
type Slip struct {
	Name string
	// Blocks is part of the reason for which a worker blocks the run. It is empty if the run succeeds, and the kit must then pass too.
	Blocks string
	// Kit is part of the kit's failure, if that differs from Blocks.
	Kit string
	// Before has the effects after the charge when the run blocks, and After those at its end. Both are sorted.
	Before, After string
	// Continued is set if the corrected code cannot repeat a recorded request, so that an operator must continue the run.
	Continued bool
	// Python is set if test/python/testdata/slips.py has a function of this name.
	Python bool

	code func(o *order) error
}

const (
	twice      = "a step id is used twice"
	invalidID  = "a step id is invalid"
	concurrent = "used by two goroutines, or inside a step"
	inUse      = "run handle is in use"
	changed    = "the request changed"
)

// Table returns all slips.
func Table() []Slip {
	return []Slip{
		{Name: "id_twice_and_dropped_error", Blocks: twice, Before: "a", After: "a b c", Python: true, code: func(o *order) error {
			_ = o.ship("a", "a")
			_ = o.ship(pick(o, "a", "b"), "b")
			return o.ship("c", "c")
		}},
		{Name: "one_id_in_a_loop", Blocks: twice, Before: "a", After: "a b", Python: true, code: func(o *order) error {
			for _, name := range []string{"a", "b"} {
				if err := o.ship(pick(o, "a", name), name); err != nil {
					return err
				}
			}
			return nil
		}},
		{Name: "key_in_a_call_id", Blocks: invalidID, After: "a", Python: true, code: func(o *order) error {
			return o.ship(string(o.id("ship-New York")), "a")
		}},
		{Name: "reworded_invalid_id", Blocks: invalidID, After: "a", code: func(o *order) error {
			if err := o.ship(string(o.id("New York")), "a"); err != nil {
				return errors.New("ship: " + err.Error())
			}
			return nil
		}},
		{Name: "key_in_a_child_id", Blocks: invalidID, After: "a", Python: true, code: func(o *order) error {
			_, err := shipment.Call(o.ctx, o.run, o.id("ann@example.com"), o.item("a"))
			return err
		}},
		{Name: "key_in_parallel_ids", Blocks: invalidID, Before: "0 2 4", After: "0 1 2 3 4", code: startCities(ship.Start)},
		{Name: "key_in_parallel_child_ids", Blocks: invalidID, Before: "0 2 4", After: "0 1 2 3 4", code: startCities(shipment.Start)},
		{Name: "key_in_a_forgotten_future", Blocks: invalidID, After: "a", code: func(o *order) error {
			ship.Start(o.ctx, o.run, o.id("New York"), o.item("a"))
			return nil
		}},
		{Name: "bytes_in_a_step_id", Blocks: invalidID, Python: true, code: func(o *order) error { return do(o, o.id("a\x00"), 1) }},
		{Name: "key_in_a_step_id", code: func(o *order) error { return errors.Join(do(o, "New York", 1), do(o, "", 1)) }},
		{Name: "handled_invalid_id", After: "b", Python: true, code: func(o *order) error {
			if o.ship("New York", "a") != nil {
				return o.ship("b", "b")
			}
			return nil
		}},

		{Name: "call_inside_do", Blocks: "inside", Kit: inUse, After: "a", Python: true, code: func(o *order) error {
			if o.fixed {
				return o.ship("a", "a")
			}
			_, err := workflow.Do(o.ctx, o.run, "outer", func(context.Context) (int, error) { return 0, o.ship("a", "a") })
			return err
		}},
		{Name: "call_inside_map", Blocks: concurrent, Kit: inUse, After: "a", code: func(o *order) error {
			if o.fixed {
				return o.ship("a", "a")
			}
			_, err := workflow.Map(o.ctx, o.run, "outer", workflow.Policy{}, []string{"a"}, func(_ context.Context, name string) (int, error) {
				return 0, o.ship(name, name)
			})
			return err
		}},
		{Name: "errgroup", Blocks: concurrent, Kit: inUse, After: "a", code: func(o *order) error {
			if o.fixed {
				return errors.Join(do(o, "quote", 1), o.ship("a", "a"))
			}
			group, ctx := errgroup.WithContext(o.ctx)
			o.startSlowStep(ctx, group.Go)
			group.Go(func() error { return o.ship("a", "a") })
			return group.Wait()
		}},
		{Name: "errgroup_and_clean_up", Blocks: concurrent, Kit: inUse, After: "a", code: func(o *order) error {
			if o.fixed {
				return errors.Join(do(o, "quote", 1), o.ship("a", "a"))
			}
			group, ctx := errgroup.WithContext(o.ctx)
			o.startSlowStep(ctx, group.Go)
			group.Go(func() error { return o.ship("a", "a") })
			return errors.Join(group.Wait(), o.ship("apology", "apology"))
		}},
		{Name: "forgotten_goroutine", Blocks: concurrent, Kit: inUse, code: func(o *order) error {
			if o.fixed {
				return do(o, "quote", 1)
			}
			o.startSlowStep(o.ctx, func(step func() error) { go func() { _ = step() }() })
			return nil
		}},

		{Name: "clock_in_a_request", Blocks: changed, Before: "a", After: "a", Continued: true, code: stamped(func() string { return time.Now().String() })},
		{Name: "uuid_in_a_request", Blocks: changed, Before: "a", After: "a", Continued: true, Python: true, code: stamped(uuid.NewString)},
		{Name: "nan_from_do", Blocks: "JSON", Python: true, code: func(o *order) error { return do(o, "mean", pick(o, math.NaN(), 0)) }},
		{Name: "nan_from_a_retried_step", Blocks: "JSON", code: func(o *order) error {
			policy := workflow.Policy{Attempts: 2, Backoff: time.Millisecond}
			_, err := workflow.Step(o.ctx, o.run, "mean", policy, func(context.Context) (float64, error) { return pick(o, math.NaN(), 0), nil })
			return err
		}},
		{Name: "unreadable_result_of_do", Blocks: "cannot be read back", code: func(o *order) error {
			return do(o, "delay", pick[fmt.Stringer](o, time.Second, nil))
		}},
		{Name: "unreadable_result_of_a_retried_step", Blocks: "cannot be read back", code: func(o *order) error {
			policy := workflow.Policy{Attempts: 2, Backoff: time.Millisecond}
			_, err := workflow.Step(o.ctx, o.run, "delay", policy, func(context.Context) (fmt.Stringer, error) { return pick[fmt.Stringer](o, time.Second, nil), nil })
			return err
		}},
		{Name: "handled_unreadable_result", After: "a", code: func(o *order) error {
			if do[fmt.Stringer](o, "delay", time.Second) == nil {
				return nil
			}
			return errors.Join(o.run.Sleep(o.ctx, "wait", time.Millisecond), o.ship("a", "a"))
		}},
		{Name: "nan_published", Blocks: "JSON", Python: true, code: func(o *order) error {
			return workflow.Publish(o.ctx, o.run, "mean", "mean", pick(o, math.NaN(), 0))
		}},
		{Name: "long_reply", Python: true, code: func(o *order) error {
			return workflow.Publish(o.ctx, o.run, "reply", "reply", strings.Repeat("<", 256<<10))
		}},
		{Name: "oversized_reply", Blocks: "a published value is too large", Python: true, code: func(o *order) error {
			return workflow.Publish(o.ctx, o.run, "reply", "reply", strings.Repeat("x", pick(o, 2<<20, 1)))
		}},
		{Name: "oversized_question", Blocks: "a question is too long", code: func(o *order) error {
			if o.fixed {
				return nil
			}
			_, err := workflow.Signal[bool]("agree").Ask(o.ctx, o.run, "agree", strings.Repeat("x", 1<<20+1)).Get(o.ctx)
			return err
		}},
		{Name: "nul_in_a_request", Blocks: "fit", After: "a", Python: true, code: func(o *order) error { return o.ship("a", pick(o, "a\x00", "a")) }},
		{Name: "nil_pointer", Blocks: "the code has a bug", After: "a", Python: true, code: func(o *order) error {
			return o.ship("a", pick(o, nil, &Item{Name: "a"}).Name)
		}},
		{Name: "nil_pointer_as_an_error", Blocks: "its error is a nil pointer", code: func(o *order) error {
			var missing *fs.PathError
			return pick[error](o, missing, nil)
		}},
		{Name: "wrapped_nil_pointer", Blocks: "a method of its error panics", code: func(o *order) error {
			var missing *fs.PathError
			return pick(o, workflow.Fail(missing), nil)
		}},
		{Name: "unexported_field", Blocks: "JSON", code: func(o *order) error { return do(o, "quote", o.quote()) }},
		{Name: "unexported_field_in_a_request", Blocks: "JSON", After: "a", code: func(o *order) error {
			_, err := workflow.Tool[notedItem, Item]{Name: "ship"}.Call(o.ctx, o.run, "a", notedItem{o.item("a"), pick(o, "fragile", "")})
			return err
		}},
		{Name: "unexported_field_in_a_child_input", Blocks: "JSON", After: "a", code: func(o *order) error {
			_, err := workflow.Child[notedItem, Item](shipment.Name()).Call(o.ctx, o.run, "a", notedItem{o.item("a"), pick(o, "fragile", "")})
			return err
		}},
		{Name: "unexported_field_published", Blocks: "JSON", code: func(o *order) error { return workflow.Publish(o.ctx, o.run, "quote", "quote", o.quote()) }},
		{Name: "unexported_field_in_a_checkpoint", Blocks: "JSON", code: func(o *order) error { return o.run.Checkpoint(o.ctx, o.quote()) }},
		{Name: "unexported_field_in_continued_state", Blocks: "JSON", code: func(o *order) error { return pick(o, workflow.ContinueAsNew(o.quote()), nil) }},

		{Name: "renamed_field_of_a_child_input", Blocks: "does not fit its type", After: "a", code: func(o *order) error {
			_, err := workflow.Child[Item, Item]("retyped").Call(o.ctx, o.run, "a", o.item("a"))
			return err
		}},
		{Name: "renamed_field_of_a_child_result", Blocks: "does not fit its type", Before: "a", After: "a", code: func(o *order) (err error) {
			if o.fixed {
				_, err = shipment.Call(o.ctx, o.run, "a", o.item("a"))
			} else {
				_, err = workflow.Child[Item, struct{ Task, Title string }](shipment.Name()).Call(o.ctx, o.run, "a", o.item("a"))
			}
			return err
		}},
		{Name: "field_that_the_tool_lacks", Blocks: "does not fit the input type of tool ship", After: "a", code: func(o *order) error {
			tool := workflow.Tool[map[string]string, Item]{Name: "ship"}
			if o.fixed {
				tool.Version = 2
			}
			_, err := tool.Call(o.ctx, o.run, "a", map[string]string{"Task": o.item("").Task, pick(o, "Title", "Name"): "a"})
			return err
		}},
		{Name: "field_that_the_undo_lacks", Blocks: "an undo does not fit", After: "a", code: func(o *order) error {
			return o.shipWithUndo(pick(o, `{"Title": "a"}`, `{"Name": {"$ref": "result#/Name"}}`))
		}},
		{Name: "wrong_reference_in_an_undo", Blocks: "an undo is invalid", After: "a", code: func(o *order) error {
			return o.shipWithUndo(pick(o, `{"$ref": "response"}`, `{"$ref": "result"}`))
		}},
		{Name: "misspelled_discharge", Blocks: "a step that has no undo", code: func(o *order) error {
			return o.run.Discharge(o.ctx, pick[workflow.StepID](o, "payment", "pay"))
		}},

		{Name: "deferred_call", After: "a release", Python: true, code: func(o *order) error {
			defer func() { _ = o.ship("release", "release") }()
			return errors.Join(o.run.Sleep(o.ctx, "wait", time.Millisecond), o.ship("a", "a"))
		}},
		{Name: "dropped_errors", After: "a b", Python: true, code: func(o *order) error {
			_ = o.ship("refused", "refused")
			_ = o.ship("a", "a")
			_ = o.run.Sleep(o.ctx, "wait", time.Millisecond)
			return o.ship("b", "b")
		}},
	}
}

// startCities starts a call or child for each city, some of which are no valid ids.
func startCities(start func(context.Context, *workflow.Run, workflow.StepID, Item) workflow.Future[Item]) func(*order) error {
	return func(o *order) error {
		var futures []workflow.Future[Item]
		for i, city := range []string{"Paris", "New York", "Rome", "São Paulo", "Oslo"} {
			futures = append(futures, start(o.ctx, o.run, o.id(city), o.item(fmt.Sprint(i))))
		}
		_, err := workflow.All(o.ctx, o.run, futures...)
		return err
	}
}

// stamped sends a value that differs each time. A read then fails, so that the run is replayed.
func stamped(stamp func() string) func(*order) error {
	return func(o *order) error {
		request := o.item("a")
		request.Note = pick(o, stamp(), request.Task)
		if _, err := ship.Call(o.ctx, o.run, "a", request); err != nil {
			return err
		}
		_, err := workflow.Do(o.ctx, o.run, "track", func(context.Context) (json.RawMessage, error) {
			return nil, pick(o, errors.New("unavailable"), nil)
		})
		return err
	}
}
