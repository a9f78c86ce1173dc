//go:build ci

package reconciler_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func (b bundle) untilSchedules(condition string) {
	b.Until(condition, func() bool {
		return b.Text(`SELECT bool_and((`+condition+`) IS TRUE)::text FROM leasehold.schedules`) == "true"
	})
}

func TestScheduleCatchUpPolicies(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const day = 24 * time.Hour
	daily := fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24) // no tick during the test
	b.schedule(t, "all", daily, store.CatchUpAll, 3*day)
	b.schedule(t, "latest", daily, store.CatchUpLatest, 3000*day)
	b.schedule(t, "none", daily, store.CatchUpNone, 3*day)
	b.schedule(t, "new", daily, store.CatchUpAll, 0)
	b.schedule(t, "stored", daily, store.CatchUpAll, day)
	b.Exec(`UPDATE leasehold.schedules SET cron = '0 ' || replace(cron, '* * *', '? * 1-7') WHERE name = 'stored'`) // only a release accepts it
	ledgertest.Run(t, b.reconciler(t, fast(), nil))
	b.untilSchedules("due_at > now() + interval '1 hour'")
	got := b.Text(`SELECT string_agg(workflow || ' ' || extract(day FROM now() - right(task_id, 20)::timestamptz), ', ' ORDER BY workflow, created_at)
	  FROM leasehold.agent_tasks`)
	if want := "all 2, all 1, all 0, latest 0, stored 0"; got != want {
		t.Errorf("ages of the ticks in days: %s; want %s", got, want)
	}
}

func TestChangedExpressionKeepsDueTicksAndAddsNoPastOnes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const day = 24 * time.Hour
	hour := time.Now().UTC().Hour()
	daily := func(offset int) string { return fmt.Sprintf("0 %d * * *", (hour+offset)%24) }
	// update changes a schedule as if that had happened age ago.
	update := func(u store.ScheduleUpdate, age time.Duration) {
		if err := b.Operator.UpdateSchedule(t.Context(), u, store.Actor{Name: "test"}); err != nil {
			t.Fatal(err)
		}
		b.Exec(`UPDATE leasehold.schedules SET earlier_timings = jsonb_set(earlier_timings, '{-1,until}', to_jsonb(now() - $2::interval)) WHERE name = $1`, u.Name, age)
	}
	b.schedule(t, "all", daily(12), store.CatchUpAll, 4*day)
	update(store.ScheduleUpdate{Name: "all", Cron: daily(6)}, 2*day)
	update(store.ScheduleUpdate{Name: "all", TimeZone: "Etc/GMT-2"}, day)
	b.schedule(t, "latest", daily(12), store.CatchUpLatest, 4*day)
	update(store.ScheduleUpdate{Name: "latest", Cron: daily(6)}, 0)
	b.schedule(t, "none", "@every 1s", store.CatchUpNone, 4*day)
	update(store.ScheduleUpdate{Name: "none", Cron: daily(6)}, day)
	if v, err := b.Operator.GetSchedule(t.Context(), "all"); err != nil || v.NextTick.Hour() != (hour+12)%24 || time.Since(*v.NextTick) < 3*day {
		t.Errorf("the oldest unhandled tick is %v, %v", v.NextTick, err)
	}

	ledgertest.Run(t, b.reconciler(t, fast(), nil))
	b.untilSchedules("due_at > now() + interval '1 hour' AND earlier_timings = '[]'")
	got := b.Text(`SELECT string_agg(concat_ws(' ', workflow, extract(day FROM now() - tick), (extract(hour FROM tick AT TIME ZONE 'UTC') + 24 - $1::int) % 24),
	  ', ' ORDER BY workflow, created_at) FROM leasehold.agent_tasks, CAST(right(task_id, 20) AS timestamptz) tick`, hour)
	if want := "all 3 12, all 2 12, all 1 6, all 0 4, latest 0 12"; got != want {
		t.Errorf("schedule, age in days and hour of the ticks: %s; want %s", got, want)
	}
}

