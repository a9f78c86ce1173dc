package contract

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// memory is a remote witness that hangs while it is down.
type memory struct {
	mu     sync.Mutex // guards all below
	stored store.Beat
	down   bool
}

func (r *memory) exchange(ctx context.Context, b store.Beat) (store.Beat, error) {
	r.mu.Lock()
	down := r.down
	if !down && replaces(b, r.stored) {
		r.stored = b
	}
	stored := r.stored
	r.mu.Unlock()
	if down {
		<-ctx.Done()
		return store.Beat{}, ctx.Err()
	}
	return stored, nil
}

func (r *memory) setDown(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
}

func (r *memory) want(t *testing.T, number int64, lagging bool) {
	t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stored.Number != number || r.stored.Lagging != lagging {
		t.Errorf("stored heartbeat %d, lagging %v; want %d, %v", r.stored.Number, r.stored.Lagging, number, lagging)
	}
}

func startMirror(t *testing.T, r *memory) (m *mirror, stop func()) {
	t.Helper()
	m = newMirror(r, time.Second, slog.New(slog.DiscardHandler))
	stop = sync.OnceFunc(m.start(t.Context()))
	t.Cleanup(stop)
	return m, stop
}

func heartbeat(m *mirror, number int64) {
	_, _ = m.Advance(store.Beat{Incarnation: 1, Number: number, At: time.Now()})
	synctest.Wait()
}

func TestMirrorConfirmsOnlyTheLastHeartbeat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &memory{}
		a, _ := startMirror(t, r)
		b, stop := startMirror(t, r)
		heartbeat(a, 1)
		heartbeat(b, 2)
		heartbeat(a, 3)
		r.want(t, 1, true)
		a.finish() // only a has lost the database
		r.want(t, 3, false)
		heartbeat(b, 4)
		time.Sleep(2 * time.Second)
		r.want(t, 4, true)
		if got, err := a.confirm(t.Context()); err != nil || !got.Lagging {
			t.Errorf("a confirmed %+v, %v", got, err)
		}
		heartbeat(b, 5)
		stop()
		r.want(t, 5, false)
	})
}

func TestMirrorToleratesAnOutageUntilTheGraceEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &memory{}
		m, _ := startMirror(t, r)
		heartbeat(m, 1)
		r.setDown(true)
		time.Sleep(outageGrace - time.Second)
		heartbeat(m, 2)
		if _, err := m.Read(); err != nil {
			t.Errorf("within the grace: %v", err)
		}
		time.Sleep(2 * time.Second)
		if _, err := m.Read(); err == nil {
			t.Error("no error after the grace")
		}
		r.setDown(false)
		time.Sleep(5 * time.Second)
		if got, err := m.Read(); err != nil || got.Number != 2 {
			t.Errorf("after the outage: %+v, %v", got, err)
		}
	})
}

func TestMirrorOutageFailsReadsOfKeeperAndNewMirrorButNotWatcher(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &memory{stored: store.Beat{Incarnation: 1, Number: 1}}
		keeper, _ := startMirror(t, r)
		watcher, _ := startMirror(t, r)
		r.setDown(true)
		heartbeat(keeper, 2)
		late, _ := startMirror(t, r)
		time.Sleep(5 * time.Second)
		if _, err := keeper.Read(); err == nil {
			t.Error("heartbeats continue although the witness claims to hold the last one")
		}
		if _, err := late.Read(); err == nil {
			t.Error("a witness that was never read counts as empty")
		}
		if _, err := watcher.Read(); err != nil {
			t.Errorf("a watcher has no grace: %v", err)
		}
	})
}

func TestMirrorWaitsForOtherKeepersAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &memory{}
		// Without polling: the clock of a bubble stops while a goroutine waits for a mutex.
		a := newMirror(r, time.Second, slog.New(slog.DiscardHandler))
		b, _ := startMirror(t, r)
		heartbeat(b, 1)
		r.setDown(true)
		heartbeat(a, 2)
		heartbeat(b, 3)
		b.finish()
		if got, err := a.confirm(t.Context()); err == nil {
			t.Errorf("confirmed %+v during the outage", got)
		}
		r.setDown(false)
		if got, err := a.confirm(t.Context()); !errors.Is(err, errRecovering) {
			t.Errorf("right after the outage: %+v, %v", got, err)
		}
		time.Sleep(5 * time.Second)
		if got, err := a.confirm(t.Context()); err != nil || got.Number != 3 || got.Lagging {
			t.Errorf("confirmed %+v, %v", got, err)
		}
	})
}
