//go:build release

package fieldcases_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// aegra/aegra#519 (fix, 2026-08-16): on SIGTERM, and so in every rolling deploy, runs that were
// still executing at the drain deadline ended as interrupted and were never resumed. After a
// SIGKILL they were recovered, so only a graceful shutdown lost work.

// longLease makes leases outlast the test, so that a run can change workers only by a release.
func longLease(name string) []lab.Option {
	return []lab.Option{
		lab.Named(name), lab.Set("worker.lease_ttl", "10m"), lab.Set("worker.heartbeat_interval", "1s"),
		lab.Set("worker.heartbeat_timeout", "900ms"), lab.Set("worker.drain_timeout", drainLimit.String()),
	}
}

const drainLimit = time.Second

// checkExit waits for a terminated process, and checks that it exited cleanly and in time.
func checkExit(t *testing.T, p *lab.Process, terminated time.Time) {
	t.Helper()
	code := p.Wait()
	if took := time.Since(terminated); code != 0 || took > drainLimit+2*time.Second {
		t.Errorf("%s ended with code %d after %s", p.Name, code, took)
	}
}

// submitLingering submits a run whose local step lasts until end is called.
func (w *world) submitLingering(nt store.NewTask, tool string) (run protocol.RunID, end func()) {
	w.t.Helper()
	file := filepath.Join(w.t.TempDir(), "end")
	input, err := json.Marshal(map[string]string{"file": file, "tool": tool})
	if err != nil {
		w.t.Fatal(err)
	}
	nt.Workflow, nt.Input = "linger", input
	return w.Submit(nt), func() {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			w.t.Error(err)
		}
	}
}

// The test needs more restarts than attempts. It scales ten and three down to five and two.
func TestRollingRestartDoesNotUseUpAttempts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	worker := w.Start("labworker", longLease("worker-0")...)
	run, end := w.submitLingering(store.NewTask{MaxAttempts: 2}, "")
	const restarts = 5
	for i := range restarts {
		w.Until(fmt.Sprintf("worker-%d has the run", i), func() bool {
			r := w.Run(run)
			return r.Owner != "" && r.Epoch == int64(i+1)
		})
		next := w.Start("labworker", longLease(fmt.Sprintf("worker-%d", i+1))...).Ready()
		terminated := time.Now()
		worker.Terminate()
		checkExit(t, worker, terminated)
		worker = next
	}
	w.Until("the last worker has the run", func() bool { r := w.Run(run); return r.Owner != "" && r.Epoch == restarts+1 })
	if r := w.Run(run); r.Attempts != 1 {
		t.Errorf("after %d restarts %d attempts are charged", restarts, r.Attempts)
	}
	end()
	w.UntilRun(run, protocol.RunSucceeded)
}
