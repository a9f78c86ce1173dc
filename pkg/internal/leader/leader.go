// Package leader keeps identical replicas from all polling after the same notification.
//
// The replicas elect a leader, which polls after each notification of new work. Its followers skip those notifications.
// A replica becomes the leader through an announcement that is sent with NOTIFY. PostgreSQL delivers announcements to
// all replicas in the same order, and the last one wins.
//
//   - Within 375 ms of skipping a notification, a follower polls and takes the lead, unless another has done so.
//     That replaces a dead or frozen leader, and makes the replicas known to each other.
//   - A leader that has taken its share of work appoints the replica that has waited longest. If it knows no other
//     replica, it resigns instead.
//   - A leader also resigns when it can take no more work. A replica that has ever announced resigns at shutdown.
//   - A replica that knows of no leader polls after each notification.
//
// The lead affects only load and latency. It grants no right: two leaders cost some empty polls, and all replicas keep
// their periodic polls.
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
	// share is how many items a leader takes before it passes the lead on. Without it, one replica would get a whole burst.
	share = 4
)

// state says who leads, as far as a replica knows.
type state int

const (
	unknown   state = iota
	following       // another replica leads
	leading
)

// Election is one replica's part in the election. Its methods do not block, except for Run.
type Election struct {
	// group identifies the election in its messages, and self identifies this replica. An announcement consists of
	// three names: the group, the sender and the new leader. A resignation has only the first two.
	group, self string
	poll        func()
	// outbox holds the newest message that has not been sent.
	outbox chan string

	mu    sync.Mutex // guards the fields below
	state state
	ready bool
	// taken counts the items since the last announcement.
	taken int
	// peers are the replicas that a leader can pass the lead to, this one included, ordered by their last announcement.
	// A replica that is given the lead leaves the list until it next announces, so a dead one is chosen only once.
	peers []string
	// takeover is not nil from a notification until some replica takes the lead.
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
		e.takeover = time.AfterFunc(backoff.Spread(meanTerm), e.takeLead)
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
	if e.state == leading && e.taken >= share {
		var next string
		if i := slices.IndexFunc(e.peers, func(peer string) bool { return peer != e.self }); i >= 0 {
			next = e.peers[i]
		}
		e.announce(next)
	}
}

// SetReady records whether this replica has taken all work that it found, and has room for more.
// Call it before each wait for work.
func (e *Election) SetReady(ready bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ready = ready
	if e.state == leading && !ready {
		e.announce("")
	}
}

// takeLead runs when the takeover timer fires. A follower first polls for the work whose notifications it has skipped,
// and then announces itself as the leader. The other followers can therefore cancel their own takeovers. A replica that
// is not ready (see SetReady) stops following, but announces nothing.
func (e *Election) takeLead() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.takeover = nil
	e.become(unknown)
	if e.ready {
		e.announce(e.self)
	}
}

// receive handles the names of a message, which may be this replica's own.
func (e *Election) receive(names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(names) > 0 && names[0] != e.group {
		return
	}
	e.peers = slices.DeleteFunc(e.peers, func(peer string) bool { return slices.Contains(names, peer) })
	if len(names) < 3 { // a resignation, or the listener has reconnected and may have missed messages
		e.become(unknown)
		return
	}
	sender, leader := names[1], names[2]
	e.peers = append(e.peers, sender)
	// A sender that names itself the leader has already polled, so this replica can cancel its own takeover. But if
	// this replica is missing from peers, it keeps the takeover, because announcing itself adds it to every replica's
	// peers.
	if sender == leader && e.takeover != nil && slices.Contains(e.peers, e.self) {
		e.takeover.Stop()
		e.takeover = nil
	}
	switch {
	case leader != e.self:
		e.become(following)
	case e.ready:
		e.become(leading)
	default:
		e.announce("")
	}
}

// become changes the state. A replica that stops following polls for what it has skipped. The caller holds e.mu.
func (e *Election) become(next state) {
	if e.state == following && next != following {
		e.poll()
	}
	e.state, e.taken = next, 0
}

// announce queues a message that names leader as the next leader, or a resignation if leader is empty. Until this
// replica next receives an announcement, it polls after each notification. The caller holds e.mu.
func (e *Election) announce(leader string) {
	e.become(unknown)
	select {
	case <-e.outbox:
	default:
	}
	e.outbox <- e.group + e.self + leader
}

// run passes the messages to notify until ctx ends. It then resigns, unless no other replica has heard of it.
func (e *Election) run(ctx context.Context, notify func(message string)) {
	for known := false; ; known = true {
		select {
		case message := <-e.outbox:
			notify(message)
		case <-ctx.Done():
			if known {
				notify(e.group + e.self)
			}
			return
		}
	}
}
