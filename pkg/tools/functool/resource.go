package functool

import (
	"context"
	"fmt"
	"sync"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

// Resource is a pool or a client that the tools of a process share. The first call or query that needs it
// opens it, so a worker never does. It is closed after the drain.
type Resource[T any] struct {
	open  func(context.Context) (T, error)
	close func(T)

	// lock guards the fields below. It is a channel, so that a call can stop waiting for a slow open.
	lock chan struct{}
	// users has the tools that have used value. The resource is open while there is one.
	users   map[*resourceUser]bool
	value   T
	cancel  context.CancelFunc
	secrets *secret.Redactor
}

// NewResource declares a resource for [With]. closeValue may be nil.
//
// open must cause no effect. If it fails or panics, the call waits as after [NotExecuted], and a later one tries again. Its context
// ends if that call times out meanwhile, and otherwise when the resource is closed. A [tools.Secret] that it
// reads is removed from the outcome of every call.
func NewResource[T any](open func(context.Context) (T, error), closeValue func(T)) *Resource[T] {
	return &Resource[T]{open: open, close: closeValue, lock: make(chan struct{}, 1), users: map[*resourceUser]bool{}}
}

// With returns a call or query that passes the open resource to fn.
func With[T, In, Out any](r *Resource[T], fn func(ctx context.Context, resource T, in In) (Out, error)) Func[In, Out] {
	return func(ctx context.Context, in In) (out Out, err error) {
		user, ok := ctx.Value(resourceUserKey{}).(*resourceUser)
		if !ok { // a test calls the function directly
			user = new(resourceUser)
			defer user.releaseAll()
		}
		value, secrets, err := r.acquire(ctx, user)
		defer secret.Tracked(ctx).LearnFrom(secrets)
		if err != nil {
			return out, NotExecuted("open a resource: "+err.Error(), 0)
		}
		return fn(ctx, value, in)
	}
}

func (r *Resource[T]) acquire(ctx context.Context, user *resourceUser) (value T, secrets *secret.Redactor, err error) {
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return value, nil, ctx.Err()
	}
	if len(r.users) == 0 {
		if err := r.openFor(ctx); err != nil {
			return value, r.secrets, err
		}
	}
	if !r.users[user] {
		r.users[user] = true
		user.add(func() { r.release(user) })
	}
	return r.value, r.secrets, ctx.Err() // the function must not start after its deadline
}

// openFor does not pass on the call's context. A client may keep its context, for example to refresh a token.
func (r *Resource[T]) openFor(call context.Context) (err error) {
	var ctx context.Context
	ctx, r.secrets = secret.Track(context.Background())
	ctx, r.cancel = context.WithCancel(ctx)
	detach := context.AfterFunc(call, r.cancel)
	defer func() {
		if p := recover(); p != nil { // the tool has not run, so its outcome is not unknown
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	r.value, err = r.open(ctx)
	switch inTime := detach(); {
	case err != nil:
		r.cancel()
	case !inTime:
		r.closeValue()
		return call.Err()
	}
	return err
}

func (r *Resource[T]) release(user *resourceUser) {
	r.lock <- struct{}{}
	defer func() { <-r.lock }()
	delete(r.users, user)
	if len(r.users) == 0 {
		r.closeValue()
	}
}

func (r *Resource[T]) closeValue() {
	defer r.cancel()
	if r.close != nil {
		r.close(r.value)
	}
}

// resourceUserKey holds the *resourceUser of the tool that is called.
type resourceUserKey struct{}

// resourceUser is one tool of one role. A dispatcher and a reconciler in one process stop at different times.
type resourceUser struct {
	mu       sync.Mutex
	releases []func() // guarded by mu
}

func (u *resourceUser) add(release func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.releases = append(u.releases, release)
}

func (u *resourceUser) releaseAll() {
	u.mu.Lock()
	releases := u.releases
	u.releases = nil
	u.mu.Unlock()
	for _, release := range releases {
		release()
	}
}
