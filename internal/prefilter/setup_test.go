package prefilter_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/prefilter"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// patience bounds every wait.
const patience = time.Minute

// redisServer is a redis-server process for one test.
type redisServer struct {
	t    *testing.T
	addr string
	dir  string
	cmd  *exec.Cmd
}

func startRedis(t *testing.T) *redisServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &redisServer{t: t, addr: l.Addr().String(), dir: t.TempDir()}
	_ = l.Close()
	r.start()
	t.Cleanup(r.stop)
	return r
}

func (r *redisServer) url() string { return "redis://" + r.addr + "/0" }

func (r *redisServer) start() {
	r.t.Helper()
	host, port, _ := net.SplitHostPort(r.addr)
	cmd := exec.Command("redis-server", "--bind", host, "--port", port, "--dir", r.dir, "--save", "", "--appendonly", "no")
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

// fakeRedis serves the Redis protocol and replies to each command with the result of say. It
// returns its URL.
func fakeRedis(t *testing.T, say func(command []string) string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); work.Wait() })
	work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			work.Go(func() {
				defer c.Close()
				stop := make(chan struct{})
				defer close(stop)
				work.Go(func() { // close open connections when the test ends
					select {
					case <-stop:
					case <-t.Context().Done():
						_ = c.Close()
					}
				})
				for b := bufio.NewReader(c); ; {
					command, err := readCommand(b)
					if err != nil {
						return
					}
					answer := "-ERR unknown command\r\n"
					if len(command) > 0 && !strings.EqualFold(command[0], "HELLO") {
						answer = say(command)
					}
					if _, err := io.WriteString(c, answer); err != nil {
						return
					}
				}
			})
		}
	})
	return "redis://" + l.Addr().String()
}

// readCommand reads an array of bulk strings.
func readCommand(b *bufio.Reader) ([]string, error) {
	number := func(mark byte) (int, error) {
		line, err := b.ReadString('\n')
		if err != nil {
			return 0, err
		}
		if line[0] != mark {
			return 0, fmt.Errorf("not %q: %q", mark, line)
		}
		return strconv.Atoi(strings.TrimSpace(line[1:]))
	}
	n, err := number('*')
	if err != nil {
		return nil, err
	}
	command := make([]string, n)
	for i := range command {
		size, err := number('$')
		if err != nil {
			return nil, err
		}
		text := make([]byte, size+2)
		if _, err := io.ReadFull(b, text); err != nil {
			return nil, err
		}
		command[i] = string(text[:size])
	}
	return command, nil
}

func bulk(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

// counts records the calls of a filter's hooks.
type counts struct {
	mu sync.Mutex
	of map[string]int
}

func (c *counts) add(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of[what]++
}

func (c *counts) get(what string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[what]
}

// filter creates a filter with counting hooks. change may be nil.
func filter(t *testing.T, url string, change func(*prefilter.Config)) (*prefilter.Filter, *counts) {
	t.Helper()
	heard := &counts{of: map[string]int{}}
	cfg := prefilter.Config{
		URL: url, KeyPrefix: "test:", Workflows: []string{"w"}, Queues: []string{"default"},
		TTL: 10 * time.Second, Timeout: 2 * time.Second, WhenUnavailable: prefilter.Acquire,
		Hooks: prefilter.Hooks{
			Asked:     func(outcome string, _ time.Duration) { heard.add(outcome) },
			Overruled: func() { heard.add("overruled") },
			Lost:      func() { heard.add("lost") },
		},
	}
	if change != nil {
		change(&cfg)
	}
	f, err := prefilter.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f, heard
}
