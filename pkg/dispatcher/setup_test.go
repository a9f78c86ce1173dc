package dispatcher_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// keyed returns the capabilities of a tool that deduplicates by idempotency key.
func keyed() tools.Capabilities {
	return tools.Capabilities{
		Class: tools.ClassIdempotencyKey, Query: true, MaxRequestMS: 2000, RetentionMS: time.Hour.Milliseconds(),
	}
}

func unkeyed() tools.Capabilities {
	return tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 2000}
}

// patient gives a tool time for a remote that waits for the test or its database.
func patient(cfg *httptool.Config) {
	cfg.Timeout = 15 * time.Second
	cfg.ConnectTimeout = 10 * time.Second
	cfg.Capabilities.MaxRequest = cfg.Timeout
}

// bundle is a database, a remote service and the events that dispatchers have reported.
type bundle struct {
	*ledgertest.Scene

	remote *lab.Tool
	events *events
}

type events struct {
	emptyClaims, inFlight atomic.Int64

	mu       sync.Mutex // guards the fields below
	outcomes map[string]int
	late     int
	pauses   []time.Duration
}

func setup(t *testing.T) bundle {
	t.Helper()
	return bundle{
		Scene:  ledgertest.New(t),
		remote: lab.NewTool(t),
		events: &events{outcomes: make(map[string]int)},
	}
}

// tool returns an HTTP tool for b.remote. change, if not nil, adjusts its configuration.
func (b bundle) tool(t *testing.T, name string, c tools.Capabilities, slots int, change func(*httptool.Config)) tools.Tool {
	t.Helper()
	return ledgertest.Tool(t, b.remote.URL, name, c, slots, change)
}

func fast() dispatcher.Config {
	cfg := dispatcher.DefaultConfig()
	cfg.Poll = 100 * time.Millisecond
	cfg.PauseBase = 50 * time.Millisecond
	cfg.DrainTimeout, cfg.DrainGrace, cfg.FlushTimeout = 5*time.Second, time.Second, 3*time.Second
	return cfg
}

// dispatcher returns a dispatcher whose hooks record into b.events. A nil st means the default
// store.
func (b bundle) dispatcher(t *testing.T, cfg dispatcher.Config, st dispatcher.Store, list ...tools.Tool) *dispatcher.Dispatcher {
	t.Helper()
	if st == nil {
		st = b.Dispatcher
	}
	d, err := dispatcher.New(cfg, st, ledgertest.Registry(t, list...), slog.New(slog.DiscardHandler), dispatcher.Hooks{
		InFlight: func(_ string, change int) { b.events.inFlight.Add(int64(change)) },
		Outcome: func(tool, kind string, _ time.Duration, _ string) {
			b.events.mu.Lock()
			defer b.events.mu.Unlock()
			b.events.outcomes[tool+" "+kind]++
		},
		Claimed: func(n int, _ time.Duration, _ error) {
			if n == 0 {
				b.events.emptyClaims.Add(1)
			}
		},
		Late: func(string) {
			b.events.mu.Lock()
			defer b.events.mu.Unlock()
			b.events.late++
		},
		Paused: func(_ string, d time.Duration) {
			b.events.mu.Lock()
			defer b.events.mu.Unlock()
			b.events.pauses = append(b.events.pauses, d)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (x *events) outcome(tool, kind string) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.outcomes[tool+" "+kind]
}

func (x *events) lateCount() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.late
}

// small opens a store with a pool of four connections.
func (b bundle) small() *store.Store {
	return b.Open("dispatcher", func(c *store.Config) { c.MaxConns, c.AppName = 4, "small pool" })
}

// slowClaims delays the response to a committed claim, which simulates a paused process.
type slowClaims struct {
	*store.Store

	by time.Duration
}

func (s slowClaims) ClaimOperations(ctx context.Context, r store.ClaimRequest) ([]store.ClaimedOperation, error) {
	claimed, err := s.Store.ClaimOperations(ctx, r)
	if len(claimed) > 0 {
		<-time.After(s.by)
	}
	return claimed, err
}

// neverPolls is a configuration under which only wake-ups cause claims.
func neverPolls() dispatcher.Config {
	cfg := fast()
	cfg.Poll = time.Hour
	return cfg
}

func (b bundle) allSucceed(ids []protocol.OperationID) {
	for _, id := range ids {
		b.Until("the success of "+string(id), func() bool { return b.Status(id) == protocol.OperationSucceeded })
	}
}
