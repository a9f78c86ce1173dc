package worker

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// These are relative to ParkAfter and Slots.
const (
	// A call may keep a slot that no other run needs for longWait times ParkAfter.
	longWait = 5
	// A tool is slow if it takes more than ParkAfter/slowTool to respond.
	slowTool = 8
	// overcommit bounds the runs that are parked on a slow tool before ParkAfter, per slot.
	overcommit = 8
)

// parkPolicy decides when a run that waits for a call gives up its slot. Parking doubles the cost of a step. It is worthwhile
// if other runs need the slot and the tool itself is slow. If the call is still queued for a dispatcher, starting more runs
// only lengthens that queue. The type congestion handles that case.
type parkPolicy struct {
	parkAfter time.Duration
	slots     int
	// backlog is set while more runs are probably queued: the last acquisition got as many runs as it asked for, or it
	// excluded large runs or some workflows (see offer.narrow).
	backlog atomic.Bool
	// finished estimates the calls that have finished since parkHeld last reset it.
	finished atomic.Int64

	mu    sync.Mutex // guards tools
	tools map[string]*toolLatency
}

// toolLatency has moving averages of one tool's calls.
type toolLatency struct {
	// service is the time from a call's first send to its end, and total the time from its registration to its end.
	service, total time.Duration
	// nextPark is the earliest time of the next early park.
	nextPark time.Time
	finished flow
}

func newParkPolicy(cfg Config) *parkPolicy {
	return &parkPolicy{parkAfter: cfg.ParkAfter, slots: cfg.Slots, tools: map[string]*toolLatency{}}
}

// observe records the latency of finished operations.
func (p *parkPolicy) observe(ops []store.Operation) {
	p.finished.Add(int64(len(ops)))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, op := range ops {
		if op.FirstSentAt.IsZero() {
			continue
		}
		// One call that waited a day for an operator must not dominate the averages.
		most := 2 * longWait * p.parkAfter
		service, total := min(op.UpdatedAt.Sub(op.FirstSentAt), most), min(op.UpdatedAt.Sub(op.CreatedAt), most)
		if l, ok := p.tools[op.Tool]; ok {
			l.service += (service - l.service) / 16
			l.total += (total - l.total) / 16
		} else {
			p.tools[op.Tool] = &toolLatency{service: service, total: total, finished: flow{parkAfter: p.parkAfter, slots: p.slots}}
		}
		p.tools[op.Tool].finished.add(1)
	}
}

// wasFast reports whether a tool's calls have recently finished at a fast rate.
func (p *parkPolicy) wasFast(tool string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.tools[tool]
	return l != nil && l.finished.isFast()
}

// shouldPark reports whether to park a run that has waited this long for tool, which may be empty.
// If not, it also returns the delay until the next check.
func (p *parkPolicy) shouldPark(tool string, waited time.Duration) (bool, time.Duration) {
	backlog := p.backlog.Load()
	if waited >= longWait*p.parkAfter || backlog && waited >= p.parkAfter {
		return true, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.tools[tool]
	if l == nil || l.service < p.parkAfter/slowTool {
		return false, p.parkAfter
	}
	// By Little's law, this rate keeps at most overcommit runs per slot parked.
	if now := time.Now(); backlog && !now.Before(l.nextPark) {
		gap := l.total / time.Duration(overcommit*p.slots)
		if burst := now.Add(-gap * time.Duration(p.slots)); l.nextPark.Before(burst) {
			l.nextPark = burst
		}
		l.nextPark = l.nextPark.Add(gap)
		return true, 0
	}
	return false, min(max(waited/2, p.parkAfter/100), p.parkAfter)
}
