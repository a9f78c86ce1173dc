package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// maxSilence is three of the server's keep-alive intervals.
const maxSilence = 45 * time.Second

// TaskEvents yields a task's events as they happen, such as published values, agent turns and streamed model text. It
// starts after the event whose ID is cursor, or at the task's first run if cursor is empty.
//
// The sequence ends with the event "end" or with an error. Once it has connected, it resumes through
// outages until ctx ends, and neither loses nor repeats an event.
func (c *Client) TaskEvents(ctx context.Context, id TaskID, cursor string) iter.Seq2[TaskEvent, error] {
	return c.taskEvents(ctx, id, cursor, false)
}

// TaskProgress is like [Client.TaskEvents], but also yields "step" and "cause" events. These report the current state
// of a step, or why the run is stuck, whenever that changes. A step event can be repeated after an outage.
func (c *Client) TaskProgress(ctx context.Context, id TaskID, cursor string) iter.Seq2[TaskEvent, error] {
	return c.taskEvents(ctx, id, cursor, true)
}

func (c *Client) taskEvents(ctx context.Context, id TaskID, cursor string, progress bool) iter.Seq2[TaskEvent, error] {
	return func(yield func(TaskEvent, error) bool) {
		s := eventStream{client: c, task: id, cursor: cursor, progress: progress}
		for {
			done, err := s.read(ctx, func(e TaskEvent) bool { return yield(e, nil) })
			if done {
				return
			}
			s.failures++
			if !s.connected && s.failures >= attempts || errors.Is(err, ErrNotFound) || errors.Is(err, ErrInvalid) || errors.Is(err, ErrDenied) {
				yield(TaskEvent{}, err)
				return
			}
			if !loops.Sleep(ctx, backoff.Delay(100*time.Millisecond, 5*time.Second, s.failures)) {
				yield(TaskEvent{}, fmt.Errorf("follow task %q: %w", id, ctx.Err()))
				return
			}
		}
	}
}

// eventStream is the state of TaskEvents between connections.
type eventStream struct {
	client    *Client
	task      TaskID
	cursor    string
	progress  bool
	connected bool
	// failures counts the connections that have ended since the last one was accepted.
	failures int
}

// read passes the events of one connection to each. It is done after the end event, or if each returns false.
func (s *eventStream) read(ctx context.Context, each func(TaskEvent) bool) (done bool, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	silence := time.AfterFunc(maxSilence, stop)
	defer silence.Stop()
	ask := get("tasks", string(s.task), "stream")
	ask.query = values("cursor", s.cursor)
	if s.progress {
		ask.query.Set("progress", "true")
	}
	resp, err := s.client.send(ctx, ask, nil, "text/event-stream")
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent {
		return true, nil
	}
	if resp.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer)) // the status is enough if this fails
		return false, problemOf(resp, problem)
	}
	s.connected, s.failures = true, 0
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxAnswer)
	for lines.Scan() {
		silence.Stop() // the caller may take its time
		if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data:")); ok {
			var e TaskEvent
			if err := json.Unmarshal(data, &e); err != nil { // the connection ended inside the line
				return false, fmt.Errorf("read an event of task %q: %w", s.task, err)
			}
			s.cursor = e.ID
			if !each(e) || e.Type == "end" {
				return true, nil
			}
		}
		silence.Reset(maxSilence)
	}
	return false, lines.Err()
}
