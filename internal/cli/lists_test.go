//go:build ci

package cli_test

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// walk follows a list to its last page, and counts the rows by id.
func (s *served) walk(via, request, rowPattern string) map[string]int {
	s.t.Helper()
	row, link := regexp.MustCompile(rowPattern), regexp.MustCompile(`(?:--cursor |"next":"|rel="next" href=")([^"\s]+)`)
	rows, page := map[string]int{}, request
	for range 30 {
		status, output := s.through(via, page)
		if status != 200 {
			s.t.Fatalf("%s %s: %d %s", via, page, status, output)
		}
		for _, id := range row.FindAllString(output, -1) {
			rows[id]++
		}
		next := link.FindStringSubmatch(output)
		if next == nil {
			return rows
		}
		page = cmp.Or(map[string]string{"api": request + "&cursor=" + next[1], "console": html.UnescapeString(next[1])}[via], request+" --cursor "+next[1])
	}
	s.t.Fatalf("%s %s does not end", via, request)
	return nil
}

// The rows of one commit share their creation time.
func TestListsReturnEveryRowOnce(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const tasks, operations = 120, 1100
	var batch []store.NewTask
	for i := range tasks - 2 {
		batch = append(batch, store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("bulk-", i)), Workflow: "w"})
	}
	s.Plan("mail", unsafeTool, `{}`)
	if _, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "first"}, batch); err != nil {
		t.Fatal(err)
	}
	run := s.Column(s.Plan("mail", unsafeTool, slices.Repeat([]string{`{}`}, operations)...)[0], "run_id")
	// More entries than one filtered page scans.
	s.Exec(`INSERT INTO leasehold.audit_log (actor, database_role, action, reason) SELECT 'other', 'x', 'pause_queue', '' FROM generate_series(1, 20001)`)
	const task, operation, pageRow = `(task|bulk)-\d+`, `default/[^"\s]+`, `title="default/[^"]+`
	for _, c := range []struct {
		via, request, row string
		want              int
	}{
		{"cli remote-cli", "task list", task, tasks},
		{"cli remote-cli", "task list --all", task, tasks},
		{"cli remote-cli", "run list", task, tasks},
		{"cli remote-cli", "run list --before 2999-01-01T00:00:00Z", task, tasks},
		{"cli remote-cli", "op list --limit 400", operation, operations + 1},
		{"cli remote-cli", "op list --limit 400 --snoozed", operation, operations + 1},
		{"cli remote-cli", "run show " + run, operation, operations},
		{"api", "/tasks?", task, tasks},
		{"api", "/runs?", task, tasks},
		{"api", "/operations?limit=200", operation, operations + 1},
		{"api", "/operations?limit=200&status=prepared", operation, operations + 1},
		{"api", "/operations?limit=400&run_id=" + run, operation, operations},
		{"api", "/runs/" + run + "/operations", operation, operations},
		{"api", "/audit?actor=first", task, tasks - 2},
		{"console", "/runs", task, tasks},
		{"console", "/operations", pageRow, operations + 1},
		{"console", "/operations?run=" + run, pageRow, operations},
		{"console", "/runs/" + run, operation, operations},
		{"api", "/runs/" + run + "/steps?", operation, operations},
		{"cli remote-cli", "run show -o table " + run, operation, operations},
	} {
		for via := range strings.FieldsSeq(c.via) {
			rows := s.walk(via, c.request, c.row)
			if len(rows) != c.want || slices.Max(slices.Collect(maps.Values(rows))) > 1 {
				t.Errorf("%s %s: %d distinct rows, want %d, each once", via, c.request, len(rows), c.want)
			}
		}
	}
	for via, request := range map[string]string{"cli": "task list --cursor x", "api": "/tasks?cursor=x"} {
		if status, output := s.through(via, request); status != 422 || !strings.Contains(output, "cursor") {
			t.Errorf("%s: %d %s", request, status, output)
		}
	}
}

func TestOpenOperationsAreListedNewestFirstInALargeBacklog(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.Plan("mail", unsafeTool, slices.Repeat([]string{`{}`}, 5000)...)
	newest := s.Plan("mail", unsafeTool, `{}`)[0]
	if _, output := s.through("api", "/operations?status=prepared&limit=1"); !strings.Contains(output, string(newest)) {
		t.Errorf("the first row is not %s: %s", newest, output)
	}
}
