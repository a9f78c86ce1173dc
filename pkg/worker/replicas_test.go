package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// countedPolls counts a worker's acquisitions. If deaf is set, the worker learns of no new run.
type countedPolls struct {
	*store.Store

	polls         *atomic.Int64
	deaf          bool
	announcements atomic.Int64
}

func (s *countedPolls) AcquireRuns(ctx context.Context, r store.AcquireRequest) ([]store.Acquired, error) {
	s.polls.Add(1)
	return s.Store.AcquireRuns(ctx, r)
}

func (s *countedPolls) Listen(ctx context.Context, channel string, f func(store.Hint)) error {
	return s.Store.Listen(ctx, channel, func(h store.Hint) {
		if channel != store.ChannelRuns || !s.deaf {
			f(h)
		}
		if channel == "leasehold_leaders" && !h.Any() {
			s.announcements.Add(1)
		}
	})
}

// startReplica starts a worker that only notifications wake.
func (b *bundle) startReplica(t *testing.T, n int, st *countedPolls, wf workflow.Workflow) {
	t.Helper()
	cfg := fast()
	cfg.Name, cfg.PollInterval, cfg.ParkAfter = fmt.Sprint("replica-", n), time.Hour, time.Millisecond
	st.Store = b.open(t, "worker", 2)
	b.start(t, cfg, st, wf)
}

func TestIdleWorkersLeaveANotificationToOne(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const workers, tasks = 6, 10
	var polls atomic.Int64
	for n := range workers {
		b.startReplica(t, n, &countedPolls{polls: &polls}, sequence(0).workflow())
	}
	finish := func() { b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "w"}), protocol.RunSucceeded) }
	eventually(t, "all workers to listen", func() bool {
		return b.number(t, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query ~ '^(LISTEN|-- ping)'`) >= workers
	}, func() any { return polls.Load() })
	eventually(t, "few polls for each task", func() bool {
		polls.Store(0)
		for range tasks {
			finish()
		}
		return polls.Load() <= tasks*workers/2
	}, func() any { return polls.Load() })
}

func TestFollowerTakesTheRunThatIsReservedForIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var polls atomic.Int64
	wf := workflow.Define("w", func(ctx context.Context, r *workflow.Run, long bool) (_ bool, err error) {
		if long {
			_, err = workflow.Do(ctx, r, "large", func(context.Context) (string, error) { return strings.Repeat("x", 256<<10), nil })
			err = errors.Join(err, sequence(1)(ctx, r))
		}
		return true, err
	})
	long := b.create(t, store.NewTask{Workflow: "w", Input: []byte("true")})
	first := &countedPolls{polls: &polls, deaf: true} // so it never takes the lead
	b.startReplica(t, 0, first, wf)
	eventually(t, "the first worker's reservation", func() bool {
		return b.number(t, `SELECT count(*) FROM leasehold.run_journal WHERE payload ? 'cached_by'`) == 1
	}, func() any { return b.kinds(t, long) })
	b.startReplica(t, 1, &countedPolls{polls: &polls}, wf)
	eventually(t, "the second worker's lead", func() bool {
		b.create(t, store.NewTask{Workflow: "other"})
		return first.announcements.Load() > 0
	}, func() any { return polls.Load() })

	b.serve(t, echo)
	b.awaitStatus(t, long, protocol.RunSucceeded)
}
