package taskspec

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func read(text string) (tasks []store.NewTask, err error) {
	err = Read("f", strings.NewReader(text), Preparer{Tools: []string{"mail"}}, func(t store.NewTask) error {
		tasks = append(tasks, t)
		return nil
	})
	return tasks, err
}

func TestReadAcceptsEverySpellingOfATask(t *testing.T) {
	t.Parallel()
	want := []store.NewTask{{
		TaskID: "t", Workflow: "w", Tenant: "acme", Priority: 100_000, Input: json.RawMessage(`[1]`),
		Deadline: time.Date(2031, 5, 6, 7, 0, 0, 0, time.UTC),
	}}
	for _, text := range []string{
		`{"task_id":"t","workflow":"w","tenant_id":"acme","priority":100000,"input":[ 1 ],"deadline":"2031-05-06T07:00:00Z"}`,
		"Task_ID: t\nworkflow: w\ntenant: acme\npriority: 1e5\nqueue:\ninput: [1.0]\ndeadline: 2031-05-06 09:00:00+0200",
	} {
		got, err := read(text)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", text, err, diff)
		}
	}
}

func TestReadNamesLineFieldAndCause(t *testing.T) {
	t.Parallel()
	const task, plan = "task_id: t\nworkflow: w\n", "task_id: t\nworkflow: plan\ninput:\n  steps:\n"
	for _, c := range []struct{ text, want string }{
		{"workflow: w\ntask_id: 12", "f:2: task_id: must be text: put it in quotes"},
		{"task_id: t\nworkflow: \"x\\ty\"", `f:2: workflow: "x\ty" has an unprintable character`},
		{"\n- hello", "f:2: a task must be an object"},
		{"- task_id: a\n- workflow: w", "f:1: workflow: must be given\nf:2: task_id: must be given"},
		{task + `queue: "\e[2J"`, `f:3: queue: "\x1b[2J" has an unprintable`},
		{task + "priority: 2147483648", "f:3: priority: must be a whole number between -2147483648 and 2147483647"},
		{task + "max_attempts: 1.5", "f:3: max_attempts: must be a whole number"},
		{task + "deadline: 2031-05-06", "f:3: deadline: must be a date with time and zone, such as 2030-01-31T17:00:00Z"},
		{task + "tenant_id: a\ntenant: b", `f:4: tenant: "tenant_id" is defined twice`},
		{plan + "  - request: 1\n    id: 7", "f:6: input.steps[0].id: must be text"},
		{plan + "  - {id: a, needs: b}", "f:5: input.steps[0].needs: must be a list"},
		{plan + "    id: a", "f:4: input.steps: must be a list"},
		{`{"task_id":"t","workflow":"plan","input":{"steps":[` + "\n" + `{"id":"a","request":1,` + "\n" + `"tool":"fax"}]}}`, `f:3: input.steps[0].tool: no tool "fax"`},
		{`{"task_id":"t","workflow":"w","input":"` + strings.Repeat("x", protocol.MaxInputBytes) + `"}`, "f:1: input: 16777218 bytes exceed the limit of 16 MiB"},
		{strings.Repeat("- 1\n", 50), "stopped after 20 mistakes"},
	} {
		if _, err := read(c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80q: got %v, want %s", c.text, err, c.want)
		}
	}
}

func TestSpoolSpillsToAFileAndCutsBatches(t *testing.T) {
	t.Parallel()
	var s Spool
	defer s.Close()
	const large = 12
	for i := range large + batchTasks {
		task := store.NewTask{Priority: i}
		if i < large {
			task.Input = make([]byte, 3<<20)
		}
		if err := s.Add(task); err != nil || s.recent.Len() > spoolMemory {
			t.Fatalf("%d bytes in memory, %v", s.recent.Len(), err)
		}
	}
	var sizes []int
	next := 0
	err := s.EachBatch(func(batch []store.NewTask) error {
		if batch[0].Priority != next {
			t.Errorf("a batch starts with task %d, want %d", batch[0].Priority, next)
		}
		sizes, next = append(sizes, len(batch)), next+len(batch)
		return nil
	})
	if want := append(slices.Repeat([]int{1}, large-1), batchTasks, 1); err != nil || !slices.Equal(sizes, want) {
		t.Errorf("batches %v, %v; want %v", sizes, err, want)
	}
}
