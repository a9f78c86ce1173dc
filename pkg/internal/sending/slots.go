package sending

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Slots computes how many calls may start now, from the per-tool slots, the total slots and optionally the tools' rate
// limits.
//
// An offer is the number of operations of each tool that the next claim asks for. A tool becomes idle when a claim
// returns fewer than that, unless the tool was deferred (see [Slots.Defer]). Offers leave an idle tool out until it is
// woken, so that the total slots are not spent on tools without work.
type Slots struct {
	freed chan struct{}
	// group returns the name whose slots a tool uses. All fields below are keyed by such names.
	group func(tool string) string

	mu    sync.Mutex // guards the fields below
	total int
	names []string
	free  map[string]int
	size  map[string]int
	// active holds the tools that may have work. The others are idle.
	active map[string]bool
	// woken holds the tools that were woken since the last offer. Only the next offer adds them to active, so that a
	// claim in progress cannot mark them idle again. The value is true if Release woke the tool. In that case, if the
	// tool is deferred for lack of fleet slots, the next offer also ends the deferral.
	woken    map[string]bool
	deferred map[string]deferral
	// alarms has the time at which a throttled tenant of each tool can be served.
	alarms map[string]time.Time
	waits  limitWaits
	// rates holds the tools with a rate limit, and held receives how long a limit blocked its tool.
	// nextRetry is the time from the last offer until the first blocked tool can be offered again.
	rates     map[string]*toolRate
	held      func(tool string, d time.Duration)
	nextRetry time.Duration
	// last is the tool that received the last slot. The next offer starts after it.
	last string
	// truncated is set if the last offer left out a tool that had room.
	truncated bool
}

// deferral keeps a tool out of offers because of a fleet-wide limit.
type deferral struct {
	limit store.ToolLimit
	until time.Time
}

// NewSlots returns the slots of the registry's tools. total limits the calls across all tools; 0
// means no such limit.
func NewSlots(reg *tools.Registry, total int) *Slots {
	return newSlots(reg, reg.Groups(), total, func(tool tools.Tool) int { return max(1, tool.Slots) })
}

// NewResumableSlots returns n slots for each resumable tool of the registry, or nil if it has none.
func NewResumableSlots(reg *tools.Registry, n int) *Slots {
	names := slices.DeleteFunc(reg.Names(), func(name string) bool {
		tool, _ := reg.Get(name)
		return !toolcall.IsResumable(tool)
	})
	if len(names) == 0 {
		return nil
	}
	return newSlots(reg, names, 0, func(tools.Tool) int { return n })
}

func newSlots(reg *tools.Registry, names []string, total int, size func(tools.Tool) int) *Slots {
	s := &Slots{
		freed: make(chan struct{}, 1),
		group: reg.Group,
		names: names,
		free:  make(map[string]int),
		size:  make(map[string]int),

		active:   make(map[string]bool),
		woken:    make(map[string]bool),
		deferred: make(map[string]deferral),
		alarms:   make(map[string]time.Time),
	}
	sum := 0
	for _, name := range s.names {
		tool, _ := reg.Get(name)
		n := size(tool)
		s.free[name], s.size[name] = n, n
		s.active[name] = true
		sum += n
	}
	s.total = total
	if total <= 0 || total > sum {
		s.total = sum
	}
	return s
}

// WithRates makes Offer respect the tools' rate limits. held, if not nil, receives the time for
// which a limit blocked a tool that may have had work. Call WithRates before using s.
func (s *Slots) WithRates(reg *tools.Registry, held func(tool string, d time.Duration)) *Slots {
	s.rates, s.held = make(map[string]*toolRate), held
	for _, name := range s.names {
		if tool, _ := reg.Get(name); tool.Rate.Limited() {
			s.rates[name] = newToolRate(tool.Rate)
		}
	}
	return s
}

// NextRetry returns the time until a rate-limited or deferred tool can be offered again, or 0 if
// the last offer found no such tool.
func (s *Slots) NextRetry() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextRetry
}

func (s *Slots) retryIn(d time.Duration) {
	if s.nextRetry == 0 || d < s.nextRetry {
		s.nextRetry = d
	}
}

