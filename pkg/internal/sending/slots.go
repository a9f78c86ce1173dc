package sending

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Slots counts the calls that may start now: for each tool, and over all, and if
// it is Paced, for each tool's rate. It
// also remembers which tools had nothing more to give when last asked, so that
// a limit over all tools is not spent on asking for work that is not there.
type Slots struct {
	freed chan struct{}

	mu    sync.Mutex // guards all below
	total int
	names []string
	free  map[string]int
	size  map[string]int
	// wanted holds the tools that may have work. The others are dry.
	wanted map[string]bool
	// woken joins wanted at the next offer, so that a claim in progress cannot undo a
	// wake-up. True also ends a deferral for fleet slots.
	woken    map[string]bool
	deferred map[string]deferral
	waits    waits
	// paces are of the tools with a rate; held hears for how long one held its
	// tool back, and soon is when the first of those that do will not.
	paces map[string]*pace
	held  func(tool string, d time.Duration)
	soon  time.Duration
	// last is the tool that was dealt to last. The next offer begins after it.
	last string
	// unasked is set if the last offer left out a tool that had room.
	unasked bool
}

// deferral keeps a tool out of offers because of a fleet-wide limit.
type deferral struct {
	limit store.ToolLimit
	until time.Time
}

// NewSlots returns the slots of the given tools: their own numbers, and total
// over all of them (0 means no limit over all).
func NewSlots(reg *tools.Registry, total int) *Slots {
	s := &Slots{
		freed: make(chan struct{}, 1),
		names: reg.Names(),
		free:  make(map[string]int),
		size:  make(map[string]int),

		wanted:   make(map[string]bool),
		woken:    make(map[string]bool),
		deferred: make(map[string]deferral),
	}
	sum := 0
	for _, name := range s.names {
		tool, _ := reg.Get(name)
		n := max(1, tool.Slots)
		s.free[name], s.size[name] = n, n
		s.wanted[name] = true
		sum += n
	}
	s.total = total
	if total <= 0 || total > sum {
		s.total = sum
	}
	return s
}

// Paced makes Offer keep to the rates of the tools: it offers no more of a tool
// than may start at once. held, if not nil, is told for how long work that may
// have been there was not asked for. It is called before s is used.
func (s *Slots) Paced(reg *tools.Registry, held func(tool string, d time.Duration)) *Slots {
	s.paces, s.held = make(map[string]*pace), held
	for _, name := range s.names {
		if tool, _ := reg.Get(name); tool.Rate.Limited() {
			s.paces[name] = newPace(tool.Rate)
		}
	}
	return s
}

// Soon is how long until a tool that a rate or a deferral holds back may be offered again;
// 0 if there was none at the last offer.
func (s *Slots) Soon() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.soon
}

func (s *Slots) retryIn(d time.Duration) {
	if s.soon == 0 || d < s.soon {
		s.soon = d
	}
}

// keepPace bounds n, the calls of a tool that there are slots for, by its rate.
func (s *Slots) keepPace(name string, n int, now time.Time) int {
	p := s.paces[name]
	if p == nil {
		return n
	}
	n = min(n, p.room(now))
	switch {
	case n == 0:
		if p.since.IsZero() {
			p.since = now
		}
		s.retryIn(p.next(now))
	case !p.since.IsZero():
		if s.held != nil {
			s.held(name, now.Sub(p.since))
		}
		p.since = time.Time{}
	}
	return n
}

// Offer shares out what is free now among the tools that are not dry, most at
// the highest. limit says how many calls a tool may have in flight at present
// (nil: as many as it has slots). The shares together never exceed what is free
// over all. An empty map means that nothing can be started, or that all tools
// are dry.
func (s *Slots) Offer(most int, limit func(tool string) int) map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for name, released := range s.woken {
		s.wanted[name] = true
		if released && s.deferred[name].limit == store.LimitFleetSlots {
			delete(s.deferred, name)
		}
	}
	clear(s.woken)
	s.waits.settle(now)
	s.soon = 0
	room := make(map[string]int, len(s.wanted))
	for name := range s.wanted {
		n, by := s.room(name, limit, now)
		if n > 0 {
			room[name] = n
		} else if by != "" {
			s.waits.begin(name, by)
		}
	}
	shares := s.share(room, min(s.total, most))
	s.unasked = len(shares) < len(room)
	return shares
}

