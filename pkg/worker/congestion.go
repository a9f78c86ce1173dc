package worker

import (
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// earlyCongestion divides ParkAfter to give a shorter threshold for congestion. That threshold applies if the tool is
// rate-limited, or if few of the worker's calls are finishing (see congestion.stalled).
const earlyCongestion = 10

// congestion finds the calls that will wait long for a dispatcher, so that their runs can park. A queue here is the
// unsent calls of one tool and priority. It is congested if one of its calls has been unsent for ParkAfter.
//
// A shorter delay is normal at full throughput, and parking would lower the throughput. So a shorter delay counts only
// if the worker is stalled or the tool is rate-limited. A queue without a rate limit is never congested while the calls
// of parked runs are leaving it fast; see outflow.
type congestion struct {
	parkAfter time.Duration
	slots     int
	// markers maps each queue to one of its unsent calls. The age of that call shows the queue's delay, even after the call's
	// run has parked. Reading one call by id is cheap, whereas a search for the oldest call would scan the index entries of
	// all calls sent since the last vacuum.
	markers map[string]protocol.OperationID
	// stalled is set if calls finish so slowly that one for each slot would take longer than ParkAfter.
	stalled bool
	// wasFast reports whether a tool's calls were finishing at a high rate until a moment ago. If so, a stall may be brief,
	// and does not shorten the threshold for that tool (see earlyCongestion).
	wasFast func(tool string) bool
	outflow outflow
}

func newCongestion(p *parkPolicy) *congestion {
	return &congestion{
		parkAfter: p.parkAfter, slots: p.slots, wasFast: p.wasFast,
		outflow: outflow{parkAfter: p.parkAfter, slots: p.slots, queues: map[string]*sampledQueue{}},
	}
}

// recordPace takes the number of calls that finished in the last period.
func (c *congestion) recordPace(finished int64, period time.Duration) {
	c.stalled = float64(finished)/period.Seconds() < float64(c.slots)/c.parkAfter.Seconds()
}

// delayed returns the calls whose runs should park. calls must include the markers that still wait.
func (c *congestion) delayed(calls []dbquery.WaitingCall) (delayed []dbquery.WaitingCall) {
	longest := map[string]time.Duration{}
	for _, call := range calls {
		if call.Queue != "" {
			longest[call.Queue] = max(longest[call.Queue], call.Unsent)
		}
	}
	for _, call := range calls {
		if !call.RateLimited && c.outflow.isFast(call.Queue) {
			continue
		}
		patience := c.parkAfter
		if c.stalled && !c.wasFast(call.Tool()) || call.RateLimited {
			patience /= earlyCongestion
		}
		if call.Held || max(call.Unsent, longest[call.Queue]) >= patience {
			delayed = append(delayed, call)
		}
	}
	c.renewMarkers(calls)
	return delayed
}

// renewMarkers chooses the call whose age shows each queue's delay. It keeps a marker that is still unsent. It replaces
// one that has left the queue with the newest call, which will stay longest and so needs replacing least often.
func (c *congestion) renewMarkers(calls []dbquery.WaitingCall) {
	chosen := map[string]dbquery.WaitingCall{}
	for _, call := range calls {
		marker := c.markers[call.Queue]
		if best, ok := chosen[call.Queue]; !ok || call.ID == marker || best.ID != marker && call.Unsent < best.Unsent {
			chosen[call.Queue] = call
		}
	}
	delete(chosen, "")
	c.markers = make(map[string]protocol.OperationID, len(chosen))
	for queue, call := range chosen {
		c.markers[queue] = call.ID
	}
}
