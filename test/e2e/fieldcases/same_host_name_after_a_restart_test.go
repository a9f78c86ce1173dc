//go:build release

package fieldcases_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// gagan114662/openbot#33 (audit, 2026-09-02; similar to concourse/concourse-chart#134): a worker's
// owner id was its pod's host name. After a crash, the container returned with the same name and
// treated the dead process's lease as its own. It skipped recovery, and the half-finished stage
// stayed running forever. The project's crash test passed only because it used two names.

// pod starts a worker and a dispatcher under one host name.
func (w *world) pod(name string) (worker, dispatcher *lab.Process) {
	w.t.Helper()
	host := lab.Env("HOSTNAME=worker-0")
	return w.Start("worker", lab.Named(name+"-worker"), host), w.Start("dispatcher", lab.Named(name+"-dispatcher"), host)
}

// hostNameFixture submits a run of three calls. The tool holds the response to the first until
// release is called.
func hostNameFixture(t *testing.T) (w *world, f *lab.Tool, run protocol.RunID, release func()) {
	t.Helper()
	w, f = newWorld(t), lab.NewTool(t)
	w.AddTool("pay", f, tools.ClassOperationQuery, nil)
	answer := make(chan struct{})
	f.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "s1" {
				a.Wait(answer)
			}
		}
	})
	run = w.Submit(store.NewTask{Input: lab.Chain("pay", 3)})
	return w, f, run, func() { close(answer) }
}

func TestRestartWithSameHostNameWaitsForLeaseExpiry(t *testing.T) {
	t.Parallel()
	w, f, run, release := hostNameFixture(t)
	w.Start("reconciler")
	worker, dispatcher := w.pod("p1")
	op := lab.OpID(run, "s1")
	w.Until("the first call is in flight", func() bool { return f.Effects(op) == 1 })
	worker.Kill()
	dispatcher.Kill()
	release()
	w.pod("p2")

	w.UntilRun(run, protocol.RunSucceeded)
	// A takeover records the previous lease's expiry, which shows whether it came too early.
	if got := w.Text(`SELECT string_agg(epoch || CASE WHEN previous_owner IS NULL THEN ' fresh'
		WHEN previous_expires_at <= created_at THEN ' after expiry' ELSE ' TOO EARLY' END, ', ' ORDER BY epoch)
		FROM leasehold.lease_journal WHERE run_id = $1`, run.String()); got != "1 fresh, 2 after expiry" {
		t.Errorf("terms: %s", got)
	}
	if n := w.Number(`SELECT count(DISTINCT owner) FROM leasehold.lease_journal WHERE run_id = $1`, run.String()); n != 2 {
		t.Errorf("two processes had %d owner ids", n)
	}
	if late := w.Text(`SELECT (max(created_at) FILTER (WHERE kind = 'expire') - max(created_at) FILTER (WHERE kind = 'claim')
		> interval '6 s')::text FROM leasehold.operation_journal WHERE operation_id = $1`, string(op)); late != "false" {
		t.Errorf("the call in flight was left dispatching beyond its claim and a sweep: %s", late)
	}
	if row := w.Op(op); row.Status != "succeeded" || row.ResolvedBy != "query" || f.Arrivals(op) != 1 || f.Effects(op) != 1 {
		t.Errorf("first call: %+v, %d arrivals, %d effects", row, f.Arrivals(op), f.Effects(op))
	}
}
