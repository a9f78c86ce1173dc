package control

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// TaskValue returns the latest value that a task has published under name. It waits until that value's version differs from
// the argument after, or the task has finished. It waits no longer than wait or MaxResultWait.
func (s *Service) TaskValue(ctx context.Context, id protocol.TaskID, name, after string, wait time.Duration) (store.TaskValue, error) {
	var (
		seen  watchState
		found dbquery.ValueSearch
	)
	until := time.Now().Add(min(wait, MaxResultWait))
	for u := range s.watcher.follow(ctx, subject{watchValue, string(id)}, until) {
		if found.Status == "" {
			admit := func(ctx context.Context) error { return s.admitWatched(ctx, id, u.watchState) }
			if err := s.readInSlot(ctx, admit); err != nil {
				return store.TaskValue{}, err
			}
		}
		if u.Status == "" || u.watchState != seen {
			seen = u.watchState
			err := s.readInSlot(unlimited(ctx), func(ctx context.Context) (err error) {
				found, err = dbquery.FindValue(ctx, s.store.Pool(), id, name, found)
				return err
			})
			if err != nil {
				return store.TaskValue{}, err
			}
		}
		isNew := found.Entry != nil && valueVersion(found.Entry.Run, found.Entry.Revision) != after
		if isNew || found.Status.Terminal() || !u.at.Before(until) {
			return s.maskValue(ctx, id, found)
		}
	}
	return store.TaskValue{}, context.Cause(ctx)
}

func (s *Service) maskValue(ctx context.Context, id protocol.TaskID, found dbquery.ValueSearch) (store.TaskValue, error) {
	out, e := store.TaskValue{TaskID: id, Status: found.Status}, found.Entry
	if e == nil {
		return out, nil
	}
	err := s.readInSlot(ctx, func(ctx context.Context) error {
		private, err := s.hiddenTasks(unlimited(ctx), []protocol.TaskID{id})
		if err != nil {
			return err
		}
		visible := len(private) == 0
		if !visible {
			visible, err = s.mayUnmask(ctx, id)
		}
		out.Value = newValue(store.JournalEntry{RunID: e.Run, Revision: e.Revision, Payload: e.Payload, CreatedAt: e.At}, !visible)
		return err
	})
	return out, err
}

func valueVersion(run protocol.RunID, revision protocol.Revision) string {
	return fmt.Sprintf("%s.%d", run, revision)
}

// newValue returns the masked value of a step of workflow.Publish.
func newValue(e store.JournalEntry, private bool) *store.PublishedValue {
	var step struct {
		Publish string
		Do      json.RawMessage
	}
	_ = json.Unmarshal(e.Payload, &step) // package workflow has encoded it
	v := &store.PublishedValue{Name: step.Publish, Data: maskDocument(step.Do, private), Version: valueVersion(e.RunID, e.Revision), At: e.CreatedAt}
	if private && string(v.Data) != "null" {
		v.Masked = maskedReason
	}
	return v
}
