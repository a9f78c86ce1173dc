package workflow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

type payment struct {
	Cents  int  `json:"cents"`
	DryRun bool `json:"dry_run,omitzero"`
}

var pay = workflow.Define("pay", func(ctx context.Context, r *workflow.Run, p payment) (string, error) {
	return act.Call(ctx, r, "charge", fmt.Sprint(p.Cents))
})

func TestSubmittedInputWithALostValueFailsBeforeAnyStep(t *testing.T) {
	t.Parallel()
	for input, c := range map[string]struct{ want, effects string }{
		`{"amount": 4900}`:                 {`failed: input: cents: it is missing, beside the unknown member "amount"`, ""},
		`{"cents": 4900, "dryRun": true}`:  {"failed: input: dry_run: it is misspelled", ""},
		`null`:                             {"failed: input: a value is required", ""},
		`{"cents": 4900, "source": "web"}`: {"ok", "4900"},
		`{}`:                               {"ok", "0"},
	} {
		s := newScene(t)
		s.expect(c.want, c.effects, func() (string, error) {
			result, err := s.env.RunJSON(pay, json.RawMessage(input))
			return string(result), err
		})
	}
}

func TestInputThatAnExecutionHasReadIsNotRefused(t *testing.T) {
	t.Parallel()
	state := newLedger().state(`{"amount": 4900}`)
	state.Journal = []workflow.Entry{{Step: "quote", Payload: json.RawMessage(`{"do": 7}`)}}
	succeeded(t, workflow.Execute(t.Context(), workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ payment) (int, error) {
		return workflow.Do(ctx, r, "quote", func(context.Context) (int, error) { return 0, errBoom })
	}), state, newLedger()), "7")
}

func TestChildInputWithALostValueBlocks(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{`{"amount": 1}`: "with field cents", `null`: "does not fit its type", `"1"`: "does not fit its type"} {
		newScene(t, pay).run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			return workflow.Child[json.RawMessage, string]("pay").Call(ctx, r, "pay", json.RawMessage(input))
		}, want, "")
	}
}

func TestContinuedStateWithALostValueBlocks(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.expect("does not fit its type", "", func() (string, error) {
		return workflowtest.Run(s.env, workflow.Define("main", func(context.Context, *workflow.Run, payment) (string, error) {
			return "", workflow.ContinueAsNew(map[string]int{"amount": 1})
		}), payment{})
	})
}

const paid = workflow.Signal[int]("paid")

// waitsForPayment has each way to give up on a signal after an hour.
func waitsForPayment() map[string]func(context.Context, *workflow.Run) (int, error) {
	return map[string]func(context.Context, *workflow.Run) (int, error){
		"timeout": func(ctx context.Context, r *workflow.Run) (int, error) {
			ctx, cancel := workflow.WithTimeout(ctx, r, "limit", time.Hour)
			defer cancel()
			return paid.Receive(ctx, r, "paid")
		},
		"question": func(ctx context.Context, r *workflow.Run) (int, error) {
			ctx, cancel := workflow.WithTimeout(ctx, r, "limit", time.Hour)
			defer cancel()
			return paid.Ask(ctx, r, "paid", "How much?").Get(ctx)
		},
		"timer": func(ctx context.Context, r *workflow.Run) (int, error) {
			f := paid.Next(ctx, r, "paid")
			if first, err := workflow.First(ctx, r, "race", f, workflow.Timer(ctx, r, "limit", time.Hour)); err != nil || first != "paid" {
				return 0, errors.Join(err, context.DeadlineExceeded)
			}
			return f.Get(ctx)
		},
		"poll": func(ctx context.Context, r *workflow.Run) (int, error) {
			if err := r.Sleep(ctx, "limit", time.Hour); err != nil {
				return 0, err
			}
			cents, ok, err := paid.TryReceive(ctx, r, "paid")
			if err == nil && !ok {
				err = context.DeadlineExceeded
			}
			return cents, err
		},
	}
}

