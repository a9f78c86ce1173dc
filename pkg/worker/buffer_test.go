//go:build ci

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var (
	identity = workflow.Define("identity", func(_ context.Context, _ *workflow.Run, n int) (int, error) { return n, nil })
	echoInt  = workflow.Tool[int, int]{Name: "echo"}
)

// startMany starts n futures, whose results are their indexes. Every third is a call, and the
// others are children.
func startMany(ctx context.Context, r *workflow.Run, n int) []workflow.Future[int] {
	futures := make([]workflow.Future[int], n)
	for i := range futures {
		if id := protocol.StepID(strconv.Itoa(i)); i%3 == 2 {
			futures[i] = echoInt.Start(ctx, r, id, i)
		} else {
			futures[i] = identity.Start(ctx, r, id, i)
		}
	}
	return futures
}

func checkIndexes(values []int) error {
	for i, v := range values {
		if v != i {
			return workflow.Fail(fmt.Errorf("future %d has the result %d", i, v))
		}
	}
	return nil
}

func parentOf(body code) workflow.Workflow {
	return workflow.Define("parent", func(ctx context.Context, r *workflow.Run, _ struct{}) (struct{}, error) {
		return struct{}{}, body(ctx, r)
	})
}

// started counts the calls and children in the database.
func (b *bundle) started(t *testing.T) int {
	t.Helper()
	return b.number(t, `SELECT (SELECT count(*) FROM leasehold.child_tasks) + (SELECT count(*) FROM leasehold.tool_operations)`)
}

func (b *bundle) awaitSuccess(t *testing.T, run protocol.RunID) {
	t.Helper()
	if r := b.await(t, run, "the run to end", func(r row) bool { return protocol.RunStatus(r.Status).Terminal() }); r.Status != "succeeded" {
		t.Fatalf("the run has %s: %s", r.Status, r.Failure)
	}
}

// fanOutCounter counts the writes of plans and events, their entries, and the reads of events.
type fanOutCounter struct {
	*store.Store
	writes, entries, reads atomic.Int64
}

func (c *fanOutCounter) Commit(ctx context.Context, w store.Write) store.WriteResult {
	if w.Kind == store.WritePlan || w.Kind == store.WriteEvent {
		c.writes.Add(1)
		defer c.entries.Add(int64(1 + len(w.Following)))
	}
	return c.Store.Commit(ctx, w)
}

func (c *fanOutCounter) ReadEvents(ctx context.Context, lease protocol.Lease, names []string) ([]protocol.Event, error) {
	c.reads.Add(1)
	return c.Store.ReadEvents(ctx, lease, names)
}

func TestFanOutSharesWritesAndReads(t *testing.T) {
	t.Parallel()
	const n, children = 300, 200
	for name, get := range map[string]func(context.Context, *workflow.Run, []workflow.Future[int]) ([]int, error){
		"All": func(ctx context.Context, r *workflow.Run, futures []workflow.Future[int]) ([]int, error) {
			return workflow.All(ctx, r, futures...)
		},
		"a loop over Get": func(ctx context.Context, r *workflow.Run, futures []workflow.Future[int]) (values []int, err error) {
			for i := 2; i < n; i += 3 { // a wait for a call would end the series of results
				_, _ = futures[i].Get(ctx)
			}
			for _, f := range futures {
				value, failed := f.Get(ctx)
				values, err = append(values, value), errors.Join(err, failed)
			}
			return values, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.serve(t, echo)
			st, ended := &fanOutCounter{Store: b.open(t, "worker", 4)}, make(chan struct{})
			b.start(t, fast(), st, identity, parentOf(func(ctx context.Context, r *workflow.Run) error {
				futures := startMany(ctx, r, n)
				select { // the last starts are written although the code takes no further step
				case <-ended:
				case <-ctx.Done():
				}
				values, err := get(ctx, r, futures)
				return errors.Join(err, checkIndexes(values))
			}))
			run := b.create(t, store.NewTask{Workflow: "parent"})
			results := func() int { return b.number(t, `SELECT count(*) FROM leasehold.run_events`) }
			eventually(t, "all children to end", func() bool { return results() == children }, func() any { return results() })
			close(ended)
			b.awaitSuccess(t, run)
			// There are usually about 8 writes. A pause of the process can add some.
			if entries := st.entries.Load(); entries != n+children || st.writes.Load() > n/3 || st.reads.Load() > 3 {
				t.Errorf("%d entries took %d writes and %d reads", entries, st.writes.Load(), st.reads.Load())
			}
		})
	}
}

func TestStartsAreDurableBeforeALocalStepAndBeforeTheEnd(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.serve(t, echo)
	st := &fanOutCounter{Store: b.open(t, "worker", 4)}
	b.start(t, fast(), st, parentOf(func(ctx context.Context, r *workflow.Run) error {
		startMany(ctx, r, 30)
		_, err := workflow.Do(ctx, r, "count", func(context.Context) (int, error) {
			if n := st.entries.Load(); n != 30 {
				t.Errorf("the local step ran after %d starts", n)
			}
			return 0, nil
		})
		identity.Start(ctx, r, "a", 0)
		identity.Start(ctx, r, "b", 0)
		return err
	}))
	b.awaitSuccess(t, b.create(t, store.NewTask{Workflow: "parent"}))
	if n := b.started(t); n != 32 {
		t.Errorf("the run ended after %d starts", n)
	}
}

