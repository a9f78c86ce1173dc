//go:build suite && deploys

package python_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// toolTrial replaces the processes of a Go program with function tools, one at a time and under traffic.
type toolTrial struct {
	*site

	random   *rand.Rand
	replicas [6]*lab.Process // two of each role
	// fails says for each task whether it fails on purpose.
	fails map[string]bool
}

// A proof of absence waits for the claim to end, so claims are short.
const toolTrialSettings = `
http: {listen: '127.0.0.1:0'}
dispatcher: {claim_ttl: 6s, drain_timeout: 5s, send_margin: 500ms, pause_cap: 2s}
reconciler: {claim_ttl: 6s, drain_timeout: 5s, interval: 500ms, backoff_base: 1s, backoff_cap: 2s}`

// runToolDeploys rolls out a release whose types have a new field, then one with a bug in a tool, and then its fix.
func runToolDeploys(t *testing.T, seed uint64, counted figures) {
	t.Helper()
	tr := &toolTrial{site: newFleet(t).site, random: rand.New(rand.NewPCG(seed, 1)), fails: map[string]bool{}}
	old, bug := tr.random.IntN(2), []string{"quote", "ship"}[seed%2]
	tr.roll(old, "", 1)
	tr.roll(old+1, "", 6)
	tr.await("the rollout's tasks end without an operator", func() bool { return tr.unfinished() == 0 })

	tr.roll(old+1, bug, 0)
	tr.submit(3)
	const waiting = `FROM leasehold.tool_operations WHERE status = 'unknown' AND attention LIKE 'the tool has a bug%'`
	tr.await("the calls have used their attempts", func() bool { return tr.Number(`SELECT count(*) `+waiting) == tr.unfinished() })
	counted["calls that waited for a fix"] += int(tr.unfinished())
	tr.roll(old+1, "", 0)
	tr.await("the tasks end after the fix", func() bool {
		if id := tr.Text(`SELECT min(operation_id) ` + waiting + ` AND tool_name = 'ship'`); id != "null" {
			// It is refused if a lookup has just changed the operation, and is then repeated.
			tr.Leasehold(tr.AsOperator(), "operation", "resend", id, "--accept-duplicate", "--reason", "the tool is fixed")
		}
		return tr.unfinished() == 0
	})

	for task, fails := range tr.fails {
		want := []string{"charge", "ship"}
		if fails {
			want = append(want, "refund")
		}
		if got := tr.service.effects(task); !slices.Equal(got, want) {
			t.Errorf("%s has the effects %q, want %q", task, got, want)
		}
	}
	counted["tasks with Go tools"] += len(tr.fails)
	counted["calls that met another input type"] += int(tr.Number(
		`SELECT count(DISTINCT operation_id) FROM leasehold.operation_journal WHERE evidence @> '{"answer": {"status": 409}}'`))
}

// roll replaces the replicas in a random order, and submits some tasks after each.
func (tr *toolTrial) roll(release int, bug string, tasks int) {
	for _, i := range tr.random.Perm(len(tr.replicas)) {
		role := []string{"worker", "dispatcher", "reconciler"}[i%3]
		next := tr.Start("gotools", tr.As(role), lab.WithFile(tr.File(toolTrialSettings)),
			lab.Env("SERVICE="+tr.service.address), lab.Env(fmt.Sprint("RELEASE=", release)), lab.Env("BUG="+bug)).MayRecover()
		next.AwaitLog("role started")
		if old := tr.replicas[i]; old != nil {
			old.Terminate()
			old.Wait()
		}
		tr.replicas[i] = next
		tr.submit(tasks)
	}
}

func (tr *toolTrial) submit(n int) {
	for range n {
		task := fmt.Sprint("order-", len(tr.fails))
		tr.fails[task] = tr.random.IntN(4) == 0
		tr.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "functions", Input: fmt.Append(nil, tr.fails[task])})
	}
}
