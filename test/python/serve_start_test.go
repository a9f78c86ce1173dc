//go:build suite

package python_test

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

func (s *served) expectRefusal(got lab.CommandResult, code int, cure string) {
	s.t.Helper()
	if got.Code != code || !strings.Contains(got.Errors, cure) {
		s.t.Errorf("want exit code %d and %q, got %+v", code, cure, got)
	}
}

func TestServeNamesTheCureWhenItCannotStart(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	s.db.Administer(t, "ALTER ROLE shop NOCREATEROLE")
	for _, c := range []struct {
		variable string
		code     int
		cure     string
	}{
		{"LEASEHOLD_SECRET=", 2, "openssl rand"},
		{"LEASEHOLD_SECRET=short", 2, "at least 32"},
		{"LEASEHOLD_DATABASE_DSN=", 2, "LEASEHOLD_DATABASE_DSN is not set"},
		{"LEASEHOLD_DATABASE_DSN=" + s.db.DSN("other", "shop"), 1, "the database does not exist"},
		{"LEASEHOLD_DATABASE_ROLES_WORKER_DSN=" + s.db.OwnerDSN(), 2, "database.roles.dispatcher"},
		{"LEASEHOLD_CONSOLE_LISTEN=" + s.service.address, 1, "give --listen a free"},
		{"LEASEHOLD_APP=", 2, "give --app"},
		{"LEASEHOLD_APP=served_next:app", 2, "without the variables in --tools-only-env"},
		{"LEASEHOLD_TOOLS_ONLY_ENV=KEY=value", 2, "takes only a name"},
		{"ALL=right", 1, "ALTER ROLE shop CREATEROLE"},
	} {
		environ := append(s.variables(), "GREETING=hello", "LEASEHOLD_TOOLS_ONLY_ENV=GREETING", "LEASEHOLD_CONSOLE_LISTEN="+wiretest.ReserveAddress(t), c.variable)
		s.expectRefusal(programs.Run(t, t.TempDir(), environ, "leasehold", "serve", "--admin-listen", "127.0.0.1:0"), c.code, c.cure)
	}
	s.expectRefusal(programs.Run(t, t.TempDir(), append(s.variables(), "LEASEHOLD_CONFIG="), "leasehold", "failover", "audit"), 2, "serve exec")
}

func TestServeWaitsForItsDatabaseAndKeepsSecretsApart(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	s.db.Administer(t, "REVOKE CONNECT ON DATABASE shop FROM PUBLIC")
	s.must(s.db.Crash(t.Context()))
	s.config += "  - {name: crm, kind: http, config: {url: 'http://127.0.0.1:1/', auth: {bearer: {token_env: CRM_TOKEN}}, capabilities: {class: none}}}\n"
	s.environ = append(s.environ, "CRM_TOKEN=crm-secret", "LEASEHOLD_TOOLS_ONLY_ENV=CRM_TOKEN", "LIMIT=any-setting", "PGPASSWORD="+s.db.Password(), "LEASEHOLD_LOG_LEVEL=debug")
	r := s.start()
	r.AwaitLog("waiting for the database")
	if status, _ := r.request(http.MethodGet, r.admin+"/readyz", ""); status != http.StatusServiceUnavailable {
		t.Errorf("/readyz is %d without a database", status)
	}
	s.must(s.db.Restart(t.Context()))
	s.expectEffects(r.ready().submit("order", "first", 1, false), "charge", "mail")

	holders := map[string]string{
		s.secret: "", s.db.Password(): "", r.token: "", strings.TrimSpace(s.command("credentials", "password").Must(t)): "",
		"crm-secret": "dispatcher reconciler tools", "any-setting": "worker dispatcher reconciler console workflows tools", "$argon2id$": "console",
	}
	roles := []string{"worker", "dispatcher", "reconciler", "console"}
	_, metrics := r.request(http.MethodGet, r.admin+"/metrics", "")
	for _, role := range roles {
		holders[regexp.MustCompile(`//lh_\w+:(\w+)@`).FindStringSubmatch(procFile(r.child(role), "environ"))[1]] = role
		if !strings.Contains(metrics, `go_goroutines{role="`+role+`"}`) {
			t.Errorf("/metrics lacks the %s", role)
		}
	}
	folder := regexp.MustCompile(`(.*)/workflows.token`).FindStringSubmatch(procFile(r.child("workflows"), "cmdline"))[1]
	file, err := os.ReadFile(filepath.Join(folder, "processes.yaml"))
	s.must(err)
	for secret, want := range holders {
		for _, child := range append(roles, "workflows", "tools") {
			pid := r.child(child)
			if has := strings.Contains(procFile(pid, "environ")+procFile(pid, "cmdline"), secret); has != strings.Contains(want, child) {
				t.Errorf("the %s has %s: %v", child, secret, has)
			}
		}
		if r.Count(secret) > 0 || strings.Contains(string(file), secret) {
			t.Errorf("the log or the file has %s", secret)
		}
	}
	s.environ = append(s.environ, "DATABASE_URL="+s.db.OwnerDSN())
	if found := s.exec("doctor"); !strings.Contains(found, "DATABASE_URL") || strings.Contains(found, "PGPASSWORD") {
		t.Errorf("doctor must report the variable that passes the owner's login on:\n%s", found)
	}
	r.token = "lsh_wrong"
	if status, _ := r.trySubmit("order", "second", false); status != http.StatusUnauthorized {
		t.Errorf("a wrong token gets status %d", status)
	}
	r.stop()
	if _, err := os.Stat(folder); err == nil || r.Count("error gathering") > 0 {
		t.Errorf("%s remains, or the children's metrics clash", folder)
	}
}

func TestServeOfAGoProgramRunsAsProcessOne(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	r := s.start(asProcessOne(s.Program("goworker"))...).ready()
	r.MayEnd()
	s.expectEffects(r.submit("orphan", "job", 1, false))
	if status, body := r.request(http.MethodPost, r.console+"/api/v1/tasks", `{"task_id": "linked", "workflow": "go", "input": {}}`); status/100 != 2 {
		t.Fatal(body)
	}
	s.expectEffects([]string{"linked"})
	first := r.child("serve")
	s.await("the orphan is collected", func() bool { return len(childrenOf(first)) == 6 }) // the roles, the console and the app
	s.must(syscall.Kill(first, syscall.SIGTERM))
	r.expectCleanExit()
}
