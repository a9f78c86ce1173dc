package reconciler_test

import (
	"encoding/json"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// maxRequest limits the tools' timeout, in milliseconds. It must suffice on a busy machine, because tests count
// requests. A longer one slows the tests: a resend waits this long after the end of the last claim.
const maxRequest = 2000

func keyed() tools.Capabilities {
	return tools.Capabilities{Class: tools.ClassIdempotencyKey, MaxRequestMS: maxRequest, RetentionMS: time.Hour.Milliseconds()}
}

func queried() tools.Capabilities {
	return tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: maxRequest}
}

func unkeyed() tools.Capabilities {
	return tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: maxRequest}
}

type bundle struct {
	*ledgertest.Scene

	remote *lab.Tool
	events *events
}

type events struct {
	mu       sync.Mutex // guards the fields below
	refused  int
	requeued int
	unfired  int
	other    reconciler.Unrouted
	stats    store.LedgerStats
}

func setup(t *testing.T) bundle {
	t.Helper()
	return bundle{Scene: ledgertest.New(t), remote: lab.NewTool(t), events: &events{}}
}

// tool returns an HTTP tool for b.remote. change, if not nil, adjusts its configuration.
func (b bundle) tool(t *testing.T, name string, c tools.Capabilities, slots int, change func(*httptool.Config)) tools.Tool {
	t.Helper()
	return ledgertest.Tool(t, b.remote.URL, name, c, slots, change)
}

func fast() reconciler.Config {
	cfg := reconciler.DefaultConfig()
	cfg.Poll, cfg.SweepEvery, cfg.StatsEvery = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	cfg.RetryBase, cfg.RetryCap = 50*time.Millisecond, 400*time.Millisecond
	cfg.PauseBase = 50 * time.Millisecond
	cfg.DrainTimeout, cfg.DrainGrace, cfg.FlushTimeout = 5*time.Second, time.Second, 3*time.Second
	return cfg
}

// shortClaim is for tests that wait for the end of a claim or grant. It leaves a slow database some seconds
// beyond the call's timeout and the margin. With less, calls are not sent, and tests count too many attempts.
const shortClaim = 7 * time.Second

func withShortClaims() reconciler.Config {
	cfg := fast()
	cfg.ClaimTTL = shortClaim
	return cfg
}

func (b bundle) reconciler(t *testing.T, cfg reconciler.Config, st reconciler.Store, list ...tools.Tool) *reconciler.Reconciler {
	t.Helper()
	if st == nil {
		st = b.Reconciler
	}
	x := b.events
	lock := func() func() { x.mu.Lock(); return x.mu.Unlock }
	r, err := reconciler.New(cfg, st, ledgertest.Registry(t, list...), logger(t), reconciler.Hooks{
		Refused:  func(string) { defer lock()(); x.refused++ },
		Requeued: func(time.Duration) { defer lock()(); x.requeued++ },
		Stats: func(s store.LedgerStats, other reconciler.Unrouted) {
			defer lock()()
			x.stats, x.other = s, other
		},
		ScheduleFailed: func() { defer lock()(); x.unfired++ },
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (x *events) read(f func(*events)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f(x)
}

// unknownOperation creates an unknown operation as a dispatcher would: it claims it and reports
// basis under the live claim. If effect is set, the remote service has executed the request.
func (b bundle) unknownOperation(t *testing.T, tool string, c tools.Capabilities, basis tools.Kind, effect bool) protocol.OperationID {
	t.Helper()
	id := b.Plan(tool, c, `{"amount":1}`)[0]
	claim := b.claim(t, tool, time.Minute)
	if effect {
		b.remote.AddLostResponse(id)
	}
	out, err := b.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: claim.Claim, Call: protocol.NewCallID(), Digest: claim.Digest, Status: protocol.OperationUnknown,
		Basis: string(basis), Evidence: json.RawMessage(`{"detail":"a test"}`),
	}})
	if err != nil || out[0].Err != nil {
		t.Fatalf("mark unknown: %v %+v", err, out)
	}
	// Move the end of the one-minute claim to now, so that tests need not wait for it.
	b.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET last_send_until = clock_timestamp()
		WHERE status = 'unknown' AND last_send_until > clock_timestamp() + interval '10 seconds'; END $$`)
	return id
}

func (b bundle) claim(t *testing.T, tool string, ttl time.Duration) store.ClaimedOperation {
	t.Helper()
	claims, err := b.Dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{tool: 1}, TTL: ttl,
	})
	if err != nil || len(claims) != 1 {
		t.Fatalf("claim: %v %d", err, len(claims))
	}
	return claims[0]
}

// awaitStatus waits until the operation has the status want.
func (b bundle) awaitStatus(id protocol.OperationID, want protocol.OperationStatus) {
	b.Until("status "+string(want), func() bool { return b.Status(id) == want })
}

// awaitReview waits until the operation needs an operator.
func (b bundle) awaitReview(id protocol.OperationID) {
	b.Until("manual review", func() bool { return b.Column(id, "attention") != "null" })
}

// awaitRounds waits until the operation has had at least this many rounds.
func (b bundle) awaitRounds(id protocol.OperationID, rounds string) {
	b.Until("round "+rounds, func() bool { return len(b.Column(id, "rounds")) > 0 && atLeast(b.Column(id, "rounds"), rounds) })
}

func atLeast(got, want string) bool {
	return len(got) > len(want) || len(got) == len(want) && got >= want
}

func logger(t *testing.T) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo}))
}

// respondWith makes the remote service refuse every request with this status.
func (b bundle) respondWith(status int) {
	b.remote.Change(func(f *lab.Tool) { f.Arrived = func(a *lab.Arrival) { a.Respond(status, "") } })
}

func (b bundle) finalOrFlagged(id protocol.OperationID) {
	b.Until("a verdict or manual review", func() bool { return b.Status(id).Final() || b.Column(id, "attention") != "null" })
}

// schedule creates a schedule as if it had been created age ago. Its workflow has its name.
func (b bundle) schedule(t *testing.T, name, cron string, policy store.CatchUp, age time.Duration) {
	t.Helper()
	n := store.NewSchedule{Name: name, Cron: cron, CatchUp: policy, Task: store.NewTask{Workflow: name}}
	if err := b.Operator.CreateSchedule(t.Context(), n, store.Actor{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	b.Exec(`UPDATE leasehold.schedules SET handled_until = created_at - $2::interval, created_at = created_at - $2::interval WHERE name = $1`, name, age)
}
