//go:build suite

package python_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/test/clients"
	"github.com/leasehold/leasehold/test/lab"
)

// pageSteps returns a function for each shell block in some sections of a page on operations. They share a folder.
func (s *served) pageSteps(page string, headings ...string) (steps []func()) {
	folder := clients.Installation{Dir: s.t.TempDir()}
	for _, heading := range headings {
		for _, block := range doctest.Blocks(doctest.Section(s.t, programs.Root+"/docs/operations/"+page, heading), "sh") {
			steps = append(steps, func() {
				folder.Start(s.t, "PATH="+programs.Folder(s.t, "leasehold")+":$PATH OWNER=$LEASEHOLD_DATABASE_DSN\n"+block, s.variables()...).Wait()
			})
		}
	}
	return steps
}

func TestServeMovesToSeparateProcessesAndBack(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	r := s.start().ready()
	tasks := r.submit("order", "there", 2, true)
	s.awaitParked(2)
	s.pageSteps("production.md", "Deploy and upgrade")[0]()
	r.stop()

	logins := s.createLogins()
	s.workflows = s.newServer("workflows")
	complete := filepath.Join(t.TempDir(), "complete.yaml")
	s.Leasehold(s.environ, "config", "complete", "--app", s.app, "--config", s.File(s.config), "--to", complete,
		"--base-url", "http://"+s.tools.address, "--tools-token-file", s.tools.tokenFile,
		"--workflows-address", s.workflows.address, "--workflows-token-file", s.workflows.tokenFile).Must(t)
	s.startServers(s.workflows, s.tools)
	var roles []*lab.Process
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		roles = append(roles, s.StartCommand(role, logins, s.Program("leasehold"), "process", role, "--config", complete, "--set", "http.listen=127.0.0.1:0"))
	}
	s.approveAll()
	s.expectEffects(tasks, "charge", "mail")
	s.Leasehold(logins, "--config", complete, "task", "create", "-f", s.File("{task_id: back, workflow: order, input: true}")).Must(t)
	s.awaitParked(1)
	for _, role := range roles {
		role.Terminate()
		role.Wait()
	}

	// With logins of its own, an installation needs no CREATEROLE.
	s.db.Administer(t, "ALTER ROLE shop NOCREATEROLE")
	s.environ = append(s.environ, logins...)
	s.start().ready()
	s.approveAll()
	s.expectEffects([]string{"back"}, "charge", "mail")
	s.expectNoReview()
}

// createLogins returns the variables of database.roles.
func (s *served) createLogins() (variables []string) {
	args := []string{"migrate", "roles", "--apply", "--without-watchdog"}
	for _, role := range []string{"worker", "dispatcher", "reconciler", "operator"} {
		args = append(args, "--login", role+"="+role, "--password-file", role+"="+s.File(s.db.Password()))
		variables = append(variables, "LEASEHOLD_DATABASE_ROLES_"+strings.ToUpper(role)+"_DSN="+s.db.DSN("shop", role))
	}
	s.exec(args...)
	return variables
}
