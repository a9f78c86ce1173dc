// Command temporal measures Temporal for the benchmark in the parent folder.
//
// It runs a Temporal server, a worker and clients in one process, on the empty PostgreSQL database
// that BENCH_DSN names. Each client starts a workflow of five activities, waits for its result and
// repeats. An activity posts a request to an HTTP service.
// The program prints the number of activities and the elapsed nanoseconds.
//
// With -role, it is instead one process of the benchmark of faults: the server, a worker or a client.
//
// It is a separate module because the server has over a thousand packages. CI does not build it.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
	"go.temporal.io/server/common/dynamicconfig"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	namespace      = "bench"
	taskQueue      = "bench"
	activitiesEach = 5
)

func main() {
	shards := flag.Int("shards", 4, "history shards")
	clients := flag.Int("clients", 32, "concurrent workflows")
	length := flag.Duration("length", 6*time.Second, "how long the clients start workflows")
	url := flag.String("url", "", "address of the HTTP service")
	request := flag.String("request", "{}", "body of each request")
	var r role
	flag.StringVar(&r.name, "role", "", "server, worker or client")
	flag.StringVar(&r.frontend, "frontend", "", "the server's address, for a worker or a client")
	flag.StringVar(&r.queue, "queue", "", "their task queue")
	flag.StringVar(&r.workflow, "workflow", "", "what the client runs")
	flag.Parse()
	r.url = *url
	s := service{url: *url, request: *request, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *clients}}}
	// The server is not stopped, because its database is dropped afterwards.
	var err error
	if r.name != "" {
		err = r.run(context.Background())
	} else {
		err = run(s, *shards, *clients, *length)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "temporal:", err)
		os.Exit(1)
	}
}

func dial(ctx context.Context, frontend string) (client.Client, error) {
	return client.DialContext(ctx, client.Options{
		HostPort: frontend, Namespace: namespace, Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler)),
	})
}

// open starts a server with a namespace, and returns a client and the frontend's address.
func open(ctx context.Context, shards int, settings dynamicconfig.StaticClient) (client.Client, string, error) {
	frontend, err := startServer(ctx, os.Getenv("BENCH_DSN"), shards, settings)
	if err != nil {
		return nil, "", fmt.Errorf("start the server: %w", err)
	}
	c, err := dial(ctx, frontend)
	if err != nil {
		return nil, "", fmt.Errorf("connect: %w", err)
	}
	_, err = c.WorkflowService().RegisterNamespace(ctx, &workflowservice.RegisterNamespaceRequest{
		Namespace: namespace, WorkflowExecutionRetentionPeriod: durationpb.New(24 * time.Hour),
	})
	if err != nil {
		return nil, "", fmt.Errorf("register the namespace: %w", err)
	}
	return c, frontend, nil
}

func run(s service, shards, clients int, length time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, _, err := open(ctx, shards, throughputSettings())
	if err != nil {
		return err
	}
	pollers := worker.NewPollerBehaviorAutoscaling(worker.PollerBehaviorAutoscalingOptions{InitialNumberOfPollers: 16})
	w := worker.New(c, taskQueue, worker.Options{WorkflowTaskPollerBehavior: pollers, ActivityTaskPollerBehavior: pollers})
	w.RegisterWorkflowWithOptions(s.steps, workflow.RegisterOptions{Name: "steps"})
	w.RegisterActivity(s.post)
	if err := w.Start(); err != nil {
		return fmt.Errorf("start the worker: %w", err)
	}
	// The warm-up loads the shards and the task queue, and lets the pollers scale.
	if _, err := load(ctx, c, "warm-", clients, length/2); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}
	began := time.Now()
	workflows, err := load(ctx, c, "task-", clients, length)
	if err != nil {
		return err
	}
	fmt.Println(workflows*activitiesEach, time.Since(began).Nanoseconds())
	return nil
}

// load runs the clients for length, lets their last workflows finish, and returns the number of
// workflows.
func load(ctx context.Context, c client.Client, prefix string, clients int, length time.Duration) (int64, error) {
	var started atomic.Int64
	end := time.Now().Add(length)
	group, ctx := errgroup.WithContext(ctx)
	for range clients {
		group.Go(func() error {
			for time.Now().Before(end) {
				id := prefix + strconv.FormatInt(started.Add(1), 10)
				run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: taskQueue, EnableEagerStart: true}, "steps")
				if err == nil {
					err = run.Get(ctx, nil)
				}
				if err != nil {
					return fmt.Errorf("workflow %s: %w", id, err)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return started.Load(), err
}

// service is the HTTP service that the activities call.
type service struct {
	url, request string
	http         *http.Client
}

// steps is the counterpart of Leasehold's run of five Call steps.
func (s service) steps(ctx workflow.Context) error {
	ctx = workflow.WithStartToCloseTimeout(ctx, time.Minute)
	for range activitiesEach {
		var response string
		if err := workflow.ExecuteActivity(ctx, s.post, s.request).Get(ctx, &response); err != nil {
			return err
		}
	}
	return nil
}

func (s service) post(ctx context.Context, request string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, strings.NewReader(request))
	if err != nil {
		return "", err
	}
	resp, err := s.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("post to %s: %s", s.url, resp.Status)
	}
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}
