package prefilter_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/prefilter"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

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
					if _, err := io.WriteString(c, say(command)); err != nil {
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
