//go:build release

package managed_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// loseResponses lets the server commit claims and results, and keeps its responses from the processes.
func (f *fleet) loseResponses() {
	f.T.Helper()
	// With more calls than slots, each claim finds some.
	burst := make([]lab.Step, 150)
	for i := range burst {
		burst[i] = lab.Step{ID: fmt.Sprint("burst", i), Tool: "mail"}
	}
	run := f.Submit(store.NewTask{Input: lab.Plan(burst...)})
	f.Until("the burst has begun", func() bool { return f.tool.Arrivals(lab.OpID(run, "burst0")) > 0 })
	f.server.Endpoint.Mute()
	loops.Sleep(f.Ctx, 500*time.Millisecond)
}

func TestMaintenanceNeedsNoOperator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options labtest.ManagedOptions
		// prepare returns the maintenance itself.
		prepare func(*labtest.Managed) func(outage time.Duration)
	}{
		"restarts without WAL functions": {
			options: labtest.ManagedOptions{WithoutWAL: true},
			prepare: func(m *labtest.Managed) func(time.Duration) { return m.Restart },
		},
		"switchovers": {
			prepare: func(m *labtest.Managed) func(time.Duration) {
				standby := m.Standby()
				return func(outage time.Duration) { m.SwitchTo(standby, outage) }
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, c.options)
			var took []time.Duration
			for i := range 10 {
				maintain := c.prepare(f.server)
				if i%4 == 1 {
					f.loseResponses()
				}
				var outage time.Duration
				if i == 5 { // this outlasts the leases, but not the claims
					outage = 30 * time.Second
				}
				maintain(outage)
				took = append(took, f.awaitWork())
			}
			f.finish(t)

			t.Logf("a new task succeeded after %v", took)
			if os.Getenv("LEASEHOLD_TEST_STRICT") == "1" && slices.Max(took) > 15*time.Second {
				t.Error("work did not resume within 15 s")
			}
			if n := f.Number(`SELECT incarnation FROM leasehold.database_gate`); n != 11 {
				t.Errorf("incarnation %d, want 11", n)
			}
			if n := f.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'expire'`); n > 0 {
				t.Errorf("%d claims were taken from their dispatchers", n)
			}
		})
	}
}

// After the first restart, the witness has the next incarnation, and the second one keeps it from the database.
func TestRestartDuringTheAcknowledgementNeedsNoOperator(t *testing.T) {
	t.Parallel()
	f := startFleet(t, labtest.ManagedOptions{WithoutWAL: true})
	f.Exec(`CREATE FUNCTION public.stall() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN PERFORM pg_sleep(600) WHERE nextval('public.stalls') = 1; RETURN NEW; END $$;
		CREATE SEQUENCE public.stalls; GRANT USAGE ON public.stalls TO PUBLIC;
		CREATE TRIGGER stall BEFORE UPDATE OF incarnation ON leasehold.database_gate FOR EACH ROW EXECUTE FUNCTION public.stall()`)
	f.server.Restart(0)
	f.Until("an acknowledgement is in progress", func() bool {
		return f.Number(`SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'`) > 0
	})
	f.server.Restart(0)
	f.awaitWork()
	f.Exec(`DROP FUNCTION public.stall CASCADE`)
	f.finish(t)
}
