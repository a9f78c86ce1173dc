package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// send makes a request as one of the clients. It is a POST if it has a body.
func (f *fleet) send(ctx context.Context, client int, url, body string) (io.ReadCloser, error) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{
		"Authorization": {"Bearer " + token(client)}, "Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"},
	}
	resp, err := f.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body) // the status is enough
		return nil, fmt.Errorf("%s: %s: %s", url, resp.Status, text)
	}
	return resp.Body, nil
}

func (f *fleet) request(ctx context.Context, url, body string) (string, error) {
	resp, err := f.send(ctx, 0, url, body)
	if err != nil {
		return "", err
	}
	defer resp.Close()
	text, err := io.ReadAll(resp)
	return string(text), err
}

// finish submits a task to the API, and waits for its success by long poll.
func (f *fleet) finish(ctx context.Context, workflow, input string) error {
	id := uuid.NewString()
	_, err := f.request(ctx, f.console+"/api/v1/tasks", fmt.Sprintf(`{"task_id":%q,"workflow":%q,"input":%s}`, id, workflow, input))
	var (
		result struct{ Status protocol.RunStatus }
		text   string
	)
	for err == nil && !result.Status.Terminal() {
		text, err = f.request(ctx, f.console+"/api/v1/tasks/"+id+"/result?wait=20s", "")
		err = firstOf(err, json.Unmarshal([]byte(text), &result))
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, f.logTail())
	}
	if result.Status != protocol.RunSucceeded {
		return errors.New(text)
	}
	return nil
}

func (f *fleet) callMCP(ctx context.Context, arguments string) error {
	text, err := f.request(ctx, f.console+"/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"once","arguments":`+arguments+`}}`)
	if err == nil && !strings.Contains(text, `\"succeeded\"`) {
		return errors.New(text)
	}
	return err
}

func taskID(n int) protocol.TaskID { return protocol.TaskID("task-" + strconv.Itoa(n)) }

// createAll creates the tasks from first to before end in batches, without the console.
func (f *fleet) createAll(ctx context.Context, first, end int, workflow string, input func(n int) string) error {
	var tasks []store.NewTask
	for n := first; n < end; n++ {
		tasks = append(tasks, store.NewTask{TaskID: taskID(n), Workflow: workflow, Input: []byte(input(n))})
	}
	return createTasks(ctx, f.operator, tasks...)
}

// newRequest returns a request with a new key, which the tool answers after delay.
func newRequest(delay time.Duration) string {
	return fmt.Sprintf(`{"key":%q,"delay":%d}`, uuid.NewString(), delay)
}

// planOf returns a plan that makes the same call n times at once.
func planOf(tool, request string, n int, approval bool) string {
	steps := make([]string, n)
	for i := range steps {
		steps[i] = fmt.Sprintf(`{"id":"s%d","tool":%q,"request":%s,"approval":%t}`, i, tool, request, approval)
	}
	return `{"steps":[` + strings.Join(steps, ",") + `]}`
}

// medianTime calls do n times, and returns the median in milliseconds.
func medianTime(n int, do func() error) (float64, error) {
	took := make([]float64, n)
	for i := range took {
		began := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		took[i] = ms(time.Since(began))
	}
	return median(took), nil
}
