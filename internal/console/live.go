package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// livePath returns the path of the events for the page of a run.
func livePath(run store.RunView) string {
	return "/live?" + url.Values{"task": {string(run.TaskID)}, "cursor": {control.StreamAfter(run)}}.Encode()
}

// live streams an event to a page after each new sample. The page then reloads itself with the user's current
// permissions. For a run's page, the same stream carries the task's events, because a browser allows only six
// connections to a host.
func (c *Console) live(q *request) error {
	ticks, stop, ok := c.samples.subscribe()
	if !ok {
		http.Error(q.w, "too many pages are open", http.StatusServiceUnavailable)
		return nil
	}
	defer stop()
	var follower sync.WaitGroup
	defer follower.Wait()
	ctx, cancel := context.WithCancel(q.Context())
	defer cancel()
	events := make(chan store.TaskEvent)
	if v := q.URL.Query(); v.Has("task") {
		stream, err := c.Control.OpenStream(ctx, protocol.TaskID(v.Get("task")), v.Get("cursor"))
		if errors.Is(err, protocol.ErrNotFound) || errors.Is(err, protocol.ErrInvalid) {
			return err
		}
		if err == nil { // if the stream cannot be opened, the page still gets its reload notifications
			follower.Go(func() { c.forward(ctx, stream, events) })
		}
	}
	out, err := httpserver.StartEvents(q.w, 5*time.Second)
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case e := <-events:
			// The page reads turns and results by reloading.
			data, _ := json.Marshal(store.TaskEvent{Type: e.Type, RunID: e.RunID, StepID: e.StepID, Offset: e.Offset, Text: textfmt.Escape(e.Text, "\t\n\r")})
			err = out.Send("", "task", data)
		case _, open := <-ticks:
			// Stop at shutdown, and when the session has ended.
			if _, signedIn := c.Who(q.Request); !open || !signedIn {
				return nil
			}
			err = out.Send("", "tick", nil)
		}
	}
	return nil // the browser has disconnected
}

// forward sends a stream's events until it or ctx ends. The stream repeats a failed poll.
func (c *Console) forward(ctx context.Context, stream *control.Stream, to chan<- store.TaskEvent) {
	for events, err := range stream.Polls(ctx) {
		if err != nil {
			c.Logger.DebugContext(ctx, "cannot read a task's stream", "error", err)
		}
		for _, e := range events {
			select {
			case to <- e:
			case <-ctx.Done():
			}
		}
	}
}
