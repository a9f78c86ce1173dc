//go:build release

package load_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// maxLockTime is how long a frozen client may hold a row lock. The watchdog needs less than two
// seconds, and the rest allows for a stalled machine. Without the watchdog, the lock is held until
// the client resumes.
const maxLockTime = 10 * time.Second

// transaction is an open transaction of a Leasehold role. Only those that have written or locked a
// row have an id, and only they are listed.
type transaction struct {
	Backend int32
	Role    string
	Age     time.Duration
	Wait    string
}

// silent reports whether the transaction is waiting for its client. On a busy machine, others can
// be old because they lack CPU.
func (o transaction) silent() bool { return strings.HasPrefix(o.Wait, "Client ") }

const openTransactionsSQL = `SELECT pid, usename, clock_timestamp() - xact_start,
    coalesce(wait_event_type || ' ' || wait_event, 'running')
  FROM pg_stat_activity
  WHERE datname = current_database() AND backend_xid IS NOT NULL
    AND usename = ANY (ARRAY['test_worker', 'test_dispatcher', 'test_reconciler', 'test_operator'])`

// transactions lists the open transactions.
func (s *fixture) transactions() []transaction {
	s.t.Helper()
	rows, err := s.Probe.Query(s.t.Context(), openTransactionsSQL)
	if err != nil {
		s.t.Fatal(err)
	}
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[transaction])
	if err != nil {
		s.t.Fatal(err)
	}
	return list
}

// bulk is the number of charges in a bulky plan.
const bulk = 30

// bulky returns a plan of concurrent charges. Each has a large body, which the service echoes.
func bulky(order int) json.RawMessage {
	memo := strings.Repeat("m", 16<<10)
	list := make([]lab.Step, bulk)
	for i := range list {
		list[i] = lab.Step{
			ID: fmt.Sprintf("s%d", i), Tool: "charge",
			Request: map[string]any{"order": order, "amount": 100 + i, "memo": memo},
		}
	}
	return lab.Plan(list...)
}

// freezer freezes clients at random times, and watches the transactions that they leave open.
type freezer struct {
	*fixture

	random                   *rand.Rand
	workers, dispatchers     []*lab.Process
	submitted                int
	longest, longestBySilent transaction
}

func newFreezer(t *testing.T, seed uint64) *freezer {
	t.Helper()
	f := &freezer{fixture: newFixture(t), random: rand.New(rand.NewPCG(seed, 0))}
	for _, n := range []string{"1", "2"} {
		f.workers = append(f.workers, f.start("worker", "worker-"+n))
		f.dispatchers = append(f.dispatchers, f.start("dispatcher", "dispatcher-"+n))
	}
	f.start("reconciler", "reconciler")
	return f
}

func (f *freezer) all() []*lab.Process { return slices.Concat(f.workers, f.dispatchers) }

func (f *freezer) prepared() int64 {
	return f.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'prepared'`)
}

// keepBusy submits a plan if fewer than the given number of operations are waiting.
func (f *freezer) keepBusy(bodies int64) {
	if f.prepared()+bulk*f.inState(protocol.RunPending) < bodies {
		f.submit(bulky(f.submitted))
		f.submitted++
	}
}

func (f *freezer) pause(most time.Duration) {
	timer := time.NewTimer(time.Duration(f.random.Int64N(int64(most))))
	<-timer.C
}

// freezeAny freezes a random client after a random delay.
func (f *freezer) freezeAny() {
	victim := f.all()[f.random.IntN(4)]
	f.pause(200 * time.Millisecond)
	victim.Freeze()
}

// freezeInClaim builds up a backlog, and freezes a dispatcher while it claims or reads a hundred
// large requests.
func (f *freezer) freezeInClaim() {
	for _, d := range f.dispatchers {
		d.Freeze()
	}
	f.until(limit, "there is a backlog", func() bool { f.keepBusy(150); return f.prepared() >= 120 })
	victim := f.dispatchers[f.random.IntN(2)]
	victim.Thaw()
	f.pause(60 * time.Millisecond)
	victim.Freeze()
}

// watch waits for at least least, and until the transactions that were open at the freeze have
// ended. It returns early if one exceeds maxLockTime.
func (f *freezer) watch(least time.Duration) {
	stopped := time.Now()
	f.until(limit, "what was open at the stop has ended", func() bool {
		ended := time.Since(stopped) > least
		for _, o := range f.transactions() {
			if o.Age > f.longest.Age {
				f.longest = o
			}
			if o.silent() && o.Age > f.longestBySilent.Age {
				f.longestBySilent = o
			}
			ended = ended && o.Age < least
		}
		return ended || f.longestBySilent.Age > maxLockTime
	})
}

// The test freezes workers and dispatchers under load, and resumes them once all open transactions
// have ended. It need not identify a transaction's client, because a running client has no old
// transactions.
func TestFrozenClientHoldsNoRowLockForLong(t *testing.T) {
	const moments = 50
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	f := newFreezer(t, seed)
	f.until(limit, "there is load", func() bool {
		f.keepBusy(60)
		return f.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) > 100
	})
	began := time.Now()
	for moment := range moments {
		f.keepBusy(60)
		if moment%5 == 4 {
			f.freezeInClaim()
		} else {
			f.freezeAny()
		}
		if moment == moments/2-1 {
			f.watch(7 * time.Second) // longer than a lease or a claim
		} else {
			f.watch(100 * time.Millisecond)
		}
		for _, p := range f.all() {
			p.Thaw()
		}
	}
	t.Logf("%d moments in %s", moments, time.Since(began).Round(time.Second))
	held, longest := f.longestBySilent, f.longest
	t.Logf("held by a silent client for %s (%s); the longest transaction of all took %s (%s, %s)",
		held.Age, held.Role, longest.Age, longest.Role, longest.Wait)
	if held.Age > maxLockTime {
		t.Errorf("%s was silent in a transaction for %s (%s)", held.Role, held.Age, held.Wait)
	}

	f.until(limit, "all runs have succeeded", func() bool { return f.inState(protocol.RunSucceeded) == int64(f.submitted) })
	operations, arrivals := f.compare()
	widest := f.Number(`SELECT max(n) FROM (SELECT count(*) AS n FROM leasehold.operation_journal WHERE kind = 'claim' GROUP BY owner) c`)
	t.Logf("%d operations, %d requests; the widest claim took %d; %d claims ran out, %d runs were taken over",
		operations, arrivals, widest,
		f.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'expire'`),
		f.Number(`SELECT count(*) FROM leasehold.lease_journal WHERE previous_owner IS NOT NULL`))
	if widest < 100 {
		t.Errorf("no claim took 100 large bodies, the widest took %d", widest)
	}
}
