package worker

import (
	"context"
	"time"
)

// Turn is the decision of a [Prefilter].
type Turn int

const (
	// TurnTaken means that the caller should poll the queue and report the result.
	TurnTaken Turn = iota
	// TurnBusy means that another worker is polling the queue.
	TurnBusy
	// TurnDrained means that another worker has just emptied the queue.
	TurnDrained
)

// Prefilter keeps workers from polling the queue at the same time, for example after one
// notification has woken them all. It affects only load. A run is always acquired under a database
// lease, and a worker that has not polled for PollInterval polls regardless.
//
// Implementations must be safe for concurrent use and return quickly. If their backend does not
// respond, they choose the Turn themselves.
type Prefilter interface {
	// Enter requests a turn. After TurnTaken, the caller calls done once; drained reports whether
	// the queue had fewer runs than requested. For the other results, done is nil.
	Enter(ctx context.Context) (turn Turn, done func(drained bool))
	// Overruled is called when a worker polls without a turn because it has waited for
	// PollInterval.
	Overruled()
}

// requestTurn decides whether to poll the queue now.
func (w *Worker) requestTurn(ctx context.Context) (Turn, func(drained bool)) {
	if w.cfg.Prefilter == nil {
		return TurnTaken, func(bool) {}
	}
	turn, done := w.cfg.Prefilter.Enter(ctx)
	now := time.Now()
	if turn != TurnTaken {
		if now.Sub(w.lastPoll) < w.cfg.PollInterval {
			return turn, nil
		}
		w.cfg.Prefilter.Overruled()
		done = func(bool) {}
	}
	w.lastPoll = now
	return TurnTaken, done
}
