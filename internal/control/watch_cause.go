package control

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// causePoll is how often the watcher rereads why a streamed run is stuck, while the run itself does not change. The cause can
// still change, through a tool's pause, an outage or a descendant task.
const causePoll = 10 * time.Second

// needsCause reports whether a poll that began at now and found state must read the cause too.
func (c *watch) needsCause(state watchState, now time.Time) bool {
	if !c.isOpen(state) {
		return false
	}
	if c.kind == watchProgress {
		return state.Run != c.state.Run || state.Progress != c.state.Progress || !now.Before(c.causeDue)
	}
	return c.kind == watchResult && !now.Before(c.until)
}

// updateCauses reads the causes for all clients of a poll together. After an error, they are not known.
func (w *watcher) updateCauses(due []*watch, states []watchState, now time.Time) {
	var clients []*watch
	var runs []protocol.RunID
	for i, c := range due {
		if c.needsCause(states[i], now) {
			c.cause, c.causeDue = nil, now.Add(backoff.Spread(causePoll))
			clients, runs = append(clients, c), append(runs, states[i].Run)
		}
	}
	if len(runs) == 0 || w.readCauses == nil {
		return
	}
	if kinds, err := w.readCauses(context.Background(), runs); err == nil {
		for i, c := range clients {
			c.cause = new(kinds[runs[i]])
		}
	}
}

// readCauses returns the kind of cause for each stuck run. It omits the details, so nothing needs masking. If a run waits for a
// stuck descendant, the run gets the kind of the descendant's cause.
func (s *Service) readCauses(ctx context.Context, runs []protocol.RunID) (map[protocol.RunID]store.CauseKind, error) {
	ctx, stop := context.WithTimeout(ctx, watchTimeout)
	defer stop()
	kinds := map[protocol.RunID]store.CauseKind{}
	for batch := range slices.Chunk(runs, 1000) {
		facts, err := dbquery.NamedRunFacts(ctx, s.store.Pool(), batch)
		if err != nil {
			return nil, err
		}
		d, err := s.newDiagnosis(ctx, facts)
		if err != nil {
			return nil, err
		}
		descendants := map[protocol.RunID]protocol.RunID{}
		for _, f := range facts {
			if c := d.CauseOf(f); c != nil && c.RunID != nil {
				descendants[f.RunID] = *c.RunID
			} else if c != nil {
				kinds[f.RunID] = c.Kind
			}
		}
		for run, stuck := range descendants {
			kinds[run] = kinds[stuck]
		}
	}
	return kinds, nil
}
