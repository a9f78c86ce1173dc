package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	taskStreamOperation = "stream-task"
	// maxStreamAge makes a client reconnect, which checks its credentials again.
	maxStreamAge = 15 * time.Minute
)

type streamInput struct {
	ID          string `path:"id"`
	Cursor      string `query:"cursor" doc:"id of the last event received; omit to start at the task's first run"`
	Progress    bool   `query:"progress" doc:"adds step and cause events"`
	LastEventID string `header:"Last-Event-ID" doc:"takes the place of cursor"`
}

// EndStreams ends all event streams, present and future. Call it before an HTTP server shuts down, or the server would wait for them.
func (a *API) EndStreams() { a.endStreams() }

func (a *API) taskStreamRoute() {
	event := a.huma.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[store.TaskEvent](), true, "")
	register(a, access.Viewer, huma.Operation{
		OperationID: taskStreamOperation, Method: http.MethodGet, Path: "/tasks/{id}/stream", Tags: []string{"tasks"},
		Summary: "Follow a task's steps, values, turns, text and end as server-sent events", Errors: []int{http.StatusNotFound, http.StatusServiceUnavailable},
		Description: "The data of each event is a TaskEvent. If the response ends before the event end, send the request again with Last-Event-ID.",
		Responses: map[string]*huma.Response{
			"200": {Description: "The events", Content: map[string]*huma.MediaType{
				"text/event-stream": {Schema: &huma.Schema{Type: huma.TypeString}, Extensions: map[string]any{"x-event-data": event}},
			}},
			"204": {Description: "The last event received was end, and the task has not been retried"},
		},
	}, a.openStream)
}

func (a *API) openStream(ctx context.Context, in *streamInput) (*huma.StreamResponse, error) {
	user := by(ctx, "").Name
	if err := a.streams.acquire(user); err != nil {
		return nil, huma.ErrorWithHeaders(&huma.ErrorModel{
			Type: ProblemType + typeBusy, Status: http.StatusServiceUnavailable, Title: http.StatusText(http.StatusServiceUnavailable),
			Detail: err.Error(),
		}, http.Header{"Retry-After": {"5"}})
	}
	context.AfterFunc(ctx, func() { a.streams.release(user) }) // admit ends ctx with the request
	opening, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	open := a.Control.OpenStream
	if in.Progress {
		open = a.Control.OpenProgress
	}
	stream, err := open(opening, protocol.TaskID(in.ID), cmp.Or(in.LastEventID, in.Cursor))
	if errors.Is(err, control.ErrStreamEnded) {
		// A browser stops reconnecting at this status.
		return &huma.StreamResponse{Body: func(c huma.Context) { c.SetStatus(http.StatusNoContent) }}, nil
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		_, w := humago.Unwrap(c)
		_ = a.writeStream(ctx, w, stream) // an error means that the client has disconnected
	}}, err
}

func (a *API) writeStream(ctx context.Context, w http.ResponseWriter, stream *control.Stream) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.serving, cancel)()
	out, err := httpserver.StartEvents(w, time.Second)
	if err != nil {
		return err
	}
	failing := false
	for events, failure := range stream.Polls(ctx) {
		if failure != nil && !failing {
			a.Logger.WarnContext(ctx, "cannot read a task's stream", "error", failure)
		}
		failing = failure != nil
		for _, e := range events {
			data, err := json.Marshal(e)
			if err != nil {
				return err
			}
			if err := out.Send(e.ID, e.Type, data); err != nil {
				return err
			}
		}
		if err := out.KeepAlive(); err != nil {
			return err
		}
	}
	return nil
}
