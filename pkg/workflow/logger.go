package workflow

import (
	"context"
	"log/slog"
)

// Logger returns the worker's logger, with the ids of the run and its task. It is silent while the code replays
// recorded steps. A message that is logged after the last recorded step can appear again in a later execution.
func (r *Run) Logger() *slog.Logger {
	if r.state.Logger == nil || r.state.DryRun {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(liveHandler{r.state.Logger.Handler(), r}).With("run_id", r.state.RunID, "task_id", r.state.TaskID)
}

// liveHandler drops the records of a run that is replaying, or whose execution has stopped.
type liveHandler struct {
	slog.Handler
	run *Run
}

func (h liveHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.run.live.Load() && h.run.endedError() == nil && h.Handler.Enabled(ctx, level)
}

func (h liveHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return liveHandler{h.Handler.WithAttrs(attrs), h.run}
}

func (h liveHandler) WithGroup(name string) slog.Handler {
	return liveHandler{h.Handler.WithGroup(name), h.run}
}