// room returns how many calls of a tool may start now. If none may, it names the limit,
// unless the cause is a pause or another process's claim.
func (s *Slots) room(name string, limit func(tool string) int, now time.Time) (int, store.ToolLimit) {
	if d, ok := s.deferred[name]; ok {
		if left := d.until.Sub(now); left > 0 {
			s.retryIn(left)
			return 0, d.limit
		}
		delete(s.deferred, name)
	}
	n := s.free[name]
	switch {
	case n <= 0:
		return 0, store.LimitSlots
	case s.total <= 0:
		return 0, store.LimitDispatcherSlots
	case limit != nil:
		inFlight := s.size[name] - n
		if n = min(n, limit(name)-inFlight); n <= 0 {
			return 0, ""
		}
	}
	return s.keepPace(name, n, now), store.LimitRate
}

// share deals total out one at a time, the way cards are dealt.
func (s *Slots) share(room map[string]int, total int) map[string]int {
	names := slices.Sorted(maps.Keys(room))
	first, found := slices.BinarySearch(names, s.last)
	if found {
		first++
	}
	shares := make(map[string]int, min(len(room), max(total, 0)))
	for left, dealt := total, true; left > 0 && dealt; {
		dealt = false
		for i := 0; i < len(names) && left > 0; i++ {
			if name := names[(first+i)%len(names)]; shares[name] < room[name] {
				shares[name]++
				left--
				s.last, dealt = name, true
			}
		}
	}
	return shares
}

// Unasked reports whether the last offer had to leave out a tool that may have work.
func (s *Slots) Unasked() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unasked
}

// fitsOneOffer reports whether one offer of at most most calls can include every tool.
func (s *Slots) fitsOneOffer(most int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names) <= min(most, max(s.total, 1))
}

// halfFree reports whether a tool with a backlog can fill half of a batch or of its slots.
func (s *Slots) halfFree(batch int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.wanted {
		if _, deferred := s.deferred[name]; !deferred && 2*s.free[name] >= min(batch, s.size[name]) {
			return true
		}
	}
	return false
}

// Take uses one slot of the tool. It may go below zero: what the database has
// handed over is ours and must be dealt with.
func (s *Slots) Take(tool string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free[tool]--
	s.total--
	if p := s.paces[tool]; p != nil {
		p.start(time.Now())
	}
}

// Give returns one slot of the tool.
func (s *Slots) Give(tool string) {
	s.mu.Lock()
	s.free[tool]++
	s.total++
	s.mu.Unlock()
	s.signal()
}

func (s *Slots) signal() {
	select {
	case s.freed <- struct{}{}:
	default:
	}
}

// Freed receives after slots were given back or a tool was woken; many may stand for one.
func (s *Slots) Freed() <-chan struct{} { return s.freed }

// Took says what came of an offer: a tool that gave less than it was asked for
// is dry until it is woken, unless it was deferred.
func (s *Slots) Took(offer, got map[string]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tool, asked := range offer {
		if _, deferred := s.deferred[tool]; got[tool] < asked && !deferred {
			delete(s.wanted, tool)
		}
	}
}

// Refill forgets which tools were dry.
func (s *Slots) Refill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.names {
		s.wanted[name] = true
	}
}

// Wake says that a tool may have work. An unknown name is ignored.
func (s *Slots) Wake(tool string) { s.wake(tool, false) }

// Release says that a stored result has freed one of the tool's resources or fleet slots.
func (s *Slots) Release(tool string) { s.wake(tool, true) }

func (s *Slots) wake(tool string, released bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size[tool] > 0 {
		s.woken[tool] = s.woken[tool] || released
		s.signal()
	}
}

// maxDeferral bounds how long a tool whose backlog was cancelled counts as waiting.
const maxDeferral = 5 * time.Second

// Defer keeps a tool out of offers for d, because a fleet-wide limit held it back.
func (s *Slots) Defer(tool string, limit store.ToolLimit, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deferred[tool] = deferral{limit, time.Now().Add(min(d, maxDeferral))}
}
