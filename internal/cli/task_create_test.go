//go:build ci

package cli_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/runner"
)

func taskLines(prefix string, n, inputBytes int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `{"task_id":"%s-%d","workflow":"w","input":"%s"}`+"\n", prefix, i, strings.Repeat("<p>some text here</p>", inputBytes/21))
	}
	return b.String()
}

func TestTaskCreateLoadsLargeFilesThroughServerAndDatabase(t *testing.T) {
	t.Parallel()
	s := serve(t)
	// Both parts exceed one request's 1 MiB. Much more would reach the API's timeout under the race detector.
	file := s.file("tasks.jsonl", taskLines("small", 1100, 1000)+taskLines("large", 1, 1100<<10))
	if code, out, said := s.as("otto", "task", "create", "-f", file); code != 0 || strings.Count(out, "\tcreated\n") != 1101 || said != "" {
		t.Fatalf("server: exit %d, %d rows: %s", code, strings.Count(out, "\n"), said)
	}
	if code, out, said := s.run("--config", s.config, "task", "create", "-f", file); code != 0 || strings.Count(out, "\texisted\n") != 1101 {
		t.Fatalf("database: exit %d, %d rows: %s", code, strings.Count(out, "\n"), said)
	}
}

func TestTaskCreateCreatesNothingFromAnInvalidFile(t *testing.T) {
	t.Parallel()
	s := serve(t)
	code, _, said := s.as("otto", "task", "create", "-f", s.file("tasks.jsonl", taskLines("t", 600, 0)+`{"task_id":"last"}`))
	if code != cli.ExitUsage || !strings.Contains(said, "tasks.jsonl:601: workflow: must be given") {
		t.Errorf("exit %d: %s", code, said)
	}
	if code, out, _ := s.as("otto", "task", "show", "t-0"); code != cli.ExitNotFound {
		t.Errorf("the first task was created: %s", out)
	}
}

func TestTaskCreateReportsTasksBeforeAFailedBatch(t *testing.T) {
	t.Parallel()
	s := serve(t)
	target, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	var requests atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			proxy.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer front.Close()
	s.url = front.URL
	// Two of these tasks fit in one request.
	code, out, said := s.as("otto", "task", "create", "-f", s.file("tasks.jsonl", taskLines("t", 5, 400<<10)))
	if code == 0 || strings.Count(out, "\tcreated\n") != 2 || !strings.Contains(said, "2 of 5 tasks were created") {
		t.Errorf("exit %d\n%s%s", code, out, said)
	}
}

func TestTaskCreateShowsProgressOnATerminal(t *testing.T) {
	t.Parallel()
	s := serve(t)
	screen, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	go func() {
		defer tty.Close()
		streams := cli.Streams{In: strings.NewReader(taskLines("t", 3, 0)), Out: io.Discard, Err: tty}
		cli.Main(ctx, []string{"--config", s.config, "task", "create", "-f", "-"}, streams, runner.Builtins())
	}()
	shown, _ := io.ReadAll(screen) // ends with an error when the terminal is closed
	if !strings.Contains(string(shown), "Creating tasks: 0 of 3") {
		t.Errorf("the terminal shows %q", shown)
	}
}
