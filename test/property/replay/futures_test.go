//go:build suite

package replay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// started is a future of any type.
type started struct {
	statement
	path    string
	id      workflow.StepID
	future  workflow.Waitable
	untyped workflow.Future[json.RawMessage]
	get     func(context.Context) error
	cancel  func(context.Context) error
}

func track[T any](e *execution, path string, s statement, f workflow.Future[T], got func(T)) started {
	return started{s, path, e.futureID(path, s), f, workflow.Future[json.RawMessage](f), func(ctx context.Context) error {
		e.use("Future.Get")
		value, err := f.Get(ctx)
		if err = unlessRepeat(err); err == nil {
			got(value)
		}
		return err
	}, f.Cancel}
}

func (e *execution) futureID(path string, s statement) workflow.StepID {
	if s.Kind == "call" || s.Kind == "child" {
		return e.effectID(path)
	}
	return workflow.StepID(path)
}

func (e *execution) start(ctx context.Context, path string, s statement) started {
	id := e.futureID(path, s)
	switch s.Kind {
	case "call":
		e.use("Tool.Start")
		tool, req := e.tool(path, s)
		return track(e, path, s, tool.Start(ctx, e.run, id, req), func(request) { e.report.Done = append(e.report.Done, s.intent(path)) })
	case "child":
		child, input := workflow.Child[job, report](interpreterName), job{Trial: e.name, Path: path, Body: s.Body}
		if s.N == 0 {
			e.use("Child.StartWith")
			return track(e, path, s, child.StartWith(ctx, e.run, id, input, workflow.ChildOptions{ConcurrencyKey: e.name + path}), e.report.add)
		}
		e.use("Child.Start")
		return track(e, path, s, child.Start(ctx, e.run, id, input), e.report.add)
	case "sleep":
		e.use("Timer")
		return track(e, path, s, workflow.Timer(ctx, e.run, id, e.units(float64(s.N))), func(struct{}) {})
	}
	e.use("Signal.Next")
	return track(e, path, s, numberRequest(s.Variant).Next(ctx, e.run, id), func(r workflow.Request[int]) { e.trace(path, fmt.Sprint(r.Data)) })
}

// group starts futures, runs a block, and then waits for them in one of several ways.
func (e *execution) group(ctx context.Context, path string, s statement) error {
	var futures []started
	for i, f := range s.Futures {
		futures = append(futures, e.start(ctx, fmt.Sprint(path, ".f", i), f))
		e.jitter()
		if err := e.tellChild(ctx, futures[i]); err != nil {
			return err
		}
	}
	if err := e.block(ctx, path, s.Body); err != nil {
		return err
	}
	e.jitterInEachRun(path + ".wait")
	// Limit the wait: a signal may never come, and a future that lost the select may be slow.
	limited, cancel := context.WithTimeout(ctx, e.units(float64(s.N)+1.5))
	defer cancel()
	if s.hasOwnTimeout() || slices.ContainsFunc(s.Futures, func(f statement) bool { return f.Kind == "signal" }) {
		ctx = limited
	}
	switch s.Variant {
	case "forget":
		for _, f := range futures {
			if f.Kind == "child" {
				e.report.Forgotten = append(e.report.Forgotten, f.path)
			}
		}
		return nil
	case "select":
		return e.selectOne(ctx, path, s, futures)
	case "first":
		return e.inOrderOfArrival(ctx, path, futures)
	case "siblings":
		return e.untilFailure(ctx, futures)
	case "or-error":
		return e.allOrError(ctx, path, s, futures)
	case "cancel":
		e.use("Future.Cancel")
		if err := futures[0].cancel(ctx); err != nil {
			return err
		}
	case "join":
		e.use("Join")
		if err := workflow.Join(ctx, e.run, waitables(futures)...); err != nil {
			return err
		}
	case "all":
		e.use("All")
		var calls []workflow.Future[request]
		for _, f := range futures {
			if call, ok := f.future.(workflow.Future[request]); ok {
				calls = append(calls, call)
			}
		}
		_, _ = workflow.All(ctx, e.run, calls...) // Get returns the same errors
	}
	var errs []error
	for _, f := range futures {
		f.OnError = map[bool]string{true: "fallback"}[s.OnError == "fallback"]
		errs = append(errs, e.settle(f.path, f.statement, f.get(ctx)))
	}
	return errors.Join(errs...)
}

func (s statement) hasOwnTimeout() bool {
	return (s.Variant == "select" || s.Variant == "or-error") && s.N == 0
}

func waitables(futures []started) (list []workflow.Waitable) {
	for _, f := range futures {
		list = append(list, f.future)
	}
	return list
}

// selectOne replaces each losing call or child that Select reports as unsent.
func (e *execution) selectOne(ctx context.Context, path string, s statement, futures []started) error {
	e.use("Select")
	first, err := workflow.Select(ctx, e.run, workflow.StepID(path), waitables(futures)...)
	e.trace(path, fmt.Sprint(first))
	if err != nil && (s.OnError != "fallback" || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, workflow.ErrMayTakeEffect)) {
		return err
	}
	var errs []error
	for _, f := range futures {
		switch id := f.id; {
		case id == first.Winner:
			errs = append(errs, f.get(ctx))
		case (f.Kind == "call" || f.Kind == "child") && !slices.Contains(first.Sent, id):
			errs = append(errs, e.act(e.root, f.path+".instead"))
		}
	}
	return errors.Join(errs...)
}

// allOrError, with a fallback, replaces each call that the failure has kept from being sent.
func (e *execution) allOrError(ctx context.Context, path string, s statement, futures []started) error {
	e.use("AllOrError")
	var untyped []workflow.Future[json.RawMessage]
	for _, f := range futures {
		untyped = append(untyped, f.untyped)
	}
	_, err := workflow.AllOrError(ctx, e.run, workflow.StepID(path), untyped...)
	partial, failed := errors.AsType[*workflow.PartialError](err)
	if err != nil && (!failed || s.OnError != "fallback") {
		return err
	}
	if failed {
		e.trace(path, fmt.Sprint(partial.Step, partial.Sent))
	}
	var errs []error
	for _, f := range futures {
		switch {
		case !failed:
			errs = append(errs, f.get(ctx))
		case f.Kind == "call" && f.id != partial.Step && !slices.Contains(partial.Sent, f.id):
			errs = append(errs, e.act(e.root, f.path+".instead"))
		}
	}
	return errors.Join(errs...)
}

func (e *execution) inOrderOfArrival(ctx context.Context, path string, futures []started) error {
	e.use("First")
	for len(futures) > 0 {
		winner, err := workflow.First(ctx, e.run, workflow.StepID(fmt.Sprint(path, ".next", len(futures))), waitables(futures)...)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(futures, func(f started) bool { return f.id == winner })
		if err := e.settle(futures[i].path, statement{}, futures[i].get(ctx)); err != nil {
			return err
		}
		futures = slices.Delete(futures, i, i+1)
	}
	return nil
}

// untilFailure cancels the remaining futures when one fails, as an errgroup does.
func (e *execution) untilFailure(ctx context.Context, futures []started) error {
	for i, f := range futures {
		if err := f.get(ctx); err != nil {
			e.jitterInEachRun(f.path + ".failed")
			for _, sibling := range futures[i+1:] {
				err = errors.Join(err, sibling.cancel(ctx))
			}
			return err
		}
	}
	return nil
}
