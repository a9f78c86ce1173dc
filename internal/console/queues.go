package console

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/store"
)

// queueRow is a queue in the overview.
type queueRow struct {
	store.QueueView

	// LacksSlots is set if the queue has more ready runs than its workers have free slots.
	LacksSlots bool
}

func (c *Console) queueRows(ctx context.Context) ([]queueRow, error) {
	queues, err := c.Control.ListQueues(ctx)
	if err != nil || len(queues) == 0 {
		return nil, err
	}
	workers, err := c.Control.LiveWorkers(ctx)
	rows := make([]queueRow, len(queues))
	for i, q := range queues {
		var slots int64
		for _, w := range workers.Reports {
			if slices.Contains(w.Queues, q.Queue) {
				slots += int64(w.Slots)
			}
		}
		rows[i] = queueRow{q, !workers.Incomplete && q.Ready > 0 && q.Ready+q.Leases > slots}
	}
	return rows, err
}

func (c *Console) pauseQueue(q *request) (string, error) {
	_, err := c.Control.PauseQueue(q.Context(), strings.TrimSpace(q.PostFormValue("queue")), q.by())
	return "/overview?done=waits", err
}

func (c *Console) resumeQueue(q *request) (string, error) {
	return "/overview?done=goes_on", c.Control.ResumeQueue(q.Context(), q.PostFormValue("queue"), q.by())
}