// interruptedStore passes the write number at, of those with several entries, to a fault.
type interruptedStore struct {
	*store.Store
	at    int64
	fault func(w store.Write, commit func()) error
	seen  atomic.Int64
}

func (s *interruptedStore) Commit(ctx context.Context, w store.Write) store.WriteResult {
	if len(w.Following) > 0 && s.seen.Add(1) == s.at {
		return store.WriteResult{Err: s.fault(w, func() { s.Store.Commit(ctx, w) })}
	}
	return s.Store.Commit(ctx, w)
}

func TestInterruptedFanOutStartsEachFutureOnce(t *testing.T) {
	t.Parallel()
	const n = 210
	for _, c := range []struct {
		name      string
		committed bool
		err       error
	}{
		{"takeover before a write", false, protocol.ErrLeaseLost},
		{"takeover after a write", true, protocol.ErrLeaseLost},
		{"lost response", true, protocol.ErrOutcomeUnknown},
		{"conflict after a write", true, protocol.ErrConflict},
	} {
		// The second write has starts, and the fourth normally has results.
		for _, at := range []int64{2, 4} {
			t.Run(fmt.Sprint(c.name, " ", at), func(t *testing.T) {
				t.Parallel()
				b := setup(t)
				b.serve(t, echo)
				st := &interruptedStore{Store: b.open(t, "worker", 4), at: at}
				st.fault = func(w store.Write, commit func()) error {
					if c.committed {
						commit()
					}
					if errors.Is(c.err, protocol.ErrLeaseLost) {
						b.number(t, fmt.Sprintf(`UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id = '%s' RETURNING 1`, w.Lease.RunID))
					}
					return c.err
				}
				b.start(t, fast(), st, identity, parentOf(func(ctx context.Context, r *workflow.Run) error {
					values, err := workflow.All(ctx, r, startMany(ctx, r, n)...)
					return errors.Join(err, checkIndexes(values))
				}))
				run := b.create(t, store.NewTask{Workflow: "parent"})
				eventually(t, "the run to end", func() bool {
					_, _ = st.RequeueExpired(t.Context(), 10)
					return protocol.RunStatus(b.run(t, run).Status).Terminal()
				}, func() any { return b.log.all() })
				b.awaitSuccess(t, run)
				entries := b.number(t, `SELECT count(*) FROM leasehold.run_journal WHERE kind IN ('plan', 'event')`)
				if started := b.started(t); st.seen.Load() < at || started != n || entries != n+n*2/3 || b.log.count("attempt failed") > 0 {
					t.Errorf("%d shared writes, %d starts, %d entries:\n%s", st.seen.Load(), started, entries, b.log.all())
				}
			})
		}
	}
}

func TestRefusedStartFailsOnlyItsOwnFuture(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.serve(t, echo)
	b.start(t, fast(), b.open(t, "worker", 4), identity, parentOf(func(ctx context.Context, r *workflow.Run) error {
		futures := startMany(ctx, r, 20)
		refused := identity.StartWith(ctx, r, "refused", 0, workflow.ChildOptions{ConcurrencyLimit: 2})
		futures = append(futures, identity.Start(ctx, r, "last", 20))
		for b.started(t) < len(futures) && ctx.Err() == nil { // the code takes no step that would show the refusal
			runtime.Gosched()
		}
		values, err := workflow.All(ctx, r, futures...)
		if _, got := refused.Get(ctx); err == nil && !errors.Is(got, protocol.ErrInvalid) {
			return workflow.Fail(fmt.Errorf("the refused start returned %w", got))
		}
		return errors.Join(err, checkIndexes(values))
	}))
	b.awaitSuccess(t, b.create(t, store.NewTask{Workflow: "parent", MaxAttempts: 1}))
	if n := b.log.count("abandoned") + b.log.count("attempt failed"); n > 0 {
		t.Error(b.log.all())
	}
}

func TestRefusedStartThatOthersFollowFailsTheRunAtOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.serve(t, echo)
	b.alter(t, `ALTER TABLE leasehold.tool_operations ADD CHECK (step_id <> 'refused')`)
	b.start(t, fast(), b.open(t, "worker", 4), identity, parentOf(func(ctx context.Context, r *workflow.Run) error {
		refused := echoInt.Start(ctx, r, "refused", 0)
		_, err := workflow.All(ctx, r, append(startMany(ctx, r, 3), refused)...)
		return err
	}))
	run := b.create(t, store.NewTask{Workflow: "parent", MaxAttempts: 3})
	if r := b.awaitStatus(t, run, protocol.RunFailed); !strings.Contains(string(r.Failure), "refused") {
		t.Errorf("the failure does not name the step: %s", r.Failure)
	}
}
