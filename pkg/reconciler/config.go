package reconciler

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// Config configures a [Reconciler]. Start from [DefaultConfig].
type Config struct {
	// ClaimTTL is how long a claim on an unknown operation lasts. A grant for a resend or cancellation lasts equally
	// long. Requests to a tool must end Margin before their claim or grant expires. If a tool's timeout does not fit in
	// that time, the tool gets longer grants, and a shutdown waits for its calls.
	ClaimTTL time.Duration
	Margin   time.Duration
	// Slots limits the operations in progress across all tools. Zero means the sum of the tools'
	// slots.
	Slots int
	// Batch is the maximum number of operations per claim.
	Batch int
	// Poll is the interval between checks for due unknown operations. If the checks find none, a
	// claim is still tried every 30 intervals.
	Poll time.Duration
	// RetryBase and RetryCap bound the backoff between the rounds of one operation.
	RetryBase time.Duration
	RetryCap  time.Duration
	// PauseBase, PauseCap and PauseLongest bound the pause of a tool that refuses resends. See
	// dispatcher.Config.
	PauseBase    time.Duration
	PauseCap     time.Duration
	PauseLongest time.Duration
	// SweepEvery is like Poll, for expired claims and leases. SweepLimit is the maximum number of
	// rows per sweep call.
	SweepEvery time.Duration
	SweepLimit int
	// StuckAfter is how long a client may be silent while its transaction holds locks. WatchEvery
	// is the interval of the query that checks for such clients and for all other work. The query
	// runs sooner if Poll or SweepEvery is shorter, or if a client is about to reach StuckAfter.
	StuckAfter time.Duration
	WatchEvery time.Duration
	// StatsEvery is the interval between calls of Hooks.Stats.
	StatsEvery time.Duration
	// Retention selects the tasks to archive and purge. The default is none. A scan starts every
	// ArchiveEvery. It handles ArchiveBatch tasks at a time, and sleeps for ArchivePause between
	// batches.
	Retention    store.Retention
	ArchiveEvery time.Duration
	ArchiveBatch int
	ArchivePause time.Duration
	// ForgetAfter is how long the record of a purged task is kept. Zero means forever.
	ForgetAfter time.Duration
	// StoreTimeout is the timeout of one database call, except those that archive and purge.
	StoreTimeout time.Duration
	// BacklogResults and BacklogBytes limit the results that wait in memory to be stored. Claiming
	// stops when either is reached.
	BacklogResults int
	BacklogBytes   int
	// DrainTimeout is how long calls in flight may continue during shutdown. DrainGrace is how long
	// they then have to return after being cancelled. FlushTimeout is the time allowed for storing
	// the last results.
	DrainTimeout time.Duration
	DrainGrace   time.Duration
	FlushTimeout time.Duration
	// Tracer creates the spans of reconciliation rounds. Nil disables tracing.
	Tracer *tracing.Tracer
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config {
	return Config{
		ClaimTTL:       30 * time.Second,
		Margin:         2 * time.Second,
		Batch:          50,
		Poll:           time.Second,
		RetryBase:      time.Second,
		RetryCap:       5 * time.Minute,
		PauseBase:      250 * time.Millisecond,
		PauseCap:       30 * time.Second,
		PauseLongest:   time.Hour,
		SweepEvery:     time.Second,
		SweepLimit:     100,
		StuckAfter:     time.Second,
		WatchEvery:     time.Second,
		StatsEvery:     10 * time.Second,
		ArchiveEvery:   time.Hour,
		ArchiveBatch:   50,
		ArchivePause:   100 * time.Millisecond,
		StoreTimeout:   5 * time.Second,
		BacklogResults: 2000,
		BacklogBytes:   64 << 20,
		DrainTimeout:   15 * time.Second,
		DrainGrace:     2 * time.Second,
		FlushTimeout:   5 * time.Second,
	}
}

// Validate checks the settings, their relations, and the request timeouts of the tools. A
// reconciler without tools is valid: it runs the sweeps, but resolves no operations.
func (c Config) Validate(reg *tools.Registry) error {
	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"claim TTL", c.ClaimTTL},
		{"margin", c.Margin},
		{"poll interval", c.Poll},
		{"retry base", c.RetryBase},
		{"pause base", c.PauseBase},
		{"sweep interval", c.SweepEvery},
		{"stuck limit", c.StuckAfter},
		{"watch interval", c.WatchEvery},
		{"stats interval", c.StatsEvery},
		{"archive interval", c.ArchiveEvery},
		{"store timeout", c.StoreTimeout},
		{"drain timeout", c.DrainTimeout},
		{"drain grace", c.DrainGrace},
		{"flush timeout", c.FlushTimeout},
	} {
		if d.value <= 0 {
			return fmt.Errorf("reconciler: the %s must be positive, not %s", d.name, d.value)
		}
	}
	switch {
	case c.Margin >= c.ClaimTTL:
		return fmt.Errorf("reconciler: the margin %s must be shorter than the claim TTL %s", c.Margin, c.ClaimTTL)
	case c.RetryCap < c.RetryBase:
		return fmt.Errorf("reconciler: the retry cap %s must not be below the retry base %s", c.RetryCap, c.RetryBase)
	case c.PauseCap < c.PauseBase, c.PauseLongest < c.PauseCap:
		return fmt.Errorf("reconciler: pauses must satisfy base %s <= cap %s <= longest %s",
			c.PauseBase, c.PauseCap, c.PauseLongest)
	case c.Batch <= 0, c.Batch > 100, c.SweepLimit <= 0, c.SweepLimit > 100:
		// The database handles at most 100 rows per call, and a short result is taken to mean that
		// there are no more.
		return fmt.Errorf("reconciler: batch %d and sweep limit %d must be from 1 to 100", c.Batch, c.SweepLimit)
	case c.ArchiveBatch <= 0, c.ArchiveBatch > 100, c.ArchivePause < 0, c.ArchivePause >= c.StoreTimeout:
		return fmt.Errorf("reconciler: archive batch %d must be from 1 to 100, and the pause %s shorter than a call", c.ArchiveBatch, c.ArchivePause)
	case c.BacklogResults <= 0, c.BacklogBytes <= 0:
		return fmt.Errorf("reconciler: the backlog limits must be positive")
	case c.ForgetAfter < 0:
		return fmt.Errorf("reconciler: the age %s of purged records must not be negative", c.ForgetAfter)
	case c.Slots < 0:
		return fmt.Errorf("reconciler: slots must not be negative")
	}
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		if err := toolcall.CheckTimeout(tool, c.Margin); err != nil {
			return fmt.Errorf("reconciler: tool %q: %w", name, err)
		}
	}
	return nil
}
