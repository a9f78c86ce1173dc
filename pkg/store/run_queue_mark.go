package store

import (
	"cmp"
	"sync"
)

const (
	// noMark makes an acquisition read the queue from its head.
	noMark = "{}"
	// maxQueueMarks bounds what a store remembers. A forgotten mark costs one read from the head.
	maxQueueMarks = 100
)

// queueMarks remembers how far acquisitions have read the queue. A mark is an opaque cursor that the database returns, and that
// lets the next poll read only the rows that have changed since (order/queue_mark.sql). An older mark only makes a poll read
// more, so concurrent calls may record theirs in any order.
type queueMarks struct {
	mu sync.Mutex // guards last
	// last has a mark for each set of workflows and queues.
	last map[string]string
}

func newQueueMarks() *queueMarks { return &queueMarks{last: map[string]string{}} }

func (m *queueMarks) of(r AcquireRequest) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.last[acquireKey(r)], noMark)
}

// record stores the mark that an acquisition has returned in one of its rows. If no row has one, the next poll reads the queue
// from its head.
func (m *queueMarks) record(r AcquireRequest, rows []offeredRun) {
	mark := ""
	for _, row := range rows {
		mark = cmp.Or(row.mark, mark)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.last) >= maxQueueMarks {
		clear(m.last)
	}
	m.last[acquireKey(r)] = mark
}
