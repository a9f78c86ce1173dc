package functool

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/tool/secret"
)

// Resource is a pool or a client that the tools of a process share. It is opened by the first call or query that needs
// it, and therefore never by a worker. It is closed at shutdown, after the calls that use it have returned.
type Resource[T any] struct {
	open  func(context.Context) (T, error)
	close func(T)

	// lock guards the fields below. It is a channel, so that a call can stop waiting for a slow open.
	lock chan struct{}
	// users has the tools that have used the resource. The last of them to stop closes it.
	users map[*resourceUser]bool
	// current is the value for new calls. It is nil while the resource is not open.
	current *openValue[T]
	// closing counts the former values that wait for their last call, or are being closed.
	closing sync.WaitGroup
}

// openValue is the result of one call of a resource's open function.
type openValue[T any] struct {
	value   T
	cancel  context.CancelFunc // ends the context that open got
	secrets *secret.Redactor
	files   *secret.Snapshot
	calls   sync.WaitGroup // the calls that are using value
}

// NewResource declares a resource for [With]. closeValue may be nil.
//
// open must cause no effect. If it fails or panics, the tool call returns [NotExecuted], and the next call runs open
// again. The context passed to open ends if the tool call times out while open is running. Otherwise it lasts until
// open fails or the opened value is closed.
//
// A [tools.Secret] that open reads with that context is removed from the outcome of every call. If the secret's file
// changes, the next call opens a new value. The old one is closed when its last call has returned.
func NewResource[T any](open func(context.Context) (T, error), closeValue func(T)) *Resource[T] {
	return &Resource[T]{open: open, close: closeValue, lock: make(chan struct{}, 1), users: map[*resourceUser]bool{}}
}

// With returns a call or query that passes the open resource to fn.
func With[T, In, Out any](r *Resource[T], fn func(ctx context.Context, resource T, in In) (Out, error)) Func[In, Out] {
	return func(ctx context.Context, in In) (out Out, err error) {
		user, ok := ctx.Value(resourceUserKey{}).(*resourceUser)
		if !ok { // a test calls the function directly
			user = &resourceUser{log: slog.Default()}
			defer user.releaseAll()
		}
		v, err := r.acquire(ctx, user)
		if err != nil {
			return out, NotExecuted("open a resource: "+err.Error(), 0)
		}
		defer v.calls.Done()
		defer secret.Tracked(ctx).LearnFrom(v.secrets)
		return fn(ctx, v.value, in)
	}
}

// acquire returns the current value, which stays open until the caller calls calls.Done.
func (r *Resource[T]) acquire(ctx context.Context, user *resourceUser) (*openValue[T], error) {
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// If a secret's file has changed, retire the old value even if a new one cannot be opened. The old secret may be
	// revoked. A call that fails with it could need manual review, whereas a call that has not started only waits.
	if r.current != nil && r.current.files.Rotated() {
		r.retire(user.log)
	}
	if r.current == nil {
		v, err := r.openFor(ctx)
		if err != nil {
			secret.Tracked(ctx).LearnFrom(v.secrets)
			return nil, err
		}
		r.current = v
	}
	if !r.users[user] {
		r.users[user] = true
		user.add(func() { r.release(user) })
	}
	if err := ctx.Err(); err != nil { // the function must not start after its deadline
		return nil, err
	}
	r.current.calls.Add(1)
	return r.current, nil
}

// openFor opens a new value for a call. The value gets a context of its own, because a client may keep that context after the
// call, for example to refresh a token. After an error, v.secrets has the secrets that the error may quote.
func (r *Resource[T]) openFor(call context.Context) (v *openValue[T], err error) {
	v = new(openValue[T])
	var ctx context.Context
	ctx, v.secrets = secret.Track(context.Background())
	ctx, v.files = secret.Watch(ctx)
	ctx, v.cancel = context.WithCancel(ctx)
	detach := context.AfterFunc(call, v.cancel)
	defer func() {
		if p := recover(); p != nil { // the tool has not run, so its outcome is not unknown
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	v.value, err = r.open(ctx)
	switch inTime := detach(); {
	case err != nil:
		v.cancel()
	case !inTime:
		r.closeValue(v)
		return v, call.Err()
	}
	return v, err
}

func (r *Resource[T]) release(user *resourceUser) {
	r.lock <- struct{}{}
	defer func() { <-r.lock }()
	delete(r.users, user)
	if len(r.users) > 0 {
		return
	}
	if r.current != nil {
		r.retire(user.log)
	}
	r.closing.Wait()
}

// retire stops new calls from using the current value, and closes the value once its running calls have returned. It
// waits and closes in the background, so that a slow close delays no call's outcome. The caller holds lock.
func (r *Resource[T]) retire(log *slog.Logger) {
	v := r.current
	r.current = nil
	r.closing.Go(func() {
		defer func() {
			if p := recover(); p != nil { // a crash would leave the outcome of every running call unknown
				log.Error("closing a resource panicked", "panic", redact.Error(v.secrets.Text(fmt.Sprint(p))))
			}
		}()
		v.calls.Wait()
		r.closeValue(v)
	})
}

func (r *Resource[T]) closeValue(v *openValue[T]) {
	defer v.cancel()
	if r.close != nil {
		r.close(v.value)
	}
}

// resourceUserKey holds the *resourceUser of the tool that is called.
type resourceUserKey struct{}

// resourceUser is one tool of one role. A dispatcher and a reconciler in one process stop at different times.
type resourceUser struct {
	log *slog.Logger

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
