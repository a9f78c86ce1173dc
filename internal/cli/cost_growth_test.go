//go:build release && !race

package cli_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// singleReads return one effect, value or page about $TASK. Their cost must not depend on the rest of its family.
var singleReads = []string{
	"SELECT leasehold.effect_state(o, true) FROM leasehold.find_operation('$OP') o",
	"SELECT leasehold.allow_deletes(), leasehold.keep_intents('{$OP}', now() - interval '1 day')",
	"task show $TASK",
	"operation show $OP",
	"run list --task $TASK",
	"GET /api/v1/tasks/$TASK",
	"GET /api/v1/tasks/$TASK/result",
	"GET /api/v1/tasks/$TASK/values/quote",
	"GET /api/v1/tasks/$TASK/values/none",
	"GET /api/v1/tasks/$TASK/runs",
	"GET /api/v1/runs/$RUN/journal?limit=5",
	"GET /api/v1/runs/$CHILD",
	"GET /api/v1/runs/$CHILD/steps",
	"GET /api/v1/operations/$ESCAPED",
	"GET /api/v1/operations/$ESCAPED/events",
	"GET /api/v1/operations/$ESCAPED/choices",
	"GET /operations/$OP",
	"GET /runs/$CHILD",
}

// familyReads list or count all steps or effects of $TASK.
var familyReads = []string{
	"run show $TASK",
	"GET /api/v1/tasks/$TASK/effects",
	"GET /api/v1/tasks/$TASK/retry?fresh=true",
	"GET /api/v1/runs/$RUN/steps",
	"GET /api/v1/runs/$RUN/operations",
	"GET /runs/$RUN",
	"GET /tasks/$TASK",
}

// fleetReads list the tools or the processes.
var fleetReads = []string{"tool list", "GET /api/v1/tools", "GET /api/v1/fleet", "GET /tools", "GET /fleet"}

// familyShape describes a task whose calls all have an undo. Each child makes one call.
type familyShape struct {
	calls, children int
	fails           bool
}

// addFamily runs a task to its end, and returns the values of the reads' variables.
func (m *meter) addFamily(task string, shape familyShape) *strings.Replacer {
	pay := func(ctx context.Context, run *workflow.Run, n int) (bool, error) {
		_, err := run.CallAll(ctx, workflow.Call{
			Step: protocol.StepID(fmt.Sprint("pay-", n)), Tool: "once", Request: map[string]string{"key": fmt.Sprint(run.TaskID(), n)},
			Compensate: &workflow.Compensation{Tool: "pay", Request: struct{}{}, Inherited: true},
		})
		return true, err
	}
	child := workflow.Define(task+"-child", pay)
	parent := workflow.Define(task, func(ctx context.Context, run *workflow.Run, _ struct{}) (bool, error) {
		err := workflow.Publish(ctx, run, "quote", "quote", 49)
		for n := 0; n < shape.calls && err == nil; n++ {
			_, err = pay(ctx, run, n)
		}
		if err != nil {
			return false, err
		}
		var children []workflow.Future[bool]
		for n := range shape.children {
			children = append(children, child.Start(ctx, run, protocol.StepID(fmt.Sprint("child-", n)), 0))
		}
		if _, err = workflow.All(ctx, run, children...); err == nil && shape.fails {
			err = workflow.Fail(errors.New("out of stock"))
		}
		return true, err
	})
	run := runtest.Finish(m.t, m.Scene, parent, child).String()
	op := "default/" + run + "/pay-0/1"
	return strings.NewReplacer("$TASK", task, "$RUN", run, "$OP", op, "$ESCAPED", url.PathEscape(op),
		"$CHILD", m.activeRun("child/"+run+"/child-0"))
}

