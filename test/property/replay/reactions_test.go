//go:build suite

package replay_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// cards pays one intent with the first card that works. Only the results say when to stop, and all errors are returned.
func (e *execution) cards(ctx context.Context, path string) (errs error) {
	due := 1
	for _, card := range []string{"visa", "amex"} {
		if due == 0 {
			break
		}
		paid, err := workflow.Tool[request, request]{Name: "flaky"}.Call(ctx, e.run, e.effectID(path+".card-"+card), request{e.name, path, 1, false, card})
		due, errs = due-paid.Amount, errors.Join(errs, err)
		if err != nil && !e.nothingSent(err) {
			break
		}
	}
	return errs
}

func (e *execution) withTimeout(ctx context.Context, path string, units float64) (context.Context, context.CancelFunc) {
	e.use("WithTimeout")
	return workflow.WithTimeout(ctx, e.run, workflow.StepID(path+".limit"), e.timeout(path, units))
}

// lateReminder is the round that the timeout of reminders prevents.
const lateReminder = 3

// reminders makes a call in each unit until its timeout. A replay skips the rounds before its checkpoint.
func (e *execution) reminders(ctx context.Context, path string) error {
	ctx, cancel := e.withTimeout(ctx, path, lateReminder-0.5)
	defer cancel()
	round := 0
	_, err := e.run.LastCheckpoint(&round)
	for ; err == nil && round <= lateReminder; round++ {
		at := fmt.Sprint(path, ".remind", round)
		tool, req := e.tool(at, statement{Variant: "quick"})
		// Both releases have this id, because nothing checks the steps before a checkpoint.
		if _, err := tool.Call(ctx, e.run, workflow.StepID(at), req); err != nil {
			return err
		}
		if err := e.run.Sleep(ctx, workflow.StepID(at+".wait"), e.unit); err != nil {
			return err
		}
		err = e.run.Checkpoint(ctx, round+1)
	}
	return err
}

// afterChild compensates or discharges a child that has succeeded.
func (e *execution) afterChild(ctx context.Context, path string, s statement, got report) (err error) {
	if s.After == "discharge" {
		e.report.add(got)
		err = e.run.Discharge(ctx, e.effectID(path))
	} else if err = e.run.Compensate(ctx, e.effectID(path)); err == nil {
		e.report.Undone = append(e.report.Undone, path)
	}
	if unlessEffectsStay(err) != nil {
		return &afterError{err}
	}
	return nil
}

func unlessEffectsStay(err error) error {
	if _, stay := errors.AsType[*workflow.EffectsError](err); stay {
		return nil
	}
	return err
}

// withCleanup undoes its first effect in a deferred function if its block fails.
func (e *execution) withCleanup(ctx context.Context, path string, s statement) (err error) {
	if err := e.act(ctx, path+".setup"); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.act(e.root, path+".cleanup"))
		} else {
			e.report.Clean = append(e.report.Clean, path)
		}
	}()
	return e.block(ctx, path, s.Body)
}
