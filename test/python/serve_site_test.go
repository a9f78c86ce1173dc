//go:build suite

package python_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// served is an installation of `leasehold serve` with served.py. The site's queries read its database.
type served struct {
	*site

	db pgtest.Owned
	// secret is that of the next replica or command.
	secret string
}

const servedRules = `tools:
  - {name: charge, config: {capabilities: {class: operation_query}}}
`

func newServed(t *testing.T) *served {
	t.Helper()
	s := &served{db: pgtest.NewOwned(t), secret: rand.Text() + rand.Text()}
	probe, err := pgxpool.New(t.Context(), s.db.DSN("shop", localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(probe.Close)
	s.site = newEmptySite(t, labtest.New(t, &programs), venv(t))
	s.Probe = probe
	s.app = "served:app"
	s.config = servedRules
	s.environ = append(s.environ, "TMPDIR="+t.TempDir())
	return s
}

func (s *served) variables() []string {
	return append([]string{
		"LEASEHOLD_DATABASE_DSN=" + s.db.OwnerDSN(), "LEASEHOLD_SECRET=" + s.secret, "LEASEHOLD_APP=" + s.app, "LEASEHOLD_CONFIG=" + s.File(s.config),
	}, s.environ...)
}

// command runs `leasehold serve ARGS...` to its end.
func (s *served) command(args ...string) lab.CommandResult {
	return programs.Run(s.t, s.t.TempDir(), s.variables(), "leasehold", append([]string{"serve"}, args...)...)
}

func (s *served) exec(args ...string) string {
	s.t.Helper()
	return s.command(append([]string{"exec"}, args...)...).Must(s.t)
}

func (s *served) approveAll() {
	s.t.Helper()
	for id := range strings.FieldsSeq(s.Text(`SELECT string_agg(operation_id, ' ') FROM leasehold.tool_operations WHERE hold = 'approval'`)) {
		s.exec("operation", "approve", id, "--reason", "a test")
	}
}

// expectEffects waits until all runs have ended. Each task must have succeeded, with exactly these effects.
func (s *served) expectEffects(tasks []string, effects ...string) {
	s.t.Helper()
	s.await("all runs end", func() bool { return s.unfinished() == 0 })
	for _, task := range tasks {
		status := s.Text(`SELECT status FROM leasehold.agent_runs WHERE task_id = $1`, task)
		if got := s.service.effects(task); status != "succeeded" || !slices.Equal(got, effects) {
			s.t.Errorf("%s has %s with the effects %q, want %q", task, status, got, effects)
		}
	}
}

type replica struct {
	*lab.Process

	s                     *served
	console, admin, token string
}

// start does not wait. command replaces the stock program.
func (s *served) start(command ...string) *replica {
	s.t.Helper()
	r := &replica{s: s, console: wiretest.ReserveAddress(s.t), admin: wiretest.ReserveAddress(s.t)}
	r.token = strings.TrimSpace(s.command("credentials", "token").Must(s.t))
	if command == nil {
		command = []string{s.Program("leasehold")}
	}
	r.Process = s.StartCommand("serve at "+r.console, s.variables(), command[0], append(command[1:], "serve", "--listen", r.console, "--admin-listen", r.admin)...)
	return r
}

func (r *replica) ready() *replica {
	r.s.t.Helper()
	r.s.await(r.Name+" is ready", func() bool {
		if r.Gone() {
			r.s.t.Fatalf("%s has exited", r.Name)
		}
		status, _ := r.request(http.MethodGet, r.admin+"/readyz", "")
		return status == http.StatusOK
	})
	return r
}

func (r *replica) stop() {
	r.s.t.Helper()
	r.Terminate()
	r.expectCleanExit()
}

func (r *replica) expectCleanExit() {
	r.s.t.Helper()
	if code := r.Wait(); code != 0 {
		r.s.t.Fatalf("%s exited with code %d", r.Name, code)
	}
}

// request returns status 0 if there is no response.
func (r *replica) request(method, url, body string) (int, string) {
	request, _ := http.NewRequestWithContext(r.s.Ctx, method, "http://"+url, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+r.token)
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := (&http.Client{Timeout: lab.Limit}).Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func (r *replica) trySubmit(workflow, task string, held bool) (int, string) {
	return r.request(http.MethodPost, r.console+"/api/v1/tasks", fmt.Sprintf(`{"task_id": %q, "workflow": %q, "input": %t}`, task, workflow, held))
}

func (r *replica) submit(workflow, prefix string, n int, held bool) (tasks []string) {
	r.s.t.Helper()
	for i := range n {
		tasks = append(tasks, prefix+"-"+strconv.Itoa(i))
		if status, body := r.trySubmit(workflow, tasks[i], held); status/100 != 2 {
			r.s.t.Fatalf("submit %s: %d %s", tasks[i], status, body)
		}
	}
	return tasks
}

// child returns the process that has a word such as "worker" or "tools" among its arguments, or 0.
func (r *replica) child(word string) int {
	for _, pid := range childrenOf(r.PID()) {
		if strings.Contains(procFile(pid, "cmdline"), "\n"+word+"\n") {
			return pid
		}
	}
	return 0
}

func childrenOf(parent int) (children []int) {
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders {
		if pid, _ := strconv.Atoi(filepath.Base(folder)); strings.Contains(procFile(pid, "status"), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			children = append(children, pid)
		}
	}
	return children
}

// procFile returns a line for each argument or variable. It is empty if the process has gone.
func procFile(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return strings.ReplaceAll(string(text), "\x00", "\n")
}
