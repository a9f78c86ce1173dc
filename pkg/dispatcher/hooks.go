package dispatcher

import "time"

// Hooks holds the callbacks through which a dispatcher reports events. Any of them may be nil. Their string arguments,
// except trace, come from the configuration or from fixed lists, so they are safe as metric labels. A tool is reported
// under the name that [tools.Registry.Group] returns, which may be a pattern.
type Hooks struct {
	// Beat is called in each iteration of the named loop, even if the database is down.
	Beat func(loop string)
	// Claimed is called after each claim, with the number of operations or an error.
	Claimed func(n int, took time.Duration, err error)
	// Waited reports how long an operation was prepared before it was claimed.
	Waited func(tool string, waited time.Duration)
	// InFlight is called with 1 before each tool call, and with -1 after it.
	InFlight func(tool string, change int)
	// Outcome is called after each tool call. kind is a tools.Kind. trace is the id of the call's
	// trace, if it is sampled.
	Outcome func(tool, kind string, took time.Duration, trace string)
	// Unknown is called when a result with the status unknown has been stored.
	Unknown func(tool string)
	// Late is called when a result was stored as evidence because its claim was lost.
	Late func(tool string)
	// Paused is called when claiming for a tool is paused for d.
	Paused func(tool string, d time.Duration)
	// Held reports that a tool's rate limit delayed claiming for d.
	Held func(tool string, d time.Duration)
	// Flushed is called after each attempt to store a batch of n results.
	Flushed func(n int, took time.Duration, err error)
	// Backlog reports the number and size of the results that wait to be stored.
	Backlog func(results, bytes int)
	// Limited reports that no call of a tool could start for d. limit is a store.ToolLimit.
	Limited func(tool, limit string, d time.Duration)
}

// withDefaults replaces nil callbacks with no-ops.
func (h Hooks) withDefaults() Hooks {
	if h.Beat == nil {
		h.Beat = func(string) {}
	}
	if h.Claimed == nil {
		h.Claimed = func(int, time.Duration, error) {}
	}
	if h.Waited == nil {
		h.Waited = func(string, time.Duration) {}
	}
	if h.InFlight == nil {
		h.InFlight = func(string, int) {}
	}
	if h.Outcome == nil {
		h.Outcome = func(string, string, time.Duration, string) {}
	}
	if h.Unknown == nil {
		h.Unknown = func(string) {}
	}
	if h.Late == nil {
		h.Late = func(string) {}
	}
	if h.Paused == nil {
		h.Paused = func(string, time.Duration) {}
	}
	if h.Held == nil {
		h.Held = func(string, time.Duration) {}
	}
	if h.Flushed == nil {
		h.Flushed = func(int, time.Duration, error) {}
	}
	if h.Backlog == nil {
		h.Backlog = func(int, int) {}
	}
	if h.Limited == nil {
		h.Limited = func(string, string, time.Duration) {}
	}
	return h
}
