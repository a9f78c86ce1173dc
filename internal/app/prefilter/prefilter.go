// Package prefilter uses a Redis lock to reduce concurrent queue polling.
//
// It is only an optimization. Redis may be stopped, flushed, restored or wrong without affecting
// safety, because a run still needs its database lease. A worker that is denied the lock for a
// whole poll interval polls anyway. At worst, workers are as slow as without notifications (lock
// always denied), or no poll is saved (lock always granted).
//
// The lock is a key with a random token and a TTL. A worker renews or releases it only while the
// key still holds its token. See "Distributed Locks with Redis" in the Redis documentation.
package prefilter

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/worker"
)

// Policies for when Redis is unavailable.
const (
	Acquire = "acquire" // poll the queue as if there were no prefilter
	Wait    = "wait"    // wait for the next poll interval
)

// Config configures a [Filter].
type Config struct {
	URL       string // scheme redis, rediss or unix
	KeyPrefix string
	// Workflows and Queues select the lock. Workers that take different runs do not contend.
	Workflows, Queues []string
	TTL               time.Duration // lifetime of the lock after its worker dies
	Timeout           time.Duration // limit for one Redis call
	WhenUnavailable   string        // Acquire or Wait
	Hooks             Hooks
	Logger            *slog.Logger
}

// Hooks are callbacks for metrics. Any of them may be nil.
type Hooks struct {
	// Asked is called after each lock attempt, with "taken", "busy", "drained" or "unavailable".
	Asked func(outcome string, took time.Duration)
	// Overruled is called when a worker polls the queue without the lock.
	Overruled func()
	// Lost is called when a renewal or release finds that the worker no longer holds the lock.
	Lost func()
}

// Filter is a worker.Prefilter. It is safe for concurrent use.
type Filter struct {
	cfg  Config
	pool *redis.Pool
	key  string

	mu   sync.Mutex
	down bool // guarded by mu: the last call failed
}

// drainedTTL is how long the key marks the queue as empty. It covers the time that one notification
// takes to wake all workers.
const drainedTTL = 10 * time.Millisecond

// drained is the key's value while the queue is marked empty. Tokens are longer, so it cannot match
// one.
const drained = "drained"

// The scripts compare and change the token atomically. Between two commands, the lock could expire
// and pass to another worker.
var (
	renewScript = redis.NewScript(1, `
if redis.call('GET', KEYS[1]) == ARGV[1] then
  return redis.call('PEXPIRE', KEYS[1], ARGV[2])
end
return 0`)
	releaseScript = redis.NewScript(1, `
if redis.call('GET', KEYS[1]) ~= ARGV[1] then
  return 0
end
if ARGV[2] ~= '0' then
  redis.call('SET', KEYS[1], 'drained', 'PX', ARGV[2])
else
  redis.call('DEL', KEYS[1])
end
return 1`)
)

