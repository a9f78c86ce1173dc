//go:build ci

package prefilter_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/prefilter"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestLockIsExclusivePerQueueUntilReleased(t *testing.T) {
	t.Parallel()
	r := startRedis(t)
	a, _ := filter(t, r.url(), nil)
	b, _ := filter(t, r.url(), nil)
	other, _ := filter(t, r.url(), func(c *prefilter.Config) { c.Queues = []string{"bulk"} })

	turn, done := a.Enter(t.Context())
	if turn != worker.TurnTaken {
		t.Fatalf("the first got %v", turn)
	}
	if turn, _ := b.Enter(t.Context()); turn != worker.TurnBusy {
		t.Errorf("the second got %v", turn)
	}
	if turn, done := other.Enter(t.Context()); turn != worker.TurnTaken {
		t.Errorf("one of another queue got %v", turn)
	} else {
		done(false)
	}
	done(false)
	turn, done = b.Enter(t.Context())
	if turn != worker.TurnTaken {
		t.Errorf("after it was given back, the second got %v", turn)
	}
	done(true)
	// The drained marker is too short-lived to assert on, so only wait for it to expire.
	until(t, "a turn can be had again", func() bool {
		turn, done := a.Enter(t.Context())
		if turn == worker.TurnTaken {
			done(false)
		}
		return turn == worker.TurnTaken
	})
}

func TestLockIsRenewedWhileHeldAndExpiresAfterACrash(t *testing.T) {
	t.Parallel()
	r := startRedis(t)
	const ttl = 600 * time.Millisecond
	short := func(c *prefilter.Config) { c.TTL, c.Timeout = ttl, ttl/3 }
	living, heard := filter(t, r.url(), short)
	waiting, _ := filter(t, r.url(), short)
	turn, done := living.Enter(t.Context())
	if turn != worker.TurnTaken {
		t.Fatalf("the first got %v", turn)
	}
	for over := time.After(2 * ttl); ; {
		if turn, _ := waiting.Enter(t.Context()); turn == worker.TurnTaken {
			if heard.get("unavailable") == 0 {
				t.Error("a living worker's turn ended")
			}
			break
		}
		select {
		case <-over:
		default:
			continue
		}
		break
	}
	done(false)
	// A worker crashed while it held the lock.
	if got := r.command("SET " + keyOf(t, r) + " gone PX 300"); got != "OK" {
		t.Fatalf("set: %q", got)
	}
	until(t, "a dead worker's turn ends", func() bool {
		turn, done := waiting.Enter(t.Context())
		if turn == worker.TurnTaken {
			done(false)
		}
		return turn == worker.TurnTaken
	})
}

// keyOf returns the Redis key of the filters' lock.
func keyOf(t *testing.T, r *redisServer) string {
	t.Helper()
	f, _ := filter(t, r.url(), nil)
	turn, done := f.Enter(t.Context())
	if turn != worker.TurnTaken {
		t.Fatalf("got %v", turn)
	}
	defer done(false)
	key := r.command("RANDOMKEY")
	if !strings.HasPrefix(key, "test:turn:") {
		t.Fatalf("the only key is %q", key)
	}
	return key
}

// Redis loses the token and grants the lock to a second worker. The first must not renew or release
// it.
func TestOnlyTheHolderCanReleaseTheLock(t *testing.T) {
	t.Parallel()
	r := startRedis(t)
	key := keyOf(t, r)
	for name, empty := range map[string]bool{"with more left": false, "drained": true} {
		a, heard := filter(t, r.url(), nil)
		_, done := a.Enter(t.Context())
		if got := r.command("FLUSHALL"); got != "OK" {
			t.Fatalf("flush: %q", got)
		}
		b, _ := filter(t, r.url(), nil)
		turn, doneToo := b.Enter(t.Context())
		held := r.command("GET " + key)
		if turn != worker.TurnTaken || held == "" {
			t.Fatalf("%s: after the flush the second got %v", name, turn)
		}
		done(empty)
		if got := r.command("GET " + key); got != held || heard.get("lost") != 1 {
			t.Errorf("%s: the key holds %q and not the second's %q; lost %d", name, got, held, heard.get("lost"))
		}
		doneToo(false)
		if got := r.command("EXISTS " + key); got != "0" {
			t.Errorf("%s: the second's own turn was not given back", name)
		}
	}
}

func TestRedisOutageFollowsThePolicyAndRecovers(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]worker.Turn{prefilter.Acquire: worker.TurnTaken, prefilter.Wait: worker.TurnDrained} {
		r := startRedis(t)
		var log strings.Builder
		f, heard := filter(t, r.url(), func(c *prefilter.Config) {
			c.WhenUnavailable, c.Logger = policy, slog.New(slog.NewTextHandler(&log, nil))
		})
		r.stop()
		for range 3 {
			turn, done := f.Enter(t.Context())
			if turn != want {
				t.Errorf("%s: got %v", policy, turn)
			}
			if done != nil {
				done(true)
			}
		}
		if heard.get("unavailable") != 3 || strings.Count(log.String(), "prefilter is unavailable") != 1 {
			t.Errorf("%s: %v, logged %q", policy, heard.of, log.String())
		}
		r.start()
		until(t, "it is used again", func() bool {
			turn, done := f.Enter(t.Context())
			if turn == worker.TurnTaken {
				done(false)
			}
			return heard.get("taken") > 0
		})
		if !strings.Contains(log.String(), "available again") {
			t.Errorf("%s: logged %q", policy, log.String())
		}
	}
}

