package app

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/causes"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	surveyTimeout = 30 * time.Second
	// surveyRest is how many times as long as a survey the pause after it lasts at least.
	surveyRest = 30
)

// stuckWatch surveys the stuck runs for metrics and notifications.
type stuckWatch struct {
	metrics *telemetry.Stuck
	last    atomic.Pointer[causes.Survey]
}

// run repeats the survey until ctx ends. Its failures affect nothing else.
func (w *stuckWatch) run(ctx context.Context, env Env, every time.Duration) {
	for failing := false; ; {
		began := time.Now()
		err := w.survey(ctx, env.Store)
		if err != nil && !failing && ctx.Err() == nil {
			env.Log.WarnContext(ctx, "failed to survey stuck runs", "error", err)
		}
		failing = err != nil
		rest := min(surveyRest*time.Since(began), 2*time.Minute)
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff.Spread(max(every, rest))):
		}
	}
}

func (w *stuckWatch) survey(ctx context.Context, st *store.Store) error {
	ctx, stop := context.WithTimeout(ctx, surveyTimeout)
	defer stop()
	s, err := causes.TakeSurvey(ctx, st.Pool())
	w.last.Store(&s) // after an error, nothing is known to be overdue
	if err != nil {
		return err
	}
	for _, kind := range causes.Kinds() {
		w.metrics.Runs(string(kind), s.Counts[kind].Stuck, s.Counts[kind].Overdue)
	}
	w.metrics.Refused(s.Refused)
	return nil
}

func (w *stuckWatch) overdue() map[protocol.RunID]store.Cause {
	if s := w.last.Load(); s != nil {
		return s.Overdue
	}
	return nil
}
