// Package contexts reads the private fields of the standard library's contexts.
//
// A replay needs each of a context's nested deadlines, and the cause of a timeout before its timer fires. Package context
// exposes neither. Go may change the layout of the private fields, so call [Check] first.
package contexts

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Check returns an error unless the contexts of this Go version are as the package assumes.
func Check() error {
	cause := errors.New("expired")
	outer, cancel := context.WithTimeoutCause(context.Background(), 2*time.Hour, cause)
	defer cancel()
	inner, cancel := context.WithTimeout(context.WithValue(outer, Key{}, 0), time.Hour)
	defer cancel()
	return check(outer, inner, cause)
}

func check(outer, inner context.Context, cause error) error {
	scopes := Scopes(inner, context.Background())
	Expire(outer)
	if len(scopes) != 2 || scopes[0].Key.ctx != outer || !errors.Is(context.Cause(inner), cause) {
		return fmt.Errorf("the contexts of %s cannot be replayed, so timeouts would not be durable: upgrade Leasehold or build with an earlier Go", runtime.Version())
	}
	return nil
}

// Scope is a context with a deadline.
type Scope struct {
	Context context.Context
	Key     Key
	End     time.Time
}

// Key identifies a context within one execution.
type Key struct {
	// ctx is nil for a context type from another package, which may not be comparable.
	ctx      context.Context
	deadline int64
}

// Scopes lists the cancellable contexts with a deadline between root and ctx, outermost first. context.WithTimeout
// returns a context without a timer if its parent ends sooner. Whether that happens can differ between executions of a
// workflow. Scopes therefore lists such contexts too, so that a scope keeps its index in the list.
func Scopes(ctx, root context.Context) (scopes []Scope) {
	rootDeadline, _ := root.Deadline()
	for c := ctx; c != nil; {
		deadline, ok := c.Deadline()
		if !ok || deadline.Equal(rootDeadline) {
			break
		}
		parent, _ := field[context.Context](c, "Context")
		if _, cancellable := field[sync.Mutex](c, "mu"); cancellable && isStandard(c) {
			scopes = append(scopes, Scope{Context: c, Key: Key{ctx: c}, End: deadline})
		} else if parent == nil || !endsAt(*parent, deadline) {
			scopes = append(scopes, Scope{Context: c, Key: Key{deadline: deadline.UnixNano()}, End: deadline})
		}
		c = nil
		if parent != nil {
			c = *parent
		}
	}
	slices.Reverse(scopes)
	return scopes
}

func endsAt(ctx context.Context, deadline time.Time) bool {
	if ctx == nil {
		return false
	}
	own, _ := ctx.Deadline()
	return own.Equal(deadline)
}

// Expire fires the timer of ctx now, and waits until ctx has ended with its cause.
func Expire(ctx context.Context) {
	mu, locks := field[sync.Mutex](ctx, "mu")
	timer, timed := field[*time.Timer](ctx, "timer")
	if !locks || !timed || !isStandard(ctx) {
		return
	}
	mu.Lock()
	if *timer != nil {
		(*timer).Reset(0)
	}
	mu.Unlock()
	<-ctx.Done()
	// The lock is held until the contexts that derive from ctx have ended too.
	_ = context.Cause(ctx)
}

func isStandard(ctx context.Context) bool { return reflect.TypeOf(ctx).Elem().PkgPath() == "context" }

// field returns the address of a field of the struct that ctx points to.
func field[T any](ctx context.Context, name string) (*T, bool) {
	v := reflect.ValueOf(ctx)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return nil, false
	}
	described, ok := v.Elem().Type().FieldByName(name)
	if !ok || described.Type != reflect.TypeFor[T]() {
		return nil, false
	}
	f, err := v.Elem().FieldByIndexErr(described.Index)
	if err != nil {
		return nil, false
	}
	return (*T)(f.Addr().UnsafePointer()), true
}
