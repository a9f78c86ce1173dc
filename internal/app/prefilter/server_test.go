//go:build ci

package prefilter_test

import (
	"bufio"
	"io"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// patience bounds every wait.
const patience = time.Minute

// redisServer is a redis-server process for one test.
type redisServer struct {
	t       *testing.T
	addr    string
	dir     string
	options []string
	cmd     *exec.Cmd
}

func startRedis(t *testing.T, options ...string) *redisServer {
	t.Helper()
	r := &redisServer{t: t, addr: wiretest.ReserveAddress(t), dir: t.TempDir(), options: options}
	r.start()
	t.Cleanup(r.stop)
	return r
}

func (r *redisServer) url() string { return "redis://" + r.addr + "/0" }

func (r *redisServer) start() {
	r.t.Helper()
	host, port, _ := net.SplitHostPort(r.addr)
	cmd := exec.Command("redis-server", "--bind", host, "--port", port, "--dir", r.dir, "--save", "", "--appendonly", "no")
	cmd.Args = append(cmd.Args, r.options...)
	cmd.Stdout, cmd.Stderr = r.t.Output(), r.t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		r.t.Fatalf("this test needs redis-server (.ci/setup.sh test installs it): %v", err)
	}
	r.cmd = cmd
	until(r.t, "redis answers", func() bool { return r.command("PING") == "PONG" })
}

// stop kills the server, which loses its data.
func (r *redisServer) stop() {
	if r.cmd == nil {
		return
	}
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
	r.cmd = nil
}

// command sends an inline command and returns the first line of the reply.
func (r *redisServer) command(text string) string {
	c, err := net.DialTimeout("tcp", r.addr, time.Second)
	if err != nil {
		return ""
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := io.WriteString(c, text+"\r\n"); err != nil {
		return ""
	}
	b := bufio.NewReader(c)
	line, _ := b.ReadString('\n')
	if strings.HasPrefix(line, "$") && line != "$-1\r\n" {
		line, _ = b.ReadString('\n')
	}
	return strings.TrimSpace(strings.TrimLeft(line, "+:$"))
}

func until(t *testing.T, what string, met func() bool) {
	t.Helper()
	limit, tick := time.After(patience), time.NewTicker(5*time.Millisecond)
	defer tick.Stop()
	for !met() {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatalf("not within %s: %s", patience, what)
		}
	}
}
