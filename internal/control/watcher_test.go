package control_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// statements counts the watcher's polls, its reads of causes, and the other statements on Leasehold's objects.
type statements struct{ polls, causes, others atomic.Int64 }

func (s *statements) count(sql string) {
	if strings.Contains(sql, "watch_tasks") {
		s.polls.Add(1)
	} else if strings.Contains(sql, "run_facts") || strings.Contains(sql, "live_workers") {
		s.causes.Add(1)
	} else if strings.Contains(sql, "leasehold.") {
		s.others.Add(1)
	}
}

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	s.count(q.SQL)
	return ctx
}

func (*statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (s *statements) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	s.count(q.SQL)
}

func (*statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
func (*statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

const watchedTask = "mcp-call/1"

// watchSite has a pending task, and a service that gets no notifications.
type watchSite struct {
	*site
	statements

	run protocol.RunID
}

func newWatchSite(t *testing.T) *watchSite {
	t.Helper()
	s := &watchSite{site: newSite(t)}
	s.service = control.New(s.Open("operator", func(c *store.Config) { c.Tracer, c.MaxConns = &s.statements, 1 }), control.Options{})
	s.run = s.create(founder, store.NewTask{TaskID: watchedTask, Tenant: "acme", Workflow: "plan", Input: json.RawMessage(`{"steps":[{"tool":"mail"}]}`)})
	return s
}

func (s *watchSite) as(scope access.Scope) context.Context {
	ctx, stop := context.WithTimeout(s.t.Context(), time.Minute)
	s.t.Cleanup(stop)
	return control.WithCaller(ctx, access.Person{Name: "shop", Role: access.Submitter, Scope: scope})
}

// waitForResult returns once the long poll waits.
func (s *watchSite) waitForResult() func() (store.TaskResult, error) {
	var (
		client errgroup.Group
		result store.TaskResult
	)
	before := s.polls.Load()
	client.Go(func() (err error) {
		result, err = s.service.TaskResult(s.as(access.Scope{}), watchedTask, control.MaxResultWait)
		return err
	})
	s.Until("two polls", func() bool { return s.polls.Load() > before+1 })
	return func() (store.TaskResult, error) {
		err := client.Wait()
		return result, err
	}
}

func TestWatchingClientsMakeNoStatementsOfTheirOwn(t *testing.T) {
	t.Parallel()
	s := newWatchSite(t)
	ctx := s.as(access.Scope{Tenants: "acme", Tools: "mail"})
	stream, err := s.service.OpenStream(ctx, watchedTask, "")
	if err != nil {
		t.Fatal(err)
	}
	progress, err := s.service.OpenProgress(ctx, watchedTask, "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Operator.PauseQueue(t.Context(), "default", store.Actor{Name: "ann", Reason: "a test"}); err != nil {
		t.Fatal(err)
	}
	s.others.Store(0)
	var clients errgroup.Group
	for range 500 {
		clients.Go(func() error {
			r, err := s.service.TaskResult(ctx, watchedTask, time.Second)
			if r.RunID != s.run || r.Status != protocol.RunPending || r.Cause != store.CausePaused {
				t.Errorf("got %+v", r)
			}
			return err
		})
	}
	clients.Go(func() error {
		_, err := s.service.AwaitCall(ctx, "acme", watchedTask, time.Now().Add(time.Second))
		return err
	})
	for _, stream := range []*control.Stream{stream, progress} {
		polls := 0
		for range stream.Polls(ctx) {
			polls++
			if polls == 4 {
				break
			}
		}
	}
	// The call reads at its start and its end.
	if err := clients.Wait(); err != nil || s.others.Load() > 2 {
		t.Errorf("%d statements beside the watcher's: %v", s.others.Load(), err)
	}
	if s.causes.Load() > 2*s.polls.Load() {
		t.Errorf("%d statements for the causes of %d polls", s.causes.Load(), s.polls.Load())
	}
}

func TestWatchedTaskOutsideTheScopeDoesNotExist(t *testing.T) {
	t.Parallel()
	s := newWatchSite(t)
	if _, err := s.service.TaskResult(s.as(access.Scope{Tools: "mail"}), watchedTask, time.Millisecond); err != nil {
		t.Fatal(err)
	}
	for _, scope := range []access.Scope{{Tenants: "globex"}, {Workflows: "order"}, {Tools: "refund"}} {
		_, absent := s.service.TaskResult(s.as(scope), "none", time.Millisecond)
		_, waited := s.service.TaskResult(s.as(scope), watchedTask, time.Millisecond)
		_, streamed := s.service.OpenStream(s.as(scope), watchedTask, "")
		for _, err := range []error{waited, streamed} {
			if !errors.Is(err, protocol.ErrNotFound) || strings.ReplaceAll(err.Error(), watchedTask, "none") != absent.Error() {
				t.Errorf("%+v: got %v, want %v", scope, err, absent)
			}
		}
	}
}

func TestWatcherFollowsContinueAsNewWithoutNotifications(t *testing.T) {
	t.Parallel()
	s := newWatchSite(t)
	result := s.waitForResult()
	s.commit(s.run, store.Write{Kind: store.WriteComplete, StepID: store.ContinueAsNew, Payload: json.RawMessage(`{"continued_with":{}}`)})
	next, err := s.Operator.TaskResult(t.Context(), watchedTask, 0)
	if err != nil {
		t.Fatal(err)
	}
	s.commit(next.RunID, store.Write{Kind: store.WriteComplete, Payload: json.RawMessage(`7`)})
	if r, err := result(); err != nil || r.RunID != next.RunID || string(r.Result) != "7" {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestWatcherOutageFailsALongPollButNotAStream(t *testing.T) {
	t.Parallel()
	s := newWatchSite(t)
	ctx := s.as(access.Scope{})
	stream, err := s.service.OpenStream(ctx, watchedTask, "")
	if err != nil {
		t.Fatal(err)
	}
	next, stop := iter.Pull2(stream.Polls(ctx))
	defer stop()
	result := s.waitForResult()
	restore := s.CutOff()
	if r, err := result(); err == nil || errors.Is(err, protocol.ErrNotFound) {
		t.Fatalf("got %+v, %v", r, err)
	}
	for open := true; open && err == nil; {
		_, err, open = next()
	}
	restore()
	if err := s.Open("operator", nil).CancelRun(t.Context(), s.run, founder); err != nil {
		t.Fatal(err)
	}
	for events, _, open := next(); open; events, _, open = next() {
		if len(events) > 0 && events[0].Type == "end" {
			return
		}
	}
	t.Error("the stream has no end event")
}
