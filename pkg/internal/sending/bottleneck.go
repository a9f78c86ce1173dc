package sending

import (
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// limitWaits measures how long each limit kept each tool's operations from being claimed.
type limitWaits struct {
	current []store.Bottleneck // the limits in effect at the last offer
	since   time.Time
	total   map[store.Bottleneck]time.Duration
}

func (w *limitWaits) begin(tool string, limit store.ToolLimit) {
	w.current = append(w.current, store.Bottleneck{Tool: tool, Limit: limit})
}

// count adds the time since the last count to the current waits.
func (w *limitWaits) count(now time.Time) {
	for _, b := range w.current {
		if w.total == nil {
			w.total = make(map[store.Bottleneck]time.Duration)
		}
		w.total[b] += now.Sub(w.since)
	}
	w.since = now
}

// settle ends the current waits.
func (w *limitWaits) settle(now time.Time) {
	w.count(now)
	w.current = w.current[:0]
}

// TakeWaits returns how long each limit has held each tool back since the last call.
func (s *Slots) TakeWaits() map[store.Bottleneck]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits.count(time.Now())
	total := s.waits.total
	s.waits.total = nil
	return total
}
