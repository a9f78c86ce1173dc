package worker

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// samplesPerRound sets the sampling rate: of every Config.Slots parked calls, about this many are sampled.
	samplesPerRound = 10
	// readSamples bounds the samples of a queue that one check reads.
	readSamples = 32
)

// outflow measures how fast the calls of parked runs leave their queues, by reading a sample of them.
//
// After a tool's outage, the calls of parked runs are first in the queue. The runs that hold slots then see no call finish,
// although the tool works at full speed. Parking those runs too would admit new runs with more calls, and keep the queue long.
type outflow struct {
	parkAfter time.Duration
	slots     int
	queues    map[string]*sampledQueue
	readAt    time.Time
}

type sampledQueue struct {
	parked int
	// samples has every nth of the parked calls, oldest first, until it is seen to have left.
	samples []protocol.OperationID
	sent    flow
}

// stride is the number of calls that a sample stands for.
func (o *outflow) stride() int { return max(o.slots/samplesPerRound, 1) }

// recordPark takes a call whose run is told to park.
func (o *outflow) recordPark(call dbquery.WaitingCall) {
	if call.Queue == "" || call.RateLimited {
		return
	}
	q := o.queues[call.Queue]
	if q == nil {
		q = &sampledQueue{sent: flow{parkAfter: o.parkAfter, slots: o.slots}}
		o.queues[call.Queue] = q
	}
	q.parked++
	if q.parked%o.stride() == 0 {
		q.samples = append(q.samples, call.ID)
	}
}

// due returns the samples to read now.
func (o *outflow) due() (ids []protocol.OperationID) {
	if time.Since(o.readAt) < heldCheck/2 {
		return nil
	}
	for _, q := range o.queues {
		ids = append(ids, q.samples[:min(len(q.samples), readSamples)]...)
	}
	return ids
}

// recordRead takes the samples that were read, and the calls that still wait.
func (o *outflow) recordRead(read []protocol.OperationID, waiting []dbquery.WaitingCall) {
	if len(read) == 0 {
		return
	}
	left := map[protocol.OperationID]bool{}
	for _, id := range read {
		left[id] = true
	}
	for _, call := range waiting {
		delete(left, call.ID)
	}
	// Samples are read only while the worker has a backlog. After a long gap between reads, the sampled calls may have
	// left the queue long ago, and so say nothing about the current rate.
	stale := time.Since(o.readAt) > longWait*o.parkAfter
	o.readAt = time.Now()
	for name, q := range o.queues {
		before := len(q.samples)
		q.samples = slices.DeleteFunc(q.samples, func(id protocol.OperationID) bool { return left[id] })
		q.sent.add((before - len(q.samples)) * o.stride())
		if stale && len(q.samples) < before {
			delete(o.queues, name)
		}
	}
}

func (o *outflow) isFast(queue string) bool {
	q := o.queues[queue]
	return q != nil && q.sent.isFast()
}