// New returns a filter. It does not connect, so a worker can start while Redis is down.
func New(cfg Config) (*Filter, error) {
	target, err := parseURL(cfg.URL)
	if err != nil {
		return nil, fmt.Errorf("worker.prefilter.url: %w", err)
	}
	pool := &redis.Pool{
		DialContext: func(ctx context.Context) (redis.Conn, error) { return target.dial(ctx, cfg.Timeout) },
		MaxIdle:     2,
		// A server may close idle connections, which is no outage.
		TestOnBorrowContext: func(ctx context.Context, conn redis.Conn, used time.Time) (err error) {
			if time.Since(used) > time.Second {
				_, err = redis.DoContext(conn, ctx, "PING")
			}
			return err
		},
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return &Filter{cfg: cfg, pool: pool, key: cfg.KeyPrefix + "turn:" + digest(cfg.Workflows, cfg.Queues)}, nil
}

// digest is the same for workers that take the same runs.
func digest(lists ...[]string) string {
	sum := sha256.New()
	for _, list := range lists {
		_, _ = fmt.Fprintf(sum, "%q", slices.Sorted(slices.Values(list)))
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// Close closes the connections.
func (f *Filter) Close() error { return f.pool.Close() }

// Enter implements worker.Prefilter. It takes at most twice Timeout.
func (f *Filter) Enter(ctx context.Context) (worker.Turn, func(bool)) {
	began := time.Now()
	token := rand.Text()
	outcome, err := f.enter(ctx, token)
	f.cfg.Hooks.asked(outcome, time.Since(began))
	f.logAvailability(ctx, err)
	switch outcome {
	case "taken":
		return worker.TurnTaken, f.hold(ctx, token)
	case "drained":
		return worker.TurnDrained, nil
	case "busy":
		return worker.TurnBusy, nil
	}
	// The lock may have been set although the response was lost. It then expires by itself.
	if f.cfg.WhenUnavailable == Wait {
		return worker.TurnDrained, nil
	}
	return worker.TurnTaken, func(bool) {}
}

func (f *Filter) enter(ctx context.Context, token string) (outcome string, err error) {
	ctx, stop := context.WithTimeout(ctx, 2*f.cfg.Timeout)
	defer stop()
	conn, err := f.pool.GetContext(ctx)
	if err != nil {
		return "unavailable", fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	_, err = redis.String(redis.DoContext(conn, ctx, "SET", f.key, token, "PX", f.cfg.TTL.Milliseconds(), "NX"))
	if err == nil {
		return "taken", nil
	}
	if !errors.Is(err, redis.ErrNil) {
		return "unavailable", fmt.Errorf("take a turn: %w", err)
	}
	held, err := redis.String(redis.DoContext(conn, ctx, "GET", f.key))
	switch {
	case errors.Is(err, redis.ErrNil): // released in the meantime
		return "busy", nil
	case err != nil:
		return "unavailable", fmt.Errorf("look whose turn it is: %w", err)
	case held == drained:
		return "drained", nil
	}
	return "busy", nil
}

// hold renews the lock until the returned function releases it.
func (f *Filter) hold(ctx context.Context, token string) func(bool) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var work sync.WaitGroup
	work.Go(func() {
		tick := time.NewTicker(f.cfg.TTL / 3)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if held, err := f.run(ctx, renewScript, token, f.cfg.TTL); err == nil && !held {
				f.cfg.Hooks.lost()
				return
			}
		}
	})
	return func(empty bool) {
		stop()
		work.Wait()
		lasts := time.Duration(0)
		if empty {
			lasts = drainedTTL
		}
		if held, err := f.run(context.WithoutCancel(ctx), releaseScript, token, lasts); err == nil && !held {
			f.cfg.Hooks.lost()
		}
	}
}

// run runs a script and reports whether the key still held the token.
func (f *Filter) run(ctx context.Context, script *redis.Script, token string, d time.Duration) (bool, error) {
	ctx, stop := context.WithTimeout(ctx, 2*f.cfg.Timeout)
	defer stop()
	conn, _ := f.pool.GetContext(ctx) // on an error, each use of conn returns it
	defer conn.Close()
	n, err := redis.Int(script.DoContext(ctx, conn, f.key, token, d.Milliseconds()))
	f.logAvailability(ctx, err)
	return n == 1, err
}

// Overruled implements worker.Prefilter.
func (f *Filter) Overruled() {
	if f.cfg.Hooks.Overruled != nil {
		f.cfg.Hooks.Overruled()
	}
}

// logAvailability logs when Redis becomes unavailable and when it recovers.
func (f *Filter) logAvailability(ctx context.Context, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	f.mu.Lock()
	before := f.down
	f.down = err != nil
	f.mu.Unlock()
	switch {
	case err != nil && !before:
		f.cfg.Logger.WarnContext(ctx, "prefilter is unavailable", "policy", f.cfg.WhenUnavailable, "error", dbconn.Describe(err))
	case err == nil && before:
		f.cfg.Logger.InfoContext(ctx, "prefilter is available again")
	}
}

func (h Hooks) asked(outcome string, took time.Duration) {
	if h.Asked != nil {
		h.Asked(outcome, took)
	}
}

func (h Hooks) lost() {
	if h.Lost != nil {
		h.Lost()
	}
}
