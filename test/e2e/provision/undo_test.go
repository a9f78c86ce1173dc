//go:build suite

package provision_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

const fleet = protocol.TaskID("fleet")

// createFleet starts a cluster of n machines, and waits until all but one have succeeded. That one does not boot, and fails once the
// fake has aged. If protect is set, the fake refuses to delete the newest of the others.
func (f *fixture) createFleet(n int, protect bool) {
	specs := []string{`"broken": {"type": "broken", "disk_gb": 10}`}
	for i := 1; i < n; i++ {
		kind := "cx23"
		if protect && i == n-1 {
			kind = "protected"
		}
		specs = append(specs, fmt.Sprintf(`"m%04d": {"type": %q, "disk_gb": 10}`, i, kind))
	}
	f.Submit(store.NewTask{TaskID: fleet, Workflow: "cluster", Input: []byte("{" + strings.Join(specs, ",") + "}")})
	f.Leasehold(f.AsOperator(), "run", "signal", string(fleet), "approve", "--data", "true").Must(f.t)
	f.Within(14*time.Minute, 250*time.Millisecond, "the machines are ready", func() bool {
		return f.count(`leasehold.agent_runs WHERE workflow = 'machine' AND status = 'succeeded'`) == int64(n-1) && f.cloud.Count("created server broken") == 1
	})
}

// awaitDeleted waits until n machines are gone. A machine's volume is deleted last.
func (f *fixture) awaitDeleted(n int, limit time.Duration) {
	f.Within(limit, 250*time.Millisecond, fmt.Sprint(n, " machines are deleted"), func() bool { return f.cloud.Count("deleted volume") >= n })
	if servers := f.cloud.Count("deleted server"); servers != n {
		f.t.Errorf("%d servers are deleted, want %d", servers, n)
	}
}

// expectOneFailedUndo checks that only the refused delete needs an operator.
func (f *fixture) expectOneFailedUndo() {
	f.awaitRuns()
	out := f.Leasehold(f.AsOperator(), "operation", "list", "--undo-failed").Must(f.t)
	if strings.Count(out, "server.create") != 1 || strings.Count(out, "\n") != 1 {
		f.t.Errorf("want the failed undo of one server, got:\n%s", out)
	}
}

// timed runs a command, and logs how long it took.
func (f *fixture) timed(args ...string) {
	began := time.Now()
	f.Leasehold(f.AsOperator(), args...).Must(f.t)
	f.t.Logf("%s took %v", strings.Join(args, " "), time.Since(began).Round(time.Millisecond))
}

// cancelFleet cancels the cluster, and waits until n machines are gone.
func (f *fixture) cancelFleet(n int, limit time.Duration) {
	f.timed("run", "cancel", string(fleet), "--dry-run")
	began := time.Now()
	f.timed("run", "cancel", string(fleet), "--reason", "test")
	f.age()
	f.awaitDeleted(n, limit-time.Since(began))
	f.t.Logf("%d machines were gone %v after the cancellation", n, time.Since(began).Round(time.Second))
	for _, p := range f.replicas {
		for _, line := range p.Log() {
			if strings.Contains(line, `"level":"ERROR"`) {
				f.t.Errorf("a process has logged: %s", line)
			}
		}
	}
}

func withoutRateLimit(config string) string {
	return strings.Replace(config, ", fleet: {rate: {per_second: 3, burst: 10}}", "", 1)
}

func TestRefusedDeleteDelaysNoOtherMachine(t *testing.T) {
	t.Parallel()
	f := setup(t, "-boot=0", "-action=0", "-delay=0", "-rate=0")
	f.createFleet(12, true)
	f.age()
	f.awaitDeleted(11, lab.Limit) // ten, and the one that has failed
	f.expectOneFailedUndo()
}

// This test and the next log their times, so they do not run in parallel.
func TestClusterWithSlowDeletesIsGoneInTenMinutes(t *testing.T) {
	f := setup(t, "-delete=2m")
	f.createFleet(100, true)
	f.cancelFleet(99, 10*time.Minute)
	f.expectOneFailedUndo()
}

func TestClusterOfAThousandIsCancelled(t *testing.T) {
	f := setupWith(t, withoutRateLimit, "-boot=0", "-delay=0", "-rate=0")
	f.createFleet(1000, false)
	f.cancelFleet(1000, 10*time.Minute)
	f.awaitRuns()
}