// buffersOf returns the lowest cost of each read in three rounds, because planning reads buffers too.
func (m *meter) buffersOf(values *strings.Replacer, reads []string) map[string]int64 {
	m.Exec(`VACUUM (ANALYZE)`)
	buffers := map[string]int64{}
	before := m.total()
	for _, read := range slices.Repeat(reads, 3) {
		request := values.Replace(read)
		if strings.HasPrefix(request, "SELECT ") {
			m.Exec("BEGIN; " + request + "; ROLLBACK")
		} else if status, output := m.send(request); status != http.StatusOK {
			m.t.Errorf("%s: status %d\n%.500s", read, status, output)
		}
		after := m.total()
		if least, seen := buffers[read]; !seen || after.buffers-before.buffers < least {
			buffers[read] = after.buffers - before.buffers
		}
		before = after
	}
	return buffers
}

func wantAtMost(t *testing.T, factor int64, small, large map[string]int64) {
	t.Helper()
	for read, buffers := range large {
		t.Logf("%s: %d buffers, and %d at ten times the size", read, small[read], buffers)
		if buffers == 0 || buffers > factor*small[read] {
			t.Errorf("%s: want at most %d times %d buffers, got %d", read, factor, small[read], buffers)
		}
	}
}

func TestReadsDoNotGrowWithTheirFamily(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, shapes := range map[string][2]familyShape{
		"calls":           {{calls: 30, children: 1}, {calls: 300, children: 1}},
		"undone calls":    {{calls: 20, children: 1, fails: true}, {calls: 200, children: 1, fails: true}},
		"children":        {{calls: 1, children: 20}, {calls: 1, children: 200}},
		"undone children": {{calls: 1, children: 20, fails: true}, {calls: 1, children: 200, fails: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMeter(t, "")
			m.AddHistory(1, 500)
			// Without any hidden field, masking would read nothing.
			hidden := m.Plan("crm", unsafeTool, `{}`)[0]
			m.Cancel(hidden)
			m.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden":{}}' WHERE operation_id = '` + string(hidden) + `'`)
			small := m.addFamily("small", shapes[0])
			large := m.addFamily("large", shapes[1])
			wantAtMost(t, 2, m.buffersOf(small, singleReads), m.buffersOf(large, singleReads))
			wantAtMost(t, 12, m.buffersOf(small, familyReads), m.buffersOf(large, familyReads))

			// A failed run lists the standing effects of its family.
			run := []string{"GET /api/v1/runs/$RUN"}
			wantAtMost(t, map[bool]int64{false: 2, true: 12}[shapes[0].fails], m.buffersOf(small, run), m.buffersOf(large, run))
		})
	}
}

func TestReadsDoNotGrowWithTheFleet(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, large := range map[string]struct{ tools, processes int }{"tools": {200, 3}, "processes": {20, 30}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			measure := func(tools, processes int) (single, lists map[string]int64) {
				m := newMeter(t, "")
				values := m.addFamily("order", familyShape{calls: 1, children: 1})
				m.addOpenWork()
				m.expect("cli", "tool pause ship --for 1h --reason test", http.StatusOK)
				report := rules.Report{Role: "reconciler", Tools: map[string]rules.Tool{}}
				for n := range tools {
					report.Tools[fmt.Sprint("tool", n)] = rules.Tool{ChecksInput: true, InputSchema: fmt.Sprintf(`{"title":"%d"}`, n)}
				}
				for n := range processes {
					if _, err := rules.On(m.Reconciler.Pool()).NewProcess(fmt.Sprint("p", n), report).Report(t.Context(), time.Hour); err != nil {
						t.Fatal(err)
					}
				}
				pages := []string{"GET /inbox", "GET /stuck", "GET /runs", "GET /overview"}
				return m.buffersOf(values, slices.Concat(singleReads, familyReads, pages)), m.buffersOf(values, fleetReads)
			}
			single, lists := measure(20, 3)
			largeSingle, largeLists := measure(large.tools, large.processes)
			wantAtMost(t, 2, single, largeSingle)
			wantAtMost(t, 2*10, lists, largeLists) // twice for each row
		})
	}
}