func TestScheduleFiresWithoutWaitingForThePollInterval(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.schedule(t, "s", "* * * * * *", store.CatchUpNone, 10_000*time.Hour)
	cfg := fast()
	cfg.Poll, cfg.SweepEvery, cfg.WatchEvery = time.Hour, time.Hour, time.Hour
	ledgertest.Run(t, b.reconciler(t, cfg, nil))
	b.untilSchedules("fired >= 3 AND handled_until > now() - interval '1 hour'")
}

func TestBrokenScheduleDoesNotStopOthers(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, name := range []string{"zone", "template", "good"} {
		b.schedule(t, name, "@every 1s", store.CatchUpAll, 5*time.Second)
	}
	b.Exec(`UPDATE leasehold.schedules SET time_zone = 'Mars/Olympus' WHERE name = 'zone'`)
	b.Exec(`UPDATE leasehold.schedules SET max_attempts = 0 WHERE name = 'template'`)
	ledgertest.Run(t, b.reconciler(t, fast(), nil))
	b.untilSchedules("CASE name WHEN 'good' THEN fired >= 5 ELSE error <> '' AND handled_until = created_at END")
	b.events.read(func(x *events) {
		if x.unfired < 2 {
			t.Errorf("%d failures were reported", x.unfired)
		}
	})
	b.Exec(`UPDATE leasehold.schedules SET time_zone = 'UTC', max_attempts = 1, due_at = now()`)
	b.untilSchedules("fired >= 5 AND error IS NULL")
}

// unreliableStore loses requests and replies at random, and delivers old requests again.
type unreliableStore struct {
	*store.Store

	proxy   *lab.Proxy
	rng     *rand.Rand
	faults  *atomic.Int64
	earlier []func(context.Context)
}

func (u *unreliableStore) AdvanceSchedule(ctx context.Context, d store.DueSchedule, a store.ScheduleAdvance) (store.ScheduleOutcome, error) {
	u.earlier = append(u.earlier, func(ctx context.Context) { _, _ = u.Store.AdvanceSchedule(ctx, d, a) })
	switch u.rng.IntN(8) {
	case 0:
		u.earlier[u.rng.IntN(len(u.earlier))](ctx)
		return "", protocol.ErrOutcomeUnknown
	case 1:
		u.faults.Add(1)
		u.proxy.CutReplies(1, 0)
	}
	return u.Store.AdvanceSchedule(ctx, d, a)
}