// limitByRate reduces n, the number of free slots of a tool, to what its rate limit allows.
func (s *Slots) limitByRate(name string, n int, now time.Time) int {
	p := s.rates[name]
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

// Offer divides the free slots among the active tools, and returns each tool's share. The shares
// add up to no more than most or the free total. limit returns how many calls a tool may have in
// flight now; nil means all of its slots. The result is empty if no call can start or all tools are
// idle.
func (s *Slots) Offer(most int, limit func(tool string) int) map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for name, released := range s.woken {
		s.active[name] = true
		if released && s.deferred[name].limit == store.LimitFleetSlots {
			delete(s.deferred, name)
		}
	}
	clear(s.woken)
	s.waits.settle(now)
	s.nextRetry = 0
	for name, at := range s.alarms {
		if at.After(now) {
			s.retryIn(at.Sub(now))
			continue
		}
		s.active[name] = true
		delete(s.alarms, name)
	}
	room := make(map[string]int, len(s.active))
	for name := range s.active {
		n, by := s.room(name, limit, now)
		if n > 0 {
			room[name] = n
		} else if by != "" {
			s.waits.begin(name, by)
		}
	}
	shares := s.share(room, min(s.total, most))
	s.truncated = len(shares) < len(room)
	return shares
}

// room returns how many calls of a tool may start now. If none may, the second result names the limit that was reached.
// It is empty if the cause is the function limit, for example because the tool is paused.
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
		n = min(n, limit(name)-inFlight)
		if n <= 0 {
			return 0, ""
		}
	}
	return s.limitByRate(name, n, now), store.LimitRate
}

// share distributes total among the tools, round-robin.
func (s *Slots) share(room map[string]int, total int) map[string]int {
	names := slices.Sorted(maps.Keys(room))
	first, found := slices.BinarySearch(names, s.last)
	if found {
		first++
	}
	shares := make(map[string]int, min(len(room), max(total, 0)))
	for left, assigned := total, true; left > 0 && assigned; {
		assigned = false
		for i := 0; i < len(names) && left > 0; i++ {
			if name := names[(first+i)%len(names)]; shares[name] < room[name] {
				shares[name]++
				left--
				s.last, assigned = name, true
			}
		}
	}
	return shares
}

// Truncated reports whether the last offer had to leave out a tool that may have work.
func (s *Slots) Truncated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.truncated
}

// allIdle reports whether no tool is known to have work: the last claim of each returned fewer operations than it asked for.
func (s *Slots) allIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.active) == 0
}

// fitsOneOffer reports whether an offer that is limited to most calls can include every tool.
func (s *Slots) fitsOneOffer(most int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names) <= min(most, max(s.total, 1))
}

// halfFree reports whether a tool with a backlog can fill half of a batch or of its slots.
func (s *Slots) halfFree(batch int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.active {
		if _, deferred := s.deferred[name]; !deferred && 2*s.free[name] >= min(batch, s.size[name]) {
			return true
		}
	}
	return false
}

// Full reports whether a tool has no free slot.
func (s *Slots) Full(tool string) bool {
	tool = s.group(tool)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.free[tool] <= 0 || s.total <= 0
}

// Take uses one slot of a tool. The count may become negative, because an operation that was
// claimed must be processed.
func (s *Slots) Take(tool string) {
	tool = s.group(tool)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free[tool]--
	s.total--
	if p := s.rates[tool]; p != nil {
		p.start(time.Now())
	}
}

// Free returns one slot of a tool.
func (s *Slots) Free(tool string) {
	tool = s.group(tool)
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

// Freed returns a channel that receives after a slot is freed or a tool is woken. Signals coalesce.
func (s *Slots) Freed() <-chan struct{} { return s.freed }

// RecordClaim records the result of an offer. A tool that returned fewer operations than offered
// becomes idle, unless it was deferred.
func (s *Slots) RecordClaim(offer, got map[string]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tool, offered := range offer {
		if _, deferred := s.deferred[tool]; got[tool] < offered && !deferred {
			delete(s.active, tool)
		}
	}
}

// WakeAll makes all tools active.
func (s *Slots) WakeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.names {
		s.active[name] = true
	}
}

// Wake marks a tool as possibly having work. It ignores an unknown name.
func (s *Slots) Wake(tool string) { s.wake(tool, false) }

// Release wakes a tool after a stored result has freed one of its resources or fleet slots.
func (s *Slots) Release(tool string) { s.wake(tool, true) }

func (s *Slots) wake(tool string, released bool) {
	tool = s.group(tool)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size[tool] > 0 {
		s.woken[tool] = s.woken[tool] || released
		s.signal()
	}
}

// maxDeferral limits how long Defer keeps a tool out of offers. A deferred tool is reported as held back by a limit.
// During a long deferral, that report would remain even if all the tool's queued operations had been cancelled.
const maxDeferral = 5 * time.Second

// Defer keeps a tool out of offers for d, at most maxDeferral, because a fleet-wide limit held it back. If the limit is
// one tenant's rate, the tool stays available for the other tenants, and Defer only schedules a wake-up after d.
func (s *Slots) Defer(tool string, limit store.ToolLimit, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if limit == store.LimitTenantRate {
		s.alarms[tool] = time.Now().Add(d)
		return
	}
	s.deferred[tool] = deferral{limit, time.Now().Add(min(d, maxDeferral))}
}
