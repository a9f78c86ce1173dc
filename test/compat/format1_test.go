//go:build compat

package compat_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// approveParked approves the held operations of parked runs, which forces a replay after each.
func (v version) approveParked() {
	v.t.Helper()
	// The current store cannot list operations in a released schema.
	for id := range strings.FieldsSeq(v.Text(`SELECT coalesce(string_agg(operation_id, ' '), '')
		FROM leasehold.tool_operations JOIN leasehold.worker_leases USING (run_id) WHERE hold = 'approval' AND owner IS NULL`)) {
		v.cli("operation", "approve", id, "--reason", "test")
	}
}

func (v version) finish(runs ...protocol.RunID) {
	v.t.Helper()
	for _, run := range runs {
		v.Within(2*time.Minute, 200*time.Millisecond, "the run succeeds", func() bool {
			v.approveParked()
			return v.Run(run).Status == "succeeded"
		})
	}
}

func testFormat1WorkflowsReplay(t *testing.T, release *tree) {
	s := newSite(t, release, fastTiming)
	old := s.old.start()
	unordered, resuming := s.old.create("map", "unordered", "0"), s.old.create("checkpoints", "resuming", "0")
	// The release takes both branches of this one.
	twice := s.old.create("twice", "fallback", t.TempDir()+"/failed")
	s.old.finish(twice)
	stop(t, old...)

	s.new.migrate()
	s.new.start()
	once := s.new.create("once", "fallback", t.TempDir()+"/failed")
	s.new.finish(once, unordered, resuming)
	effects := s.effects()
	for intent, n := range effects {
		if (n == 1) == (intent == "twice/price") {
			t.Errorf("%s has %d effects", intent, n)
		}
	}
	if len(effects) != 6+4+2 {
		t.Errorf("effects = %v, want 12 intents", effects)
	}
	report := s.new.cli("doctor", "-o", "json")
	for _, run := range []protocol.RunID{twice, once, unordered, resuming} {
		if strings.Contains(report, run.String()) != (run == twice) {
			t.Errorf("doctor should report the skipped effect of run %s alone:\n%s", twice, report)
		}
	}
}

// Remove this test when migrations.MinProtocol exceeds 1.
func testFormat1WorkerSkipsAHandledError(t *testing.T, release *tree) {
	s := newSite(t, release, fastTiming)
	s.new.migrate()
	upgraded := s.new.start(current.worker())
	newer := s.new.create("newer", "fallback", t.TempDir()+"/failed")
	s.new.awaitParked(newer)
	stop(t, upgraded...)
	epoch := s.new.Run(newer).Epoch

	s.old.start()
	s.old.approveParked()
	s.old.Until("the run is woken", func() bool { run := s.old.Run(newer); return run.Queued || run.Epoch != epoch })
	s.old.finish(s.old.create("behind", "fallback", t.TempDir()))
	if run := s.old.Run(newer); run.Epoch != epoch {
		t.Fatalf("the released worker took the run: %+v", run)
	}
	s.new.start(current.worker())
	s.new.finish(newer)
	s.checkOneEffectPerTask(t)
}