func TestSchedulesCreateOneTaskPerTickDespiteRacesAndLostReplies(t *testing.T) {
	t.Parallel()
	b := setup(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	for seconds := 1; seconds <= 3; seconds++ {
		b.schedule(t, fmt.Sprint(seconds), fmt.Sprintf("@every %ds", seconds), store.CatchUpAll, 40*time.Second)
	}
	var faults atomic.Int64
	for i := range uint64(4) {
		proxy := lab.NewProxy(t, b.DB.DSN("reconciler"))
		st := b.Open("reconciler", func(c *store.Config) { c.DSN = proxy.Through(c.DSN) })
		ledgertest.Run(t, b.reconciler(t, fast(), &unreliableStore{Store: st, proxy: proxy, rng: rand.New(rand.NewPCG(seed, i)), faults: &faults}))
	}
	// Each wait asks only for progress, because the speed of four racing reconcilers depends on the machine.
	for seconds := 10; seconds <= 40; seconds += 10 {
		b.untilSchedules(fmt.Sprintf("handled_until > created_at + interval '%d s'", seconds))
	}
	b.Until("lost replies", func() bool { return faults.Load() >= 5 })
	wrong := b.Text(`SELECT coalesce(string_agg(concat_ws(' ', name, fired, skipped, got, want), '; '), '') FROM leasehold.schedules s,
	  LATERAL (SELECT array_agg(right(task_id, 20)::timestamptz ORDER BY r.created_at) FROM leasehold.agent_runs r WHERE r.workflow = s.name) a(got),
	  LATERAL (SELECT array_agg(t ORDER BY t) FROM generate_series(handled_until, s.created_at + '1 us', name::int * interval '-1 s') t) b(want)
	  WHERE got IS DISTINCT FROM want OR fired <> cardinality(want) OR skipped > 0`)
	if wrong != "" {
		t.Errorf("schedule, fired, skipped, tasks, ticks: %s", wrong)
	}
}

// slowScheduleStore times out whenever the schedule "slow" fires.
type slowScheduleStore struct{ *store.Store }

func (s slowScheduleStore) AdvanceSchedule(ctx context.Context, d store.DueSchedule, a store.ScheduleAdvance) (store.ScheduleOutcome, error) {
	if d.Name == "slow" && a.Fire {
		return "", fmt.Errorf("%w: %w", protocol.ErrOutcomeUnknown, context.DeadlineExceeded)
	}
	return s.Store.AdvanceSchedule(ctx, d, a)
}

func TestScheduleThatTimesOutStopsNoOther(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.schedule(t, "slow", "@every 1h", store.CatchUpAll, 2*time.Hour)
	b.schedule(t, "other", "@every 1h", store.CatchUpAll, 2*time.Hour)
	ledgertest.Run(t, b.reconciler(t, fast(), slowScheduleStore{b.Open("reconciler", nil)}))
	b.untilSchedules("CASE name WHEN 'slow' THEN error IS NOT NULL ELSE fired > 0 END")
}

func TestJitterDelaysTicksAndKeepsTheirIDs(t *testing.T) {
	t.Parallel()
	b, ctx, by := setup(t), t.Context(), store.Actor{Name: "test"}
	for _, name := range []string{"a", "b"} {
		b.schedule(t, name, "@every 1h", store.CatchUpAll, 30*time.Hour)
	}
	// With its offset of hours, a punctual tick must not count as missed.
	b.schedule(t, "none", "@every 1s", store.CatchUpNone, 30*time.Hour)
	for _, name := range []string{"a", "b", "none"} {
		if err := b.Operator.UpdateSchedule(ctx, store.ScheduleUpdate{Name: name, Jitter: new(24 * time.Hour)}, by); err != nil {
			t.Fatal(err)
		}
	}
	// The offsets must not change between releases.
	if got := b.Text(`SELECT string_agg(offset_ms::text, ' ' ORDER BY name) FROM leasehold.schedules`); got != "9010140 63342996 26494677" {
		t.Errorf("the offsets are %s", got)
	}
	stop := ledgertest.Run(t, b.reconciler(t, fast(), nil))
	b.untilSchedules("fired > 0 AND (name = 'none' OR due_at > now())")
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	wrong := b.Text(`SELECT concat(string_agg(t.task_id, ' ')) FROM leasehold.agent_tasks t JOIN leasehold.schedules s ON s.name = t.workflow,
	  LATERAL (SELECT right(t.task_id, 20)::timestamptz) x(tick)
	  WHERE t.created_at < tick + s.offset_ms * interval '1 ms' OR (s.name <> 'none' AND extract(epoch FROM tick) % 3600 <> 0)`)
	if wrong != "" {
		t.Errorf("these tasks are early, or lack the time of their tick: %s", wrong)
	}
	b.untilSchedules("name = 'none' OR due_at = handled_until + interval '1 hour' + offset_ms * interval '1 ms'")

	// A pause keeps the ticks that are not yet due.
	before, err := b.Operator.GetSchedule(ctx, "a")
	if err := cmp.Or(err, b.Operator.PauseSchedule(ctx, "a", by), b.Operator.ResumeSchedule(ctx, "a", by)); err != nil {
		t.Fatal(err)
	}
	after, err := b.Operator.GetSchedule(ctx, "a")
	if err != nil || !after.NextTick.Equal(*before.NextTick) && before.NextDue().After(time.Now()) {
		t.Errorf("the pause has moved the next tick from %v to %v: %v", before.NextTick, after.NextTick, err)
	}
}
