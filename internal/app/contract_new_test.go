package app

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// runUnderOldWitness runs a role until it has logged message, and returns that record. The witness must stay unchanged.
func runUnderOldWitness(t *testing.T, s *ledgertest.Scene, role config.Role, message string) map[string]any {
	t.Helper()
	path, old := filepath.Join(t.TempDir(), "witness"), store.Beat{Incarnation: 1, Number: 1 << 20}
	witness := contract.NewFile(path)
	if _, err := witness.Advance(old); err != nil {
		t.Fatal(err)
	}
	p := inProcess(t, stock(role), "--config", configFile(t, s.DB.DSN(string(role)), "contract: {witness_file: '"+path+"'}"))
	record := p.log.wait(t, message)
	p.signal(syscall.SIGTERM)
	p.exit(t)
	if b, err := witness.Read(); err != nil || b != old {
		t.Errorf("the witness has %+v, %v", b, err)
	}
	return record
}

func TestNewDatabaseUnderAnOldWitnessSendsNothing(t *testing.T) {
	t.Parallel()
	for _, role := range []config.Role{config.RoleDispatcher, config.RoleReconciler, config.RoleWorker} {
		s := ledgertest.New(t)
		charge := s.Plan("charge", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000}, `{}`)[0]
		if record := runUnderOldWitness(t, s, role, "database contract is broken"); record["detail"] != contract.NewDatabase {
			t.Errorf("%s logs %v", role, record)
		}
		got := s.Text(`SELECT g.state || ' ' || b.beat FROM leasehold.database_gate g, leasehold.contract_beat b`) + " " + string(s.Status(charge))
		if got != "closed 0 prepared" {
			t.Errorf("%s: the gate, the heartbeat and the call are %s", role, got)
		}
	}
}

func TestWitnessThatIsAheadClosesTheGateOfARunningDatabase(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	s.Exec(`UPDATE leasehold.contract_beat SET beat = 1`)
	charge := s.Plan("charge", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000}, `{}`)[0]
	if record := runUnderOldWitness(t, s, config.RoleDispatcher, "database contract is broken"); record["detail"] != contract.Behind {
		t.Errorf("the dispatcher logs %v", record)
	}
	runUnderOldWitness(t, s, config.RoleReconciler, "closed the gate of a database that lacks a heartbeat")
	if got := s.Text(`SELECT leasehold.gate_state() || ' ' || beat FROM leasehold.contract_beat`) + " " + string(s.Status(charge)); got != "closed 1 prepared" {
		t.Errorf("the gate, the heartbeat and the call are %s", got)
	}
	if err := s.Dispatcher.CloseNewDatabase(t.Context()); err != nil || s.Text(`SELECT state FROM leasehold.database_gate`) != "open" {
		t.Errorf("a database with a heartbeat was closed as a new one: %v", err)
	}
}
