package dispatcher

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// Config configures a [Dispatcher]. Start from [DefaultConfig].
type Config struct {
	// ClaimTTL is how long a claim lasts. Sending must end Margin before the claim expires. A tool whose
	// timeout does not fit gets longer claims, and a shutdown waits for its calls.
	ClaimTTL time.Duration
	Margin   time.Duration
	// Slots limits the calls in flight across all tools. Zero means the sum of the tools' slots.
	Slots int
	// ClaimBatch is the maximum number of operations per claim.
	ClaimBatch int
	// Poll is the mean time between polls when no notification arrives. Each interval is random,
	// from 0.5 to 1.5 times Poll.
	Poll time.Duration
	// StoreTimeout is the timeout of one database call.
	StoreTimeout time.Duration
	// BacklogResults and BacklogBytes limit the results that wait in memory to be stored. Claiming
	// stops when either is reached.
	BacklogResults int
	BacklogBytes   int
	// PauseBase and PauseCap bound the backoff for an unreachable tool. PauseLongest limits the
	// pause that a tool can request.
	PauseBase    time.Duration
	PauseCap     time.Duration
	PauseLongest time.Duration
	// DrainTimeout is how long calls in flight may continue during shutdown. DrainGrace is how long
	// they then have to return after being cancelled. FlushTimeout is the time allowed for storing
	// the last results.
	DrainTimeout time.Duration
	DrainGrace   time.Duration
	FlushTimeout time.Duration
	// Tracer creates the spans of calls. Nil disables tracing.
	Tracer *tracing.Tracer
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config {
	return Config{
		ClaimTTL:       30 * time.Second,
		Margin:         2 * time.Second,
		ClaimBatch:     50,
		Poll:           time.Second,
		StoreTimeout:   5 * time.Second,
		BacklogResults: 2000,
		BacklogBytes:   16 << 20,
		PauseBase:      250 * time.Millisecond,
		PauseCap:       30 * time.Second,
		PauseLongest:   time.Hour,
		DrainTimeout:   15 * time.Second,
		DrainGrace:     2 * time.Second,
		FlushTimeout:   5 * time.Second,
	}
}

// Validate checks the settings, their relations, and the request timeouts of the tools.
func (c Config) Validate(reg *tools.Registry) error {
	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"claim TTL", c.ClaimTTL},
		{"margin", c.Margin},
		{"poll interval", c.Poll},
		{"store timeout", c.StoreTimeout},
		{"pause base", c.PauseBase},
		{"drain timeout", c.DrainTimeout},
		{"drain grace", c.DrainGrace},
		{"flush timeout", c.FlushTimeout},
	} {
		if d.value <= 0 {
			return fmt.Errorf("dispatcher: the %s must be positive, not %s", d.name, d.value)
		}
	}
	switch {
	case c.Margin >= c.ClaimTTL:
		return fmt.Errorf("dispatcher: the margin %s must be shorter than the claim TTL %s", c.Margin, c.ClaimTTL)
	case c.PauseCap < c.PauseBase, c.PauseLongest < c.PauseCap:
		return fmt.Errorf("dispatcher: pauses must satisfy base %s <= cap %s <= longest %s",
			c.PauseBase, c.PauseCap, c.PauseLongest)
	case c.ClaimBatch <= 0, c.ClaimBatch > 100:
		// The database returns at most 100 operations, and a short result is taken to mean that the
		// tool has no more.
		return fmt.Errorf("dispatcher: the claim batch must be from 1 to 100, not %d", c.ClaimBatch)
	case c.BacklogResults <= 0, c.BacklogBytes <= 0:
		return fmt.Errorf("dispatcher: the backlog limits must be positive")
	case c.Slots < 0:
		return fmt.Errorf("dispatcher: slots must not be negative")
	}
	return c.validateTools(reg)
}

func (c Config) validateTools(reg *tools.Registry) error {
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		if err := toolcall.CheckTimeout(tool, c.Margin); err != nil {
			return fmt.Errorf("dispatcher: tool %q: %w", name, err)
		}
	}
	return nil
}
