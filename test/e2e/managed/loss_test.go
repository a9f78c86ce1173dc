//go:build release

package managed_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/kubetest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// expectClosedGate checks that the server takes no task, and that no call has been repeated.
func (f *fleet) expectClosedGate(t *testing.T) {
	t.Helper()
	_, err := f.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: "early", Workflow: "plan"}})
	if incarnation := f.Number(`SELECT incarnation FROM leasehold.database_gate`); !errors.Is(err, protocol.ErrGateClosed) || incarnation != 1 {
		t.Errorf("incarnation %d, a new task: %v", incarnation, err)
	}
	if d := f.tool.Duplicates(); len(d) > 0 {
		t.Errorf("duplicate effects: %v", d)
	}
}

func TestMissingHeartbeatKeepsTheGateClosed(t *testing.T) {
	t.Parallel()
	// Each function copies the database, and returns a function that puts the copy in its place.
	for name, copyDatabase := range map[string]func(*labtest.Managed) func(){
		"a standby that fell behind": func(m *labtest.Managed) func() {
			standby := m.Standby()
			m.Detach(standby)
			return func() { m.SwitchTo(standby, 0) }
		},
		"an older backup": func(m *labtest.Managed) func() {
			backup := m.Backup()
			return func() { m.Restore(backup) }
		},
	} {
		for lacks, options := range map[string]labtest.ManagedOptions{"": {}, " without WAL functions": {WithoutWAL: true}} {
			t.Run(name+lacks, func(t *testing.T) {
				t.Parallel()
				f := startFleet(t, options)
				replace := copyDatabase(f.server)
				// A reconciler starts a heartbeat only after it has seen the response to its last one.
				copied := f.Number(`SELECT beat FROM leasehold.contract_beat`)
				f.Until("a later heartbeat is acknowledged", func() bool { return f.Number(`SELECT beat FROM leasehold.contract_beat`) > copied+2 })
				replace()
				f.awaitReconcilers("until an operator acknowledges")
				f.expectClosedGate(t)
				f.Until("the loss is certain", func() bool { return f.verdict(t) == contract.LossCertain })
			})
		}
	}
}

func TestUnreadableWitnessKeepsTheGateClosed(t *testing.T) {
	t.Parallel()
	f := startFleet(t, labtest.ManagedOptions{WithoutWAL: true})
	f.witness.Fail(kubetest.Unavailable)
	f.server.Restart(0)
	for _, p := range f.reconcilers {
		checked := time.Now().Add(2 * time.Second)
		f.Until("the reconciler has looked at the new server several times", func() bool {
			return p.Metric("leasehold_contract_looked_timestamp_seconds") > float64(checked.Unix()) &&
				p.Metric(`leasehold_contract_broken{reason="identity"}`) == 1
		})
	}
	f.expectClosedGate(t)

	f.witness.Fail(kubetest.None)
	f.awaitWork()
	f.finish(t)
}

// The copy has the last heartbeat, so only the operator knows that later commits may be missing.
func TestAssumedLossHoldsCallsThatTheWitnessCannotSee(t *testing.T) {
	t.Parallel()
	f := startFleet(t, labtest.ManagedOptions{})
	for _, p := range f.reconcilers {
		p.Terminate()
		p.Wait()
	}
	backup := f.server.Backup()
	f.stopLoad()
	f.server.Restore(backup) // it keeps the timeline, as a restarted server does
	f.reconcilers = []*lab.Process{f.start("reconciler", lab.Set("contract.reopen", "manual"))}
	f.awaitReconcilers("until an operator acknowledges")
	if verdict := f.verdict(t); verdict != contract.LossNone {
		t.Fatalf("the witness sees a loss: %s", verdict)
	}
	if status := f.command("failover", "status"); !strings.Contains(status.Errors, "--assume-loss") || strings.Contains(status.Errors, "next:") {
		t.Errorf("status offers a command that trusts the copy: %s", status.Errors)
	}
	for range 2 { // the command can be repeated
		f.command("failover", "recover", "--fenced", "--assume-loss", "--stopped-for", "1h", "--wait", "0", "--reason", "restored").Must(t)
	}
	state := f.Text(`SELECT state FROM leasehold.database_gate`)
	if tasks := f.Number(`SELECT count(*) FROM leasehold.failover_tasks`); state != "no_dispatch" || tasks == 0 {
		t.Errorf("the gate is %s, and %d tasks wait for the recovery", state, tasks)
	}
}
