package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
	"go.temporal.io/server/common/dynamicconfig"
)

// role is one process of the benchmark of faults. The server and the workers have their default settings.
type role struct{ name, frontend, queue, workflow, url string }

func (r role) run(ctx context.Context) error {
	if r.name == "server" {
		_, frontend, err := open(ctx, 4, dynamicconfig.StaticClient{})
		if err != nil {
			return err
		}
		fmt.Println(frontend)
		<-worker.InterruptCh()
		return nil
	}
	c, err := dial(ctx, r.frontend)
	if err != nil {
		return err
	}
	defer c.Close()
	if r.name == "client" {
		run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{TaskQueue: r.queue}, r.workflow, r.url)
		if err != nil {
			return err
		}
		return run.Get(ctx, nil)
	}
	w := worker.New(c, r.queue, worker.Options{})
	// An activity's retries do not depend on what its service does with a repeat.
	w.RegisterWorkflowWithOptions(callOnce, workflow.RegisterOptions{Name: "repeatable_call"})
	w.RegisterWorkflowWithOptions(callOnce, workflow.RegisterOptions{Name: "keyed_call"})
	w.RegisterWorkflowWithOptions(callEndlessly, workflow.RegisterOptions{Name: "resumable_call"})
	w.RegisterActivity(send)
	w.RegisterActivity(sendAll)
	interrupted := worker.InterruptCh()
	if err := w.Start(); err != nil {
		return err
	}
	defer w.Stop()
	fmt.Println("ready")
	<-interrupted
	return nil
}

func callOnce(ctx workflow.Context, url string) error {
	return workflow.ExecuteActivity(workflow.WithStartToCloseTimeout(ctx, 30*time.Second), send, url, 1).Get(ctx, nil)
}

func callEndlessly(ctx workflow.Context, url string) error {
	options := workflow.ActivityOptions{StartToCloseTimeout: 24 * time.Hour, HeartbeatTimeout: heartbeat()}
	return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, options), sendAll, url).Get(ctx, nil)
}

// heartbeat is that of Leasehold's resumable tool.
func heartbeat() time.Duration {
	if os.Getenv("BENCH_SHORT") != "" {
		return 5 * time.Second
	}
	return time.Minute
}

// send posts the id of this process and the number of a piece of work.
func send(ctx context.Context, url string, piece int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(fmt.Sprint(os.Getpid(), piece)))
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("post to %s: %s", url, resp.Status)
	}
	return nil
}

// sendAll sends pieces until its context ends. The service sets the pace.
func sendAll(ctx context.Context, url string) error {
	var sent int
	if activity.HasHeartbeatDetails(ctx) {
		if err := activity.GetHeartbeatDetails(ctx, &sent); err != nil {
			return err
		}
	}
	for {
		sent++
		if err := send(ctx, url, sent); err != nil {
			return err
		}
		activity.RecordHeartbeat(ctx, sent)
	}
}
