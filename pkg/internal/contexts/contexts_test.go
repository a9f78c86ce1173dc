package contexts

import (
	"context"
	"errors"
	"testing"
	"time"
)

type ownDeadline struct {
	context.Context
	at time.Time
}

func (c *ownDeadline) Deadline() (time.Time, bool) { return c.at, true }

func TestScopesShowNestedDeadlines(t *testing.T) {
	t.Parallel()
	type key struct{}
	root, now := t.Context(), time.Now()
	outer, cancel := context.WithDeadline(root, now.Add(8*time.Hour))
	defer cancel()
	inner, cancel := context.WithDeadline(context.WithValue(outer, key{}, 1), now.Add(6*time.Hour))
	defer cancel()
	hidden, cancel := context.WithDeadline(inner, now.Add(7*time.Hour))
	defer cancel()
	for want, ctx := range map[string]context.Context{
		"":             context.WithoutCancel(inner),
		"8h 6h ":       context.WithValue(inner, key{}, 2),
		"8h 6h 6h ":    hidden,
		"8h 6h 6h 1h ": &ownDeadline{hidden, now.Add(time.Hour)},
	} {
		got := ""
		for _, s := range Scopes(ctx, root) {
			got += s.End.Sub(now).String()[:2] + " "
		}
		if got != want {
			t.Errorf("deadlines are %q, want %q", got, want)
		}
	}
}

func TestExpireRevealsTheCause(t *testing.T) {
	t.Parallel()
	cause := errors.New("the offer has expired")
	ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, cause)
	defer cancel()
	derived, cancel := context.WithCancel(ctx)
	defer cancel()
	Expire(ctx)
	if !errors.Is(context.Cause(derived), cause) || !errors.Is(derived.Err(), context.DeadlineExceeded) {
		t.Errorf("the context ended with %v and cause %v", derived.Err(), context.Cause(derived))
	}
}

func TestCheckRefusesContextsOfAnotherLayout(t *testing.T) {
	t.Parallel()
	if err := Check(); err != nil {
		t.Fatal(err)
	}
	outer := &ownDeadline{context.Background(), time.Now().Add(2 * time.Hour)}
	inner, cancel := context.WithTimeout(outer, time.Hour)
	defer cancel()
	if check(outer, inner, context.DeadlineExceeded) == nil {
		t.Error("a context whose timer cannot be fired passes")
	}
}