// fleet is a set of workers on one database, each with its own prefilter.
type fleet struct {
	t        *testing.T
	db       *pgtest.DB
	operator *store.Store
	heard    []*counts

	mu      sync.Mutex
	running map[string]int
	started map[string]int
	twice   int
}

func newFleet(t *testing.T, n int, url string) *fleet {
	t.Helper()
	f := &fleet{t: t, db: pgtest.New(t), running: map[string]int{}, started: map[string]int{}}
	f.operator = f.open("operator")
	for range n {
		cfg := worker.DefaultConfig()
		cfg.Slots, cfg.PollInterval = 5, 300*time.Millisecond
		pre, heard := filter(t, url, func(c *prefilter.Config) { c.Timeout, c.TTL = 100*time.Millisecond, time.Second })
		cfg.Prefilter, f.heard = pre, append(f.heard, heard)
		w, err := worker.New(cfg, f.open("worker"), []workflow.Workflow{workflow.Define("w", f.run)}, slog.New(slog.DiscardHandler), worker.Metrics{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
		var work sync.WaitGroup
		work.Go(func() { _ = w.Run(ctx) })
		t.Cleanup(func() { stop(); work.Wait() })
	}
	return f
}

func (f *fleet) open(role string) *store.Store {
	f.t.Helper()
	st, err := store.Open(f.t.Context(), store.Config{DSN: f.db.DSN(role), MaxConns: 3, AppName: "test " + role})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(st.Close)
	return st
}

func (f *fleet) run(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
	id := run.RunID().String()
	f.mu.Lock()
	f.started[id]++
	f.running[id]++
	if f.running[id] > 1 {
		f.twice++
	}
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.running[id]--
	}()
	return workflow.Do(ctx, run, "s1", func(context.Context) (int, error) { return 1, nil })
}

// work creates runs and waits until all have succeeded, each started once.
func (f *fleet) work(n int, during func()) (took time.Duration) {
	f.t.Helper()
	began := time.Now()
	var list []store.NewTask
	for range n {
		list = append(list, store.NewTask{TaskID: protocol.TaskID("t-" + protocol.NewOwner().String()), Workflow: "w"})
	}
	created, err := f.operator.CreateTasks(f.t.Context(), store.Actor{Name: "test"}, list)
	if err != nil {
		f.t.Fatal(err)
	}
	if during != nil {
		during()
	}
	look := f.db.Pool(f.t, "superuser")
	until(f.t, "all runs have succeeded", func() bool {
		var open int
		err := look.QueryRow(f.t.Context(), `SELECT count(*) FROM leasehold.agent_runs WHERE status <> 'succeeded'`).Scan(&open)
		return err == nil && open == 0
	})
	took = time.Since(began)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range created {
		if f.started[c.RunID.String()] != 1 {
			f.t.Errorf("run %s was started %d times", c.RunID, f.started[c.RunID.String()])
		}
	}
	if f.twice != 0 {
		f.t.Errorf("a run was executed twice at once %d times", f.twice)
	}
	return took
}

// sum adds up one hook count over all filters.
func (f *fleet) sum(what string) (n int) {
	for _, c := range f.heard {
		n += c.get(what)
	}
	return n
}

func TestFaultyRedisNeitherDuplicatesNorStallsRuns(t *testing.T) {
	t.Parallel()
	const runs = 60
	t.Run("healthy", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 3, startRedis(t).url())
		f.work(runs, nil)
		if f.sum("taken") == 0 || f.sum("unavailable") > 0 && f.sum("taken") < f.sum("unavailable") {
			t.Errorf("it was not used: %d taken, %d unavailable", f.sum("taken"), f.sum("unavailable"))
		}
	})
	t.Run("stopped", func(t *testing.T) {
		t.Parallel()
		r := startRedis(t)
		f := newFleet(t, 3, r.url())
		f.work(runs, nil)
		f.work(runs, r.stop)
		f.work(runs, func() { r.start() })
	})
	t.Run("flushed", func(t *testing.T) {
		t.Parallel()
		r := startRedis(t)
		f := newFleet(t, 3, r.url())
		f.work(runs, func() {
			for range 50 {
				r.command("FLUSHALL")
			}
		})
	})
	t.Run("always grants the lock", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 3, fakeRedis(t, func(c []string) string {
			if strings.EqualFold(c[0], "SET") {
				return "+OK\r\n"
			}
			return ":1\r\n"
		}))
		f.work(runs, nil)
		if f.sum("taken") == 0 {
			t.Error("no worker acquired the lock, so the case was not exercised")
		}
	})
	for name, held := range map[string]string{"never grants the lock": "other-worker", "always reports drained": "drained"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, 3, fakeRedis(t, func(c []string) string {
				switch strings.ToUpper(c[0]) {
				case "SET":
					return "$-1\r\n"
				case "GET":
					return bulk(held)
				}
				return ":0\r\n"
			}))
			// 15 slots are filled at least once in each poll interval of 300 ms.
			if took := f.work(runs, nil); took > 20*time.Second {
				t.Errorf("%d runs took %s", runs, took)
			}
			if f.sum("overruled") == 0 {
				t.Error("no worker bypassed the lock, so the case was not exercised")
			}
		})
	}
}