func TestMisfitSignalKeepsItsWaitFromTimingOut(t *testing.T) {
	t.Parallel()
	type sent struct {
		after time.Duration
		data  string
	}
	for name, wait := range waitsForPayment() {
		for _, c := range []struct {
			signals []sent
			want    string
		}{
			{[]sent{{time.Minute, `"4900"`}}, "is blocked, because signal paid does not fit its type"},
			{[]sent{{time.Minute, `null`}}, "a value is required"},
			{[]sent{{time.Minute, `"4900"`}, {2 * time.Hour, `"49"`}, {3 * time.Hour, `4900`}}, "ok: 4900"},
			{[]sent{{2 * time.Hour, `"4900"`}}, "ok: unpaid"},
			{nil, "ok: unpaid"},
		} {
			t.Run(fmt.Sprint(name, c.signals), func(t *testing.T) {
				t.Parallel()
				s := newScene(t)
				for _, signal := range c.signals {
					workflowtest.Send(s.env, signal.after, workflow.Signal[json.RawMessage](paid), json.RawMessage(signal.data))
				}
				s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
					cents, err := wait(ctx, r)
					if errors.Is(err, context.DeadlineExceeded) {
						return "unpaid", nil
					}
					return fmt.Sprint(cents), err
				}, c.want, "")
			})
		}
	}
}

func TestRequestWithoutDataDoesNotFit(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	workflowtest.Request(s.env, 0, workflow.Signal[workflow.Request[*int]]("add"), "key", nil)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		request, err := workflow.Signal[workflow.Request[int]]("add").Receive(ctx, r, "add")
		return fmt.Sprint(request.Data), err
	}, "a value is required", "")
}

func TestLongestWaitsDoNotEndAtOnce(t *testing.T) {
	t.Parallel()
	const forever = time.Duration(math.MaxInt64)
	failing := func(policy workflow.Policy) func(context.Context, *workflow.Run) error {
		return func(ctx context.Context, r *workflow.Run) error {
			_, err := workflow.Step(ctx, r, "step", policy, func(context.Context) (int, error) { return 0, errBoom })
			return err
		}
	}
	const year = 365 * 24 * time.Hour
	for name, wait := range map[string]func(context.Context, *workflow.Run) error{
		"sleep": func(ctx context.Context, r *workflow.Run) error { return r.Sleep(ctx, "wait", forever) },
		"timer": func(ctx context.Context, r *workflow.Run) error {
			_, err := workflow.Timer(ctx, r, "wait", forever).Get(ctx)
			return err
		},
		"timeout": func(ctx context.Context, r *workflow.Run) error {
			ctx, cancel := workflow.WithTimeout(ctx, r, "limit", forever)
			defer cancel()
			_, err := paid.Receive(ctx, r, "paid")
			return err
		},
		"backoff":         failing(workflow.Policy{Attempts: 2, Backoff: forever}),
		"default maximum": failing(workflow.Policy{Attempts: 2, Backoff: 290 * year}),
		"doubled backoff": failing(workflow.Policy{Attempts: 3, Backoff: 150 * year, MaxBackoff: forever}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t)
			s.env.Cancel(200 * year)
			s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				_ = wait(ctx, r)
				return act.Call(ctx, r, "act", "early")
			}, workflowtest.ErrCancelled.Error(), "")
		})
	}
}

type loopError struct{}

func (loopError) Error() string   { return "loop" }
func (e loopError) Unwrap() error { return e }

type carelessError struct{ code int }

func (carelessError) Error() string { return "careless" }

//nolint:forcetypeassert // the mistake under test
func (e carelessError) Is(target error) bool { return target.(carelessError).code == e.code }

func TestErrorWhoseMethodsFailIsABug(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		"its error wraps itself":       loopError{},
		"a method of its error panics": carelessError{},
		"its error is a nil pointer":   fmt.Errorf("ship: %w", (*workflow.CallError)(nil)),
	} {
		newScene(t).run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			_, _ = undoable("hold", false).Call(ctx, r, "hold", "hold")
			return "", err
		}, want, "hold")
	}
}
