//go:build suite

package provision_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

const clusters = 100

var user = store.Actor{Name: "test", Reason: "test"}

// cluster is a task, and what happens to it.
type cluster struct {
	id       protocol.TaskID
	machines []string
	// lastType is the server type of the last machine.
	lastType                     string
	rejected, cancelled, expires bool
}

func newCluster(n int) cluster {
	c := cluster{id: protocol.TaskID(fmt.Sprint("cluster-", n)), lastType: "cx23"}
	names := []string{"web", "db", "cache"}
	switch n % 10 {
	case 0:
		names = append(names, "queue", "search") // it needs approval
	case 1:
		c.rejected, c.lastType = true, "over-quota"
	case 2:
		c.rejected, names[2] = true, "reserved" // at its last call
	case 3, 5, 7, 9:
		c.cancelled = true
	case 4:
		c.expires = true
	}
	for _, name := range names {
		c.machines = append(c.machines, fmt.Sprint(c.id, "-", name))
	}
	return c
}

func (f *fixture) submit(c cluster) {
	var specs []string
	for i, name := range c.machines {
		kind, hours := "cx23", 0
		if i == len(c.machines)-1 {
			kind = c.lastType
		}
		if c.expires {
			hours = 1
		}
		specs = append(specs, fmt.Sprintf(`%q: {"type": %q, "disk_gb": 10, "keep_hours": %d}`, name, kind, hours))
	}
	f.Submit(store.NewTask{TaskID: c.id, Workflow: "cluster", Input: []byte("{" + strings.Join(specs, ",") + "}")})
	if len(c.machines) > 4 {
		f.Leasehold(f.AsOperator(), "run", "signal", string(c.id), "approve", "--data", "true").Must(f.t)
	}
}

func (f *fixture) cancel(c cluster) {
	if _, err := f.Operator.CancelTask(f.Ctx, c.id, user); !errors.Is(err, protocol.ErrTerminal) {
		f.must(err)
	}
}

// event happens at a second of the test.
type event struct {
	at float64
	do func()
}

func (f *fixture) faults() (events []event) {
	// One replica may have all the work, so each role also loses both at once.
	for i, victims := range [][]int{{1, 4}, {0, 3}, {2, 5}, {1}, {0}, {2}, {1, 4}} {
		events = append(events, event{float64(8 + 5*i), func() {
			// A call is in flight just after the fake has executed it.
			created := f.cloud.Count("created")
			f.Within(lab.Limit, 10*time.Millisecond, "a create", func() bool { return f.cloud.Count("created") > created })
			for _, i := range victims {
				f.replicas[i].Kill()
			}
			for _, i := range victims {
				f.start(i)
			}
		}})
	}
	// One replica of each role stays frozen past its leases and claims.
	for i := range roles {
		events = append(events, event{45, func() { f.replicas[i].Freeze() }}, event{115, func() { f.replicas[i].Thaw() }})
	}
	return events
}

func TestEachClusterIsCompleteOrGone(t *testing.T) {
	t.Parallel()
	f := setup(t, "-lose=11", "-rate=25")
	events := f.faults()
	for n := range clusters {
		c := newCluster(n)
		events = append(events, event{float64(n), func() { f.submit(c) }})
		if c.cancelled {
			events = append(events, event{float64(n) + 50*rand.Float64(), func() { f.cancel(c) }})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	began := time.Now()
	for _, e := range events {
		f.Within(2*lab.Limit, 20*time.Millisecond, "the next event", func() bool { return time.Since(began).Seconds() >= e.at })
		e.do()
	}
	f.awaitRuns()
	f.judge(false)
	f.cleanUp()
	f.judge(true)
	f.checkCoverage()
}

func (f *fixture) awaitRuns() {
	f.Within(20*time.Minute, time.Second, "all runs end", func() bool {
		if reason := f.Text(`SELECT min(operation_id || ': ' || attention) FROM leasehold.tool_operations`); reason != "null" {
			f.t.Fatalf("a call needs an operator: %s", reason)
		}
		return f.count(`(SELECT FROM leasehold.agent_runs WHERE finished_at IS NULL UNION ALL SELECT FROM leasehold.child_updates) open`) == 0
	})
}

// age makes the fake's resources two hours older.
func (f *fixture) age() {
	f.Until("the fake has aged", func() bool {
		req, err := http.NewRequestWithContext(f.Ctx, http.MethodPost, f.cloudURL+"/age/2h", nil)
		f.must(err)
		req.Close = true
		resp, err := (&http.Client{Timeout: lab.Limit}).Do(req)
		f.must(err)
		f.must(resp.Body.Close())
		return resp.StatusCode == http.StatusOK
	})
}

// cleanUp runs the example's schedule after the machines' time is up.
func (f *fixture) cleanUp() {
	f.age()
	f.Leasehold(f.AsOperator(), "schedule", "create", "cleanup", "--cron", "0 0 29 2 *", "-f", filepath.Join(f.source, "cleanup.yaml")).Must(f.t)
	f.Leasehold(f.AsOperator(), "schedule", "trigger", "cleanup").Must(f.t)
	f.awaitRuns()
}

// judge compares each machine's lines in the fake's log with the outcome of its cluster.
func (f *fixture) judge(cleanedUp bool) {
	steps := []string{"created volume", "created server", "attached volume", "created record"}
	undos := []string{"deleted volume", "deleted server", "detached volume", "deleted record"}
	lines := map[string]int{}
	for _, line := range f.cloud.Log() {
		lines[line]++
	}
	outcomes := map[protocol.RunStatus]int{}
	for n := range clusters {
		c := newCluster(n)
		status := protocol.RunStatus(f.Run(f.ActiveRun(c.id)).Status)
		outcomes[status]++
		if (status == protocol.RunFailed) != c.rejected {
			f.t.Errorf("%s has %s", c.id, status)
		}
		want := 0
		if status == protocol.RunSucceeded && !(cleanedUp && c.expires) {
			want = 1
		}
		for _, name := range c.machines {
			for i, step := range steps {
				if done, undone := lines[step+" "+name], lines[undos[i]+" "+name]; done > 1 || done-undone != want {
					f.t.Errorf("%s has %s, and the fake has %s %s %d times and undone that %d times", c.id, status, step, name, done, undone)
				}
			}
		}
	}
	f.t.Logf("%v: %d resources created, %d deleted", outcomes, f.cloud.Count("created"), f.cloud.Count("deleted"))
	if n := f.count(`leasehold.agent_runs WHERE status = 'failed' AND workflow NOT IN ('cluster','machine')`); n > 0 {
		f.t.Errorf("%d undos or removals have failed", n)
	}
}

func (f *fixture) checkCoverage() {
	for what, n := range map[string]int64{
		"lost responses":     int64(f.cloud.Count("lost response")),
		"throttled requests": int64(f.cloud.Count("refused rate_limit_exceeded")),
		"locked resources":   int64(f.cloud.Count("refused locked")),
		"lost leases":        f.count(`leasehold.lease_journal WHERE previous_owner IS NOT NULL`),
		"expired claims":     f.count(`leasehold.operation_journal WHERE kind = 'expire'`),
	} {
		f.t.Logf("%s: %d", what, n)
		if n == 0 {
			f.t.Errorf("the test had no %s", what)
		}
	}
}
