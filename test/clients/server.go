//go:build suite || compat

package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// Program is the folder of the server's program. It must be in [lab.Programs.Extra].
const Program = "./test/clients/internal/refunds"

const settings = `
http: {listen: "127.0.0.1:0"}
worker: {poll_interval: 200ms}
database: {roles: {operator: {dsn: %q}, worker: {dsn: %q}, dispatcher: {dsn: %q}}}
console:
  listen: "127.0.0.1:0"
  tokens: |
    shop submitter %s workflows=refund cancel=own
    guide submitter %s workflows=plan tools=refund cancel=own
    staff operator %s
    app submitter %s workflows=refund cancel=own list=own schedules=own
tools:
  - {name: refund, kind: http, config: {url: %q, timeout: 10s, capabilities: {class: none, max_request: 30s, approval: true}}}
`

// Server is a worker, a dispatcher and a console on a new database.
type Server struct {
	*lab.World
	// Bank is the service behind the tool "refund", whose calls need approval.
	Bank *lab.Tool

	t                     *testing.T
	programs              *lab.Programs
	config                string
	shopToken, guideToken string
	staffToken, appToken  string
	console, worker       *lab.Process
}

// StartServer starts a server that stops when the test ends.
func StartServer(t *testing.T, programs *lab.Programs) *Server {
	t.Helper()
	shopToken, shopDigest := access.NewToken()
	guideToken, guideDigest := access.NewToken()
	staffToken, staffDigest := access.NewToken()
	appToken, appDigest := access.NewToken()
	s := &Server{World: labtest.New(t, programs), Bank: lab.NewTool(t), t: t, programs: programs, shopToken: shopToken, guideToken: guideToken, staffToken: staffToken, appToken: appToken}
	s.config = s.File(fmt.Sprintf(settings, s.DB.DSN("operator"), s.DB.DSN("worker"), s.DB.DSN("dispatcher"), shopDigest, guideDigest, staffDigest, appDigest, s.Bank.URL+"/effects"))
	s.worker = s.start("process", "worker")
	s.worker.AwaitLog("role started")
	s.start("process", "dispatcher").AwaitLog("role started")
	s.console = s.start("console")
	return s
}

func (s *Server) start(args ...string) *lab.Process {
	return s.StartOther("refunds", append(args, "--config", s.config)...)
}

func (s *Server) url() string { return s.console.AwaitLog(`http://127\.0\.0\.1:[0-9]+`) }

// GuideEnviron returns the variables that the programs of the application guide read.
func (s *Server) GuideEnviron() []string {
	return []string{"SERVER=" + s.url(), "TOKEN=" + s.guideToken}
}

// Client returns a Go client with an operator's token.
func (s *Server) Client() *client.Client {
	s.t.Helper()
	c, err := client.New(s.url(), client.WithToken(s.staffToken))
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// ReplaceWorker kills the worker, and starts another.
func (s *Server) ReplaceWorker() {
	s.worker.Kill()
	s.worker = s.start("process", "worker")
}

// Approve approves an operation without the console.
func (s *Server) Approve(id protocol.OperationID) {
	s.t.Helper()
	s.programs.Run(s.t, s.t.TempDir(), nil, "refunds", "operation", "approve", string(id), "--reason", "checked", "--actor", "ann", "--config", s.config).Must(s.t)
}

// FollowRefund runs a client's tests on a server that has no tasks yet. When they see their refund
// await approval, it kills the console, approves the refund, and starts another console.
func (s *Server) FollowRefund(installed Installation) {
	t := s.t
	endpoint := lab.NewProxy(t, s.url())
	outage := downServer(t)
	tests := installed.Start(t, installed.test,
		"SERVER="+lossyProxy(t, endpoint.Through("http://console")), "FAULTY_SERVER="+faultyServer(t), "TOKEN="+s.shopToken)
	tests.Until("the client sees that the refund awaits approval", func() bool {
		_, err := os.Stat(filepath.Join(installed.Dir, "awaits-approval"))
		return err == nil
	})
	// Nothing is sent to the killed console's port, which another program may take.
	endpoint.Redirect(outage)
	s.console.Kill()
	s.Approve(protocol.OperationID(s.Text(`SELECT operation_id FROM leasehold.tool_operations`)))
	s.Until("the refund is sent", func() bool { return len(s.Bank.All()) > 0 })
	s.console = s.start("console")
	endpoint.Redirect(s.url())
	tests.Wait()

	const want = "cancel idle, signal declined, signal refund/ü 1?"
	got := s.Text(`SELECT string_agg(action || ' ' || task_id, ', ' ORDER BY action, task_id) FROM leasehold.audit_log
		WHERE actor = 'shop' AND action IN ('cancel', 'signal')`)
	if runs := s.Number(`SELECT count(*) FROM leasehold.agent_runs`); got != want || runs != 3 || len(s.Bank.All()) != 1 {
		t.Errorf("%d runs, %d refunds and %q; want 3, 1 and %q", runs, len(s.Bank.All()), got, want)
	}
}

// ReviewRefunds runs a client's tests of lists and decisions. They approve one refund and deny another.
func (s *Server) ReviewRefunds(installed Installation) {
	before := len(s.Bank.All())
	installed.Start(s.t, installed.review, "SERVER="+s.url(), "LOSSY_SERVER="+lossyProxy(s.t, s.url()), "TOKEN="+s.staffToken, "SUBMITTER_TOKEN="+s.appToken).Wait()
	const want = "approve, deny"
	got := s.Text(`SELECT string_agg(action, ', ' ORDER BY action) FROM leasehold.audit_log WHERE actor = 'staff' AND operation_id IS NOT NULL`)
	if refunds := len(s.Bank.All()) - before; got != want || refunds != 1 {
		s.t.Errorf("%d refunds and %q; want 1 and %q", refunds, got, want)
	}
}
