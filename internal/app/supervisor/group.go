// Package supervisor starts child processes, waits until they are ready, restarts them, and drains them in order.
// [SetUpProcess] handles the signals of every long-running process, supervised or not.
//
// Each child limits its own drain, and the package's user decides when to kill it. The exception is a child with
// Callers, which is killed if it still runs idleStopTimeout after they have exited.
package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// idleStopTimeout is how long a child may take to exit once all its callers have.
const idleStopTimeout = 10 * time.Second

// Group is a set of children that stop together. Only one goroutine may use it.
type Group struct {
	children []*process
	failed   chan error
}

// NewGroup returns an empty group.
func NewGroup() *Group { return &Group{failed: make(chan error, 1)} }

// Start starts children. After an error, the caller must still drain the group.
func (g *Group) Start(children ...Child) error {
	for _, child := range children {
		p, err := start(child, g.failed)
		if err != nil {
			return fmt.Errorf("start %s: %w", child.Name, err)
		}
		g.children = append(g.children, p)
	}
	return nil
}

// Failed receives an error when a child has exited by itself, and is not restarted.
func (g *Group) Failed() <-chan error { return g.failed }

// ErrNotReady says that a child was still running, but not ready, when the wait for it ended.
var ErrNotReady = errors.New("is not ready")

// AwaitReady waits until every child has been ready once, or one has failed.
func (g *Group) AwaitReady(ctx context.Context) error {
	for _, p := range g.children {
		var reason error
		for !p.wasReady.Load() {
			err := p.Ready(ctx)
			if err == nil {
				p.wasReady.Store(true)
				break
			}
			if reason == nil || ctx.Err() == nil { // a cancelled probe explains nothing
				reason = err
			}
			select {
			case err := <-g.failed:
				return err
			case <-ctx.Done():
				return fmt.Errorf("%s %w: %w", p.Name, ErrNotReady, reason)
			case <-time.After(probeInterval):
			}
		}
	}
	return nil
}

// PID returns the id of a child's latest process, or 0 if the group has no such child.
func (g *Group) PID(name string) int {
	for _, p := range g.named(name) {
		return p.current.Load().Pid
	}
	return 0
}

// Drain stops each child once the children in its Callers have exited. Drain does not wait. Children without Callers are all
// stopped at once. If they were stopped one by one, a child could start a long call while it waited for its turn.
func (g *Group) Drain() {
	for _, p := range g.children {
		_, _ = p.stopWriter.Write([]byte{0}) // it fails only if the child has been stopped already
		callers := g.named(p.Callers...)
		if len(callers) == 0 {
			p.stop()
		}
		if len(p.Callers) > 0 {
			go p.stopAfter(callers)
		}
	}
}

// Stop has a child drain now, although its callers may still run.
func (g *Group) Stop(name string) {
	for _, p := range g.named(name) {
		p.stop()
	}
}

// Wait reports whether all children exited before ctx ended.
func (g *Group) Wait(ctx context.Context) bool {
	for _, p := range g.children {
		select {
		case <-p.done:
		case <-ctx.Done():
		}
	}
	return g.Exited()
}

// Exited reports whether all children have exited.
func (g *Group) Exited() bool { return !slices.ContainsFunc(g.children, (*process).running) }

// Kill ends the remaining children, and names each in its error.
func (g *Group) Kill() error {
	var errs []error
	for _, p := range g.children {
		if p.running() {
			p.kill()
			errs = append(errs, fmt.Errorf("%s was killed before it had drained", p.Name))
		}
	}
	for _, p := range g.children {
		<-p.done
	}
	return errors.Join(errs...)
}

func (g *Group) named(names ...string) []*process {
	return slices.DeleteFunc(slices.Clone(g.children), func(p *process) bool { return !slices.Contains(names, p.Name) })
}
