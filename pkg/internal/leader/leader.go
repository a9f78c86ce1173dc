// Package leader keeps identical replicas from all polling after the same notification.
//
// The replicas elect a leader, which polls after each notification. Its followers skip them. A replica becomes
// the leader by announcing it with NOTIFY. PostgreSQL delivers notifications to all listeners in one order, so
// they agree that the last announcement wins.
//
//   - Within 375 ms of skipping a notification, a follower polls and takes the lead, unless another has done so.
//     That replaces a dead or frozen leader, and spreads the work.
//   - A leader resigns when it is full, has taken its share of work, or shuts down. All replicas then poll,
//     and the first other one that gets work takes the lead.
//   - A replica that knows of no leader polls after each notification, as those of older releases do.
//
// The lead affects only load and latency. It grants no right: two leaders cost some empty polls, and all replicas
// keep their periodic polls.
package leader

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
)

const (
	// meanTerm is the mean time from a notification until a follower takes the lead.
	meanTerm = 250 * time.Millisecond
	// share is how many items a leader takes before it resigns. Without it, one replica would get a whole burst.
	share = 32
)

// state says who leads, as far as a replica knows.
type state int

const (
	unknown   state = iota
	vacant          // another replica has resigned
	following       // another replica leads
	leading
)

// Election is one replica's part in the election. Its methods do not block, except for Run.
type Election struct {
	// group and self are names in notifications. An announcement has the group and its new leader.
	// A resignation has the group, the old leader, and the group again.
	group, self string
	poll        func()
	// outbox holds the newest message that has not been sent.
	outbox chan string

	mu    sync.Mutex // guards the fields below
	state state
	ready bool
	// taken counts the items since the last announcement.
	taken int
	// takeover is not nil from a notification until the next announcement.
	takeover *time.Timer
}

// New returns a replica's part in the election among all replicas with the same description of their work.
// poll must make the replica look for all of that work, without blocking.
func New(work string, poll func()) *Election {
	return &Election{group: nameOf(work), self: nameOf(rand.Text()), poll: poll, outbox: make(chan string, 1)}
}

// Notified records a notification of new work, and reports whether this replica must poll for it.
func (e *Election) Notified() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state != leading && e.takeover == nil {
		e.takeover = time.AfterFunc(backoff.Spread(meanTerm), func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.takeLead()
		})
	}
	return e.state != following
}

// Following reports whether this replica skips notifications.
func (e *Election) Following() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state == following
}

// Took records that this replica has got n items of work.
func (e *Election) Took(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.taken += n
	if e.taken >= share {
		e.resign()
	}
}

// SetReady records whether this replica has taken all work that it found, and has room for more.
// Call it before each wait for work.
func (e *Election) SetReady(ready bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ready = ready
	if !ready {
		e.resign()
	} else if e.state == vacant && e.taken > 0 && e.taken < share {
		e.takeLead()
	}
}

// receive handles the names of a message, which may be this replica's own.
func (e *Election) receive(names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case len(names) == 0: // the listener has reconnected, and may have missed messages
		e.become(unknown)
	case len(names) == 1 || names[0] != e.group:
	case slices.Equal(names[1:], []string{e.self}):
		e.become(leading)
		if !e.ready {
			e.resign()
		}
	case len(names) == 2:
		e.become(following)
	case names[1] == e.self:
		e.become(unknown)
	default:
		e.become(vacant)
	}
}

// takeLead polls before it announces, so that the other followers can forget what they have skipped.
// A replica that is not ready only stops following. The caller holds e.mu.
func (e *Election) takeLead() {
	e.become(unknown)
	if e.ready {
		e.send(e.group + e.self)
	}
}

// resign does nothing unless this replica leads. The caller holds e.mu.
func (e *Election) resign() {
	if e.state == leading {
		e.become(unknown)
		e.send(e.group + e.self + e.group)
	}
}

// become changes the state. A replica that stops following polls for what it has skipped. The caller holds e.mu.
func (e *Election) become(next state) {
	if e.state == following && next != following {
		e.poll()
	}
	if e.takeover != nil {
		e.takeover.Stop()
	}
	e.state, e.taken, e.takeover = next, 0, nil
}

// send replaces the message in the outbox. The caller holds e.mu.
func (e *Election) send(message string) {
	select {
	case <-e.outbox:
	default:
	}
	e.outbox <- message
}

// run passes the messages to notify until ctx ends, and then resigns.
func (e *Election) run(ctx context.Context, notify func(message string)) {
	for {
		select {
		case message := <-e.outbox:
			notify(message)
		case <-ctx.Done():
			e.SetReady(false)
			select {
			case message := <-e.outbox:
				notify(message)
			default:
			}
			return
		}
	}
}
