package machines

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"

	"example.com/provision/dns"
	"example.com/provision/fakecloud"
)

// startCloud starts the fake. Tests take no real time, so each request advances its clock.
func startCloud(t *testing.T, now time.Time, options fakecloud.Options) *strings.Builder {
	t.Helper()
	log := new(strings.Builder)
	options.Log = log
	options.Now = func() time.Time {
		now = now.Add(5 * time.Second)
		return now
	}
	fake := httptest.NewServer(fakecloud.New(options))
	t.Cleanup(fake.Close)
	t.Setenv("HCLOUD_ENDPOINT", fake.URL+"/v1")
	t.Setenv("HCLOUD_TOKEN", "token-of-the-fake")
	return log
}

// newEnv uses the real function tools. The DNS tools come from the configuration, so they need stubs.
func newEnv(t *testing.T, log *strings.Builder) *workflowtest.Env {
	t.Helper()
	env := workflowtest.New(t, machine, removal)
	env.UseTools(Program().Tools...)
	for tool, event := range map[string]string{createRecord.Name: "created", deleteRecord.Name: "deleted"} {
		workflowtest.Stub(env, tool, func(r dns.Record) (dns.Record, error) {
			if r.Name == fakecloud.Reserved {
				return r, functool.Reject("the name is not allowed")
			}
			fmt.Fprintln(log, event, "record", r.Name)
			return r, nil
		})
	}
	return env
}

func expectResources(t *testing.T, log *strings.Builder, want int) {
	t.Helper()
	if got := strings.Count(log.String(), "created") - strings.Count(log.String(), "deleted"); got != want {
		t.Errorf("%d resources exist, want %d:\n%s", got, want, log)
	}
}

var small = Spec{Type: "cx23", DiskGB: 10}

func TestClusterIsCompleteOrGone(t *testing.T) {
	for name, c := range map[string]struct {
		other     Spec
		loseEvery int
		cancelAt  time.Duration
		resources int
	}{
		"complete":         {other: small, resources: 6},
		"lost-responses":   {other: small, loseEvery: 2, resources: 6},
		"over-quota":       {other: Spec{Type: fakecloud.OverQuota, DiskGB: 10}},
		"no-disk":          {other: Spec{Type: "cx23"}},
		fakecloud.Reserved: {other: small},
		"cancelled":        {other: small, cancelAt: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			log := startCloud(t, time.Now(), fakecloud.Options{Boot: time.Minute, LoseEvery: c.loseEvery})
			env := newEnv(t, log)
			if c.cancelAt > 0 {
				env.Cancel(c.cancelAt)
			}
			_, err := workflowtest.Run(env, cluster, map[string]Spec{"db": small, name: c.other})
			statuses := fmt.Sprint(workflowtest.Published[string](env, "status"))
			if complete := c.resources > 0; (err == nil) != complete || (statuses == "[creating ready]") != complete {
				t.Errorf("error: %v, statuses: %s", err, statuses)
			}
			expectResources(t, log, c.resources)
		})
	}
}

func TestServerThatNeverBootsIsDeleted(t *testing.T) {
	log := startCloud(t, time.Now().Add(-time.Hour), fakecloud.Options{})
	_, err := workflowtest.Run(newEnv(t, log), cluster, map[string]Spec{"db": {Type: fakecloud.Broken, DiskGB: 10}})
	if !strings.Contains(fmt.Sprint(err), "did not boot") {
		t.Errorf("error: %v", err)
	}
	expectResources(t, log, 0)
}

func TestLargeClusterNeedsApproval(t *testing.T) {
	for approved, resources := range map[bool]int{true: 15, false: 0} {
		log := startCloud(t, time.Now(), fakecloud.Options{})
		env := newEnv(t, log)
		workflowtest.Send(env, time.Hour, approval, approved)
		_, err := workflowtest.Run(env, cluster, map[string]Spec{"a": small, "b": small, "c": small, "d": small, "e": small})
		if (err == nil) != approved {
			t.Errorf("approved: %t, error: %v", approved, err)
		}
		expectResources(t, log, resources)
	}
}

func TestCleanupRemovesOnlyStaleMachines(t *testing.T) {
	log := startCloud(t, time.Now().Add(-2*time.Hour), fakecloud.Options{})
	specs := map[string]Spec{"kept": small, "fresh": {Type: "cx23", DiskGB: 10, KeepHours: 3}, "stale": {Type: "cx23", DiskGB: 10, KeepHours: 1}}
	if _, err := workflowtest.Run(newEnv(t, log), cluster, specs); err != nil {
		t.Fatal(err)
	}
	if _, err := workflowtest.Run(newEnv(t, log), cleanup, none{}); err != nil || !strings.Contains(log.String(), "deleted server stale") {
		t.Errorf("error: %v, log:\n%s", err, log)
	}
	expectResources(t, log, 6)
}
