package control

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestWatcherPollsNoMoreOftenForMoreClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int64
		s := &Service{watcher: newWatcher(func(_ context.Context, list []subject) ([]watchState, error) {
			polls.Add(1)
			return slices.Repeat([]watchState{{Status: "running"}}, len(list)), nil
		})}
		began := time.Now()
		var clients sync.WaitGroup
		for i := range 5000 {
			clients.Go(func() {
				<-time.After(time.Duration(i) * time.Millisecond)
				until := time.Now().Add(5 * time.Second)
				_, err := s.TaskResult(t.Context(), protocol.TaskID(strconv.Itoa(i)), time.Until(until))
				if late := time.Since(until); err != nil || late < 0 || late > pollGap {
					t.Errorf("a long poll ended %v late: %v", late, err)
				}
			})
		}
		clients.Wait()
		if rate := float64(polls.Load()) / time.Since(began).Seconds(); rate > 41 {
			t.Errorf("%.0f polls a second", rate)
		}
	})
}

func TestWatcherKeepsANotificationThatArrivesDuringTheFirstPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		task, state := subject{watchResult, "t"}, watchState{Run: protocol.RunID{1}, Status: "running"}
		var w *watcher
		w = newWatcher(func(context.Context, []subject) ([]watchState, error) {
			found := state
			if task.isOpen(state) {
				state.Status = "succeeded"
				w.notify(dbconn.ChannelProgress, slices.Values(task.notifiedAs(state)))
			}
			return []watchState{found}, nil
		})
		began := time.Now()
		for u := range w.follow(t.Context(), task, time.Time{}) {
			if !task.isOpen(u.watchState) {
				break
			}
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the client waited %v for a poll", waited)
		}
	})
}

// watchScene is a listening Service, and a task whose run a worker holds.
type watchScene struct {
	*ledgertest.Scene

	t       *testing.T
	service *Service
	task    protocol.TaskID
	next    store.Write
}

func newWatchScene(t *testing.T) *watchScene {
	t.Helper()
	s := &watchScene{Scene: ledgertest.New(t), t: t, task: callPrefix + "1"}
	var listening sync.Map
	var channels atomic.Int64
	s.service = New(s.Open("operator", func(c *store.Config) {
		c.HintsHeard = func(channel string, _ bool) {
			if _, known := listening.LoadOrStore(channel, true); !known {
				channels.Add(1)
			}
		}
	}), Options{})
	ledgertest.Run(t, s.service)
	s.Until("both channels", func() bool { return channels.Load() == 2 })
	created, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: s.task, Workflow: planWorkflow}})
	if err != nil {
		t.Fatal(err)
	}
	a, err := s.Worker.AcquireLease(t.Context(), created[0].RunID, protocol.NewOwner(), ledgertest.LeaseTTL, "test")
	if err != nil {
		t.Fatal(err)
	}
	s.next = store.Write{Lease: a.Lease, Expected: a.Revision}
	return s
}

func (s *watchScene) commit(w store.Write) error {
	w.Lease, w.Expected, w.Call, w.TTL = s.next.Lease, s.next.Expected, protocol.NewCallID(), ledgertest.LeaseTTL
	return s.Worker.Commit(s.t.Context(), w).Err
}

func (s *watchScene) writeText() error {
	_, err := s.Worker.WriteChunks(s.t.Context(), []store.Chunk{{Lease: s.next.Lease, Revision: s.next.Expected, StepID: "s", Text: "a"}}, nil)
	return err
}

func (s *watchScene) finishCall() error {
	op := store.NewOperation{StepID: callStep, EffectVersion: 1, Tool: "mail", Capabilities: tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}.Snapshot()}
	op.ID, _ = protocol.NewOperationID("default", s.next.Lease.RunID, callStep, 1)
	op.Body, op.Digest, _ = protocol.DigestRequest([]byte(`{}`))
	err := s.commit(store.Write{Kind: store.WritePlan, StepID: callStep, Operations: []store.NewOperation{op}})
	s.Succeed("mail")
	return err
}

// state reads the task beside an id that the database would refuse.
func (s *watchScene) state(kind watchKind) watchState {
	s.t.Helper()
	states, err := s.service.readStates(s.t.Context(), []subject{{kind, "\x00\xff"}, {kind, string(s.task)}})
	if err != nil || states[0].Status != "" {
		s.t.Fatal(states, err)
	}
	return states[1]
}

func TestWatcherIsNotifiedOfProgress(t *testing.T) {
	t.Parallel()
	commit := func(w store.Write) func(*watchScene) error { return func(s *watchScene) error { return s.commit(w) } }
	for name, c := range map[string]struct {
		kind   watchKind
		change func(*watchScene) error
	}{
		"success": {watchResult, commit(store.Write{Kind: store.WriteComplete, Payload: json.RawMessage(`1`)})},
		"failure": {watchResult, commit(store.Write{Kind: store.WriteFail, Payload: json.RawMessage(`{}`)})},
		"cancellation": {watchResult, func(s *watchScene) error {
			return s.Operator.CancelRun(s.t.Context(), s.next.Lease.RunID, store.Actor{Name: "test", Reason: "a test"})
		}},
		"wait": {watchStream, commit(store.Write{Kind: store.WritePark, Wait: store.Wait{Timeout: time.Hour}})},
		"text": {watchStream, (*watchScene).writeText},
		"call": {watchCall, (*watchScene).finishCall},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newWatchScene(t)
			task, before := subject{c.kind, string(s.task)}, s.state(c.kind)
			// Only a notification can make this watch due.
			client := &watch{subject: task, names: task.notifiedAs(before), due: time.Now().Add(time.Hour), updates: make(chan update, 1)}
			s.service.watcher.add(client)
			defer s.service.watcher.remove(client)
			if err := c.change(s); err != nil {
				t.Fatal(err)
			}
			s.Until("an update", func() bool { return len(client.updates) > 0 })
			if u := <-client.updates; u.Status == "" || u.watchState == before {
				t.Errorf("from %+v to %+v", before, u)
			}
		})
	}
}

// A stream may have read the text without a poll in between, and must then discard it.
func TestWatchedStateDoesNotReturnWhenTextIsOutdated(t *testing.T) {
	t.Parallel()
	s := newWatchScene(t)
	before := s.state(watchStream)
	if err := s.writeText(); err != nil {
		t.Fatal(err)
	}
	during := s.state(watchStream)
	s.Exec(`UPDATE leasehold.worker_leases SET expires_at = clock_timestamp()`)
	if after := s.state(watchStream); after == before || after == during {
		t.Errorf("%+v, %+v, %+v", before, during, after)
	}
}

func TestListeningWatcherPollsAResultLessOften(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int64
		task, state := subject{watchResult, "t"}, watchState{Run: protocol.RunID{1}, Status: "running"}
		w := newWatcher(func(context.Context, []subject) ([]watchState, error) {
			polls.Add(1)
			return []watchState{state}, nil
		})
		w.listening.Store(true)
		client := &watch{subject: task, updates: make(chan update, 1)}
		w.add(client)
		defer w.remove(client)
		wantPolls := func(after string, want int64) {
			synctest.Wait()
			if got := polls.Load(); got != want {
				t.Errorf("%d polls after %s, want %d", got, after, want)
			}
		}
		<-time.After(busyPoll / 2)
		wantPolls("a short wait", 1)
		w.notify(store.ChannelResults, slices.Values(task.notifiedAs(state)))
		wantPolls("a signal to the run", 1)
		w.notify(dbconn.ChannelProgress, slices.Values(task.notifiedAs(state)))
		wantPolls("the run's progress", 2)
	})
}
