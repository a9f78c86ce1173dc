//go:build ci

package cli_test

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (s *served) createTasks(prefix, workflow string, n int) {
	s.t.Helper()
	tasks := make([]store.NewTask, n)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(prefix, i)), Workflow: workflow, Labels: protocol.Labels{"job": workflow}}
	}
	if _, err := s.Operator.CreateTasks(s.t.Context(), store.Actor{Name: "test"}, tasks); err != nil {
		s.t.Fatal(err)
	}
}

func (s *served) expectLive(want int) {
	s.t.Helper()
	if got := s.Text(`SELECT count(*)::text FROM leasehold.agent_runs WHERE finished_at IS NULL`); got != fmt.Sprint(want) {
		s.t.Fatalf("%s live runs, want %d", got, want)
	}
}

func TestBulkActionsCoverEveryBatch(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.createTasks("import-", "import", 205)
	s.createTasks("order-", "order", 1)
	s.expect("remote-cli", "run cancel --workflow import --dry-run", 200, "205 run(s) match", "import-204", "!order-0")
	s.expectLive(206)
	s.expect("remote-cli", "run cancel --label job=import --since 1d --reason wrong", 200, "processed 205 of 205")
	s.expectLive(1)
	s.expect("cli", "task retry --workflow import --reason fixed", 200, "0 run(s) match")
	s.expect("cli", "task retry --status cancelled --reason fixed", 200, "processed 205 of 205")
	s.expectLive(206)
	// The cancelled runs are no longer their tasks' latest.
	s.expect("cli", "task retry --status cancelled --dry-run", 200, "0 run(s) match")

	const path = "/bulk/cancel?label=job%3Dimport"
	s.expect("console", "/runs?label=job%3Dimport", 200, path)
	page := s.expect("console", path, 200, "205 run(s) match")
	s.createTasks("after-the-dry-run-", "import", 1)
	hidden := regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`)
	for i := 0; i < 205 && !strings.Contains(page, "Finished"); i++ {
		form := url.Values{"reason": {"wrong"}}
		for _, field := range hidden.FindAllStringSubmatch(page, -1) {
			form.Add(field[1], html.UnescapeString(field[2]))
		}
		page = s.expect("console", path+" "+form.Encode(), 200, `max="205"`)
	}
	if !strings.Contains(page, "205 cancelled, 0 skipped") {
		t.Error(page)
	}
	s.expectLive(2)
}

func TestBulkRetrySkipsTasksWithUnknownOperations(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.Cancel(s.Plan("post", unsafeTool, `{}`)[0])
	s.Cancel(s.Doubt("mail", unsafeTool, `{}`))
	s.expect("cli", "task retry --status cancelled --reason again", 409, "task-1\ttest\tretried", "task-2\ttest\tskipped", "1 of 2")
	s.expect("console", "/bulk/retry?status=cancelled reason=again", 200, "0 retried, 1 skipped", "task-2")
	s.expectLive(1)
}

func TestBulkCancelSparesATaskRetriedAfterThePreview(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.createTasks("old-", "import", 1)
	s.expect("cli", "run cancel old-0", 200)
	s.createTasks("new-", "import", 1)
	const path = "/bulk/cancel?workflow=import"
	cursor := regexp.MustCompile(`name="cursor" value="([^"]*)"`).FindStringSubmatch(s.expect("console", path, 200, "1 run(s) match"))[1]
	s.expect("cli", "task retry old-0", 200)
	s.expect("console", path+" reason=wrong&cursor="+cursor, 200, "Finished")
	s.expect("cli", "run list --status live", 200, "old-0", "!new-0")
}

func TestBulkCancelSparesCompensations(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.createTasks("t", "undo", 1)
	s.rewrite(`UPDATE leasehold.agent_runs SET task_id = 'compensate/' || run_id`)
	s.expect("cli", "run cancel --status live --dry-run", 200, "0 run(s) match")
	s.expect("cli", "run cancel --workflow undo --dry-run", 200, "1 run(s) match")
}

func TestInvalidBulkRequestChangesNothing(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.createTasks("t", "w", 1)
	for _, c := range []struct{ via, request, want string }{
		{"cli", "run cancel --reason r", "needs RUN"},
		{"cli", "run cancel --dry-run", "another filter"},
		{"cli", "run cancel --workflow w", "--reason must be given"},
		{"cli", "run cancel --status live --workflow= --reason r", "--workflow must not be empty"},
		{"cli", "run cancel --since=-1h --reason r", "--since"},
		{"cli", "run cancel --dry-run --workflow w " + s.activeRun("t0"), "cannot be combined with an id"},
		{"cli", "task retry --workflow w --fresh --reason r", "--fresh cannot be combined"},
		{"api", `/bulk/cancel {"label":" ","reason":"r"}`, "another filter"},
		{"api", `/bulk/cancel {"workflow":"w"}`, "body.reason"},
		{"api", `/bulk/cancel {"workflow":"w","dryrun":true,"reason":"r"}`, "dryrun"},
		{"api", `/bulk/cancel {"workflow":"w","cursor":"x","reason":"r"}`, "body.cursor"},
		{"console", "/bulk/cancel reason=r", "another filter"},
		{"console", "/bulk/cancel?workflow=w&since=today reason=r", "must be a duration"},
		{"console", "/bulk/delete?workflow=w reason=r", "cancel or retry"},
		{"console", "/bulk/continue?workflow=w reason=r", "cancel or retry"},
	} {
		s.expect(c.via, c.request, 422, c.want)
	}
	if code, _, messages := s.as("vera", "run", "cancel", "--workflow", "w", "--reason", "r"); code == 0 || !strings.Contains(messages, "requires operator") {
		t.Errorf("as a viewer: exit code %d, %s", code, messages)
	}
	s.expectLive(1)
}
