package store_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestLabelFiltersUseTheIndex(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(func(n *store.NewTask) { n.Labels = protocol.Labels{"team": "pay"} })
	others := make([]store.NewTask, 2000)
	for i := range others {
		others[i] = store.NewTask{TaskID: protocol.TaskID(strconv.Itoa(i)), Workflow: "wf"}
	}
	if _, err := b.operator.CreateTasks(b.ctx, ada, others); err != nil {
		t.Fatal(err)
	}
	b.asSuperuser(`ANALYZE`)
	var sent seen
	auditor := b.open("auditor", func(c *store.Config) { c.Tracer = &sent })
	check := func(found bool, err error) {
		t.Helper()
		last := sent.list[len(sent.list)-1]
		plan := strings.Join(b.column("EXPLAIN "+last.SQL, last.Args...), "\n")
		if err != nil || !found || !strings.Contains(plan, "agent_tasks_labels_idx") || strings.Contains(plan, "Seq Scan on agent_") {
			t.Errorf("found: %t, %v\n%s", found, err, plan)
		}
	}
	tasks, err := auditor.FindTasks(b.ctx, store.TaskFilter{Labels: "team=pay"}, store.Page{})
	check(len(tasks) == 1 && tasks[0].Labels.String() == "team=pay", err)
	runs, err := auditor.ListRuns(b.ctx, store.RunFilter{Labels: "team=pay"}, store.Page{})
	check(len(runs) == 1 && runs[0].RunID == run, err)
	page, err := auditor.BrowseRuns(b.ctx, store.RunQuery{Labels: "team=pay"})
	check(len(page.Runs) == 1 && page.Runs[0].RunID == run, err)
}
