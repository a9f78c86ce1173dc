// Command faultroles has the function tools of the benchmark of faults. It runs the role that its file is named after.
// Each tool has a workflow of the same name, whose input is the URL of the benchmark's service.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var httpClient = sendonce.New(sendonce.Options{Idle: 5 * time.Second}).HTTPClient()

// send posts the id of this process and the number of a piece of work.
func send(ctx context.Context, url string, piece int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(fmt.Sprint(os.Getpid(), piece)))
	if err != nil {
		return err
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("post to %s: %s", url, resp.Status)
	}
	return nil
}

func sendOne(ctx context.Context, url string) (int, error) { return 1, send(ctx, url, 1) }

// sendAll sends pieces until its context ends. The service sets the pace.
func sendAll(ctx context.Context, url string) (int, error) {
	sent, err := functool.Progress[int](ctx)
	for err == nil {
		sent++
		if err = send(ctx, url, sent); err == nil {
			err = functool.SaveProgress(ctx, sent)
		}
	}
	return 0, err
}

func main() {
	const day = 24 * time.Hour
	keyed := functool.Options{Class: tools.ClassIdempotencyKey, Retention: day}
	resumable := functool.Options{Resumable: true, Repeatable: true, Timeout: day}
	if os.Getenv("BENCH_SHORT") != "" {
		keyed.Timeout, keyed.MaxRequest = time.Second, time.Second
		resumable.Heartbeat, resumable.MaxRequest = 5*time.Second, time.Second
	}
	p := runner.Builtins()
	for _, tool := range []functool.Definition[string, int]{
		functool.Define("repeatable_call", functool.Options{Repeatable: true}, sendOne),
		functool.Define("keyed_call", keyed, sendOne),
		functool.Define("resumable_call", resumable, sendAll),
	} {
		p.Tools = append(p.Tools, tool.Factory())
		p.Workflows = append(p.Workflows, workflow.Define(tool.Name, func(ctx context.Context, run *workflow.Run, url string) (int, error) {
			return tool.Call(ctx, run, "call", url)
		}))
	}
	switch filepath.Base(os.Args[0]) {
	case "dispatcher":
		os.Exit(runner.Dispatcher(p))
	case "reconciler":
		os.Exit(runner.Reconciler(p))
	default:
		os.Exit(runner.Worker(p))
	}
}
