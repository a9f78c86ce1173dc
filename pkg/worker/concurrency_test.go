package worker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// The workers never poll by timer, so a lost wake-up stops the test. Consecutive runs of a key
// need different workers.
func TestWorkersRespectConcurrencyLimitWithoutPolling(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const workflows, runs = 3, 90
	tasks := make([]store.NewTask, runs)
	for i := range tasks {
		tasks[i] = store.NewTask{
			TaskID: protocol.TaskID(fmt.Sprint(i)), Workflow: fmt.Sprint("wf", i/2%workflows),
			ConcurrencyKey: fmt.Sprint("key", i%2), ConcurrencyLimit: 1 + i%2*2,
		}
	}
	cfg := fast()
	cfg.PollInterval, cfg.LeaseTTL = time.Hour, time.Hour
	for i := range 2 * workflows {
		b.start(t, cfg, b.open(t, "worker", 2), workflow.Define(fmt.Sprint("wf", i%workflows), func(context.Context, *workflow.Run, json.RawMessage) (any, error) { return "done", nil }))
	}
	count := func(sql string) (n int) {
		if err := b.admin.QueryRow(t.Context(), sql).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	if _, err := b.operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, tasks); err != nil {
		t.Fatal(err)
	}
	const succeeded = `SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded'`
	// A loaded machine may drop a notification, so the test replaces a few.
	done, stalls, progressed := 0, 0, time.Now()
	for tick := time.Tick(20 * time.Millisecond); done < runs; <-tick {
		if n := count(succeeded); n > done {
			done, progressed = n, time.Now()
		} else if time.Since(progressed) > 5*time.Second {
			stalls++
			if stalls > 2 {
				t.Fatalf("%d stalls after %d runs", stalls, done)
			}
			t.Logf("stalled after %d runs", done)
			count(`SELECT 0 FROM pg_notify('` + store.ChannelRuns + `', '')`)
			progressed = time.Now()
		}
	}
	if n := count(`WITH run AS (
		  SELECT t.concurrency_key AS key, t.concurrency_limit, j.created_at AS started_at, r.finished_at
		  FROM leasehold.agent_runs r JOIN leasehold.agent_tasks t USING (task_id) JOIN leasehold.run_journal j USING (run_id) WHERE j.kind = 'start')
		SELECT count(*) FROM run a WHERE a.concurrency_limit <
		  (SELECT count(*) FROM run o WHERE o.key = a.key AND o.started_at <= a.started_at AND o.finished_at > a.started_at)`); n > 0 {
		t.Errorf("%d runs started above their key's limit", n)
	}
}
