//go:build release

package managed_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/kubetest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// steps is the number of calls in each task.
const steps = 3

// settings keeps every default of timing. The tool cannot deduplicate or look up a call.
const settings = `
http: {listen: "127.0.0.1:0"}
tools: [{name: mail, kind: http, config: {url: "%s/effects", capabilities: {class: none}}}]
`

// fleet is two replicas of each role under load, with the manual's contract settings and the chart's kind of witness.
type fleet struct {
	*lab.World

	server      *labtest.Managed
	witness     *kubetest.Server
	tool        *lab.Tool
	config      string // the file
	environ     []string
	reconcilers []*lab.Process
	// submitted counts the load's tasks whose creation was acknowledged, and finished those that have made their last call.
	submitted, finished atomic.Int64
	stopLoad            func()
}

func startFleet(t *testing.T, o labtest.ManagedOptions) *fleet {
	t.Helper()
	f := &fleet{server: labtest.NewManaged(t, o), witness: kubetest.New(t), tool: lab.NewTool(t)}
	f.server.Install(&programs)
	f.World = labtest.On(t, f.server, &programs)
	f.tool.Change(func(tool *lab.Tool) {
		tool.Committed = func(a *lab.Arrival) {
			if a.Step == fmt.Sprint("s", steps) {
				f.finished.Add(1)
			}
			a.Delay(200 * time.Millisecond) // so that some calls are always in flight
		}
	})
	maintenance := doctest.Blocks(doctest.Section(t, programs.Root+"/docs/operations/managed.md", "Maintenance"), "yaml")[0]
	f.config = f.File(fmt.Sprintf(settings, f.tool.URL) + maintenance)
	f.environ = []string{"LEASEHOLD_CONFIG=" + f.config, "LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP=" + kubetest.Name, "KUBECONFIG=" + f.witness.Kubeconfig}
	for range 2 {
		f.reconcilers = append(f.reconcilers, f.start("reconciler").Ready())
		f.start("worker").Ready()
		f.start("dispatcher").Ready()
	}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() { f.submit(ctx) })
	f.stopLoad = func() { cancel(); load.Wait() }
	t.Cleanup(f.stopLoad)
	f.awaitWork()
	return f
}

func (f *fleet) start(role string, options ...lab.Option) *lab.Process {
	f.T.Helper()
	for _, variable := range f.environ {
		options = append(options, lab.Env(variable))
	}
	return f.Start(role, append(options, lab.WithFile(f.config))...)
}

// submit creates up to 20 tasks a second, and repeats each one until it is acknowledged.
func (f *fleet) submit(ctx context.Context) {
	for ; ctx.Err() == nil; loops.Sleep(ctx, 50*time.Millisecond) {
		if backlog := f.submitted.Load() - f.finished.Load(); backlog > 20 {
			continue // a slow machine must not fall behind for ever
		}
		id := protocol.TaskID(fmt.Sprint("load-", f.submitted.Load()))
		created, err := f.Operator.CreateTasks(ctx, store.Actor{Name: "test"}, []store.NewTask{{TaskID: id, Workflow: "plan", Input: lab.Chain("mail", steps)}})
		if err == nil && created[0].Err == nil {
			f.submitted.Add(1)
		}
	}
}

// awaitWork waits until a task that is submitted from now on has succeeded, and returns how long that took.
func (f *fleet) awaitWork() (took time.Duration) {
	f.T.Helper()
	since := f.Text(`SELECT clock_timestamp()::text`)
	f.Within(lab.Limit, 100*time.Millisecond, "a new task succeeds", func() bool {
		took = time.Millisecond * time.Duration(f.Number(`SELECT coalesce(extract(epoch FROM min(finished_at) - $1::text::timestamptz) * 1000, 0)::bigint
			FROM leasehold.agent_runs WHERE status = 'succeeded' AND created_at > $1::text::timestamptz`, since))
		return took > 0
	})
	return took
}

// finish stops the load. Every acknowledged task must then succeed, with one effect for each call.
func (f *fleet) finish(t *testing.T) {
	t.Helper()
	f.stopLoad()
	f.Within(lab.Limit, 100*time.Millisecond, "all runs succeed", func() bool {
		if call := f.Text(`SELECT min(operation_id || ': ' || attention) FROM leasehold.tool_operations WHERE status = 'unknown'`); call != "null" {
			t.Fatalf("a call needs an operator: %s", call)
		}
		return f.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status <> 'succeeded'`) == 0
	})
	runs := f.Number(`SELECT count(*) FROM leasehold.agent_runs`)
	calls := f.Number(`SELECT count(*) FROM leasehold.tool_operations`)
	if effects := len(f.tool.Operations()); runs < f.submitted.Load() || int64(effects) != calls || len(f.tool.Duplicates()) > 0 {
		t.Errorf("%d acknowledged tasks, %d runs, %d calls, %d effects, duplicates %v", f.submitted.Load(), runs, calls, effects, f.tool.Duplicates())
	}
	f.command("doctor", "--ledger").Must(t)
	t.Logf("%d tasks made %d calls, %d of them sent by a reconciler", runs, calls,
		f.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE attempts > 1`))
}

func (f *fleet) command(args ...string) lab.CommandResult {
	f.T.Helper()
	return f.Leasehold(append(f.AsOperator(), f.environ...), args...)
}

// verdict returns the loss that `failover status` reports, or "" if nothing waits for an acknowledgement.
func (f *fleet) verdict(t *testing.T) string {
	t.Helper()
	var status struct{ Loss contract.Loss }
	answer := f.command("failover", "status", "-o", "json")
	if err := json.Unmarshal([]byte(answer.Out), &status); err != nil {
		t.Fatalf("%v: %+v", err, answer)
	}
	return status.Loss.Verdict
}

// awaitReconcilers waits until each reconciler has logged these words.
func (f *fleet) awaitReconcilers(words ...string) {
	f.T.Helper()
	for _, p := range f.reconcilers {
		f.Until(fmt.Sprint("a reconciler logs ", words), func() bool { return p.Count(words...) > 0 })
	}
}
