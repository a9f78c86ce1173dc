//go:build full

package clients_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./test/clients/internal/refunds"}, Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// snapshot commits the working tree's files to a new repository, so that uncommitted changes are tested too.
const snapshot = `git -C "$ROOT" ls-files -co --exclude-standard clients package.json .gitignore | tar -cf - -C "$ROOT" -T - | tar -xf -
git init -q
git add .
git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm snapshot`

const (
	pythonSetup = "python3 -m venv venv\n"
	pythonTest  = `venv/bin/python -m unittest discover -f -s "$REPO/clients/python/tests"`

	nodeSetup = `echo '{"type": "module"}' >package.json
cp "$REPO/clients/typescript/test/client.test.ts" .
`
	// The test is compiled against the installed declarations.
	nodeCompile = ` typescript@5.9.3 @types/node@20
npx tsc --strict --skipLibCheck --module nodenext client.test.ts`
	nodeTest = "node client.test.js"
)

func TestInstalledClientsFollowARefund(t *testing.T) {
	t.Parallel()
	repo := t.TempDir()
	environ := []string{"ROOT=" + programs.Root, "REPO=" + repo, "npm_config_audit=false", "PIP_DISABLE_PIP_VERSION_CHECK=1"}
	if err := shell(t.Context(), repo, snapshot, environ); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, install, test string }{
		{"python wheel", pythonSetup + `venv/bin/pip wheel --no-deps "$REPO/clients/python"; venv/bin/pip install ./leasehold-*.whl`, pythonTest},
		{"python git", pythonSetup + `venv/bin/pip install "git+file://$REPO#subdirectory=clients/python"`, pythonTest},
		{"node tarball", nodeSetup + `npm pack "$REPO"; npm install ./leasehold-*.tgz` + nodeCompile, nodeTest},
		{"node git", nodeSetup + `npm install "git+file://$REPO"` + nodeCompile, nodeTest},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := shell(t.Context(), dir, c.install, environ); err != nil {
				t.Fatal(err)
			}
			followRefund(t, dir, c.test, environ)
		})
	}
}

const settings = `edition: 2
http: {listen: "127.0.0.1:0"}
worker: {poll_interval: 200ms}
database: {roles: {operator: {dsn: %q}, worker: {dsn: %q}, dispatcher: {dsn: %q}}}
console: {listen: "127.0.0.1:0", tokens: "shop submitter %s workflows=refund cancel=own"}
tools:
  - {name: refund, kind: http, config: {url: %q, timeout: 10s, capabilities: {class: none, max_request: 30s, approval: true}}}
`

// followRefund runs a client's tests. When they see their refund await approval, it kills the
// console, approves the refund, and starts another console.
func followRefund(t *testing.T, dir, command string, environ []string) {
	w, bank := labtest.New(t, &programs), lab.NewTool(t)
	token, digest := access.NewToken()
	config := w.File(fmt.Sprintf(settings, w.DB.DSN("operator"), w.DB.DSN("worker"), w.DB.DSN("dispatcher"), digest, bank.URL+"/effects"))
	start := func(args ...string) *lab.Process {
		return w.StartOther("refunds", append(args, "--config", config)...)
	}
	start("process", "worker").AwaitLog("role started")
	start("process", "dispatcher").AwaitLog("role started")
	const address = `http://127\.0\.0\.1:[0-9]+`
	console := start("console")
	// Nothing is sent to the killed console's port, which another program may take.
	endpoint, outage := lab.NewProxy(t, console.AwaitLog(address)), downServer(t)
	servers := []string{"SERVER=" + lossyProxy(t, endpoint.Through("http://console")), "FAULTY_SERVER=" + faultyServer(t), "TOKEN=" + token}

	ended := make(chan error, 1)
	go func() { ended <- shell(t.Context(), dir, command, append(servers, environ...)) }()
	w.Until("the client sees that the refund awaits approval", func() bool {
		if len(ended) > 0 {
			t.Fatal("the client ended early:", <-ended)
		}
		_, err := os.Stat(filepath.Join(dir, "awaits-approval"))
		return err == nil
	})
	endpoint.Redirect(outage)
	console.Kill()
	refund := w.Text(`SELECT operation_id FROM leasehold.tool_operations`)
	programs.Run(t, dir, nil, "refunds", "operation", "approve", refund, "--reason", "checked", "--actor", "ann", "--config", config).Must(t)
	w.Until("the refund is sent", func() bool { return len(bank.All()) > 0 })
	endpoint.Redirect(start("console").AwaitLog(address))
	if err := <-ended; err != nil {
		t.Fatal(err)
	}

	const want = "cancel idle, signal declined, signal refund/ü 1?"
	got := w.Text(`SELECT string_agg(action || ' ' || task_id, ', ' ORDER BY action, task_id) FROM leasehold.audit_log
		WHERE actor = 'shop' AND action IN ('cancel', 'signal')`)
	if runs := w.Number(`SELECT count(*) FROM leasehold.agent_runs`); got != want || runs != 3 || len(bank.All()) != 1 {
		t.Errorf("%d runs, %d refunds and %q; want 3, 1 and %q", runs, len(bank.All()), got, want)
	}
}

func shell(ctx context.Context, dir, script string, environ []string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), environ...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}
