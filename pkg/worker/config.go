package worker

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Config configures a [Worker]. Start from [DefaultConfig].
type Config struct {
	// Name identifies the process, for example by host and process id. The database uses it to
	// offer a woken run first to the worker that has cached it.
	Name string
	// Slots is the maximum number of runs that execute at once. A parked run uses no slot. During a
	// model call, a run lends its slot to the workflows that call no model.
	Slots int
	// Queues lists the queues from which runs are acquired.
	Queues []string
	// Models names the models of the agent workflow, so that operators can be warned about a task whose model no worker
	// lists. It is optional, and does not affect which runs are acquired.
	Models []string
	// PollInterval is the mean time between polls for runs when no notification arrives.
	PollInterval time.Duration
	// LeaseTTL is how long a lease lasts without a renewal.
	LeaseTTL time.Duration
	// HeartbeatInterval is the time between two renewals.
	HeartbeatInterval time.Duration
	// HeartbeatTimeout bounds one attempt to renew or to confirm a lease.
	HeartbeatTimeout time.Duration
	// TrustMargin is how long before its expiry the worker stops trusting a lease.
	TrustMargin time.Duration
	// ParkAfter is how long a waiting run keeps its slot. A run that waits for a call keeps its slot five times as long if no
	// other run needs the slot. The run may park earlier if the tool is slow or congested.
	ParkAfter time.Duration
	// CacheBytes bounds the estimated memory of parked executions that are kept to avoid a replay. Zero disables the
	// cache. The fixed overhead of a Python app's executions is counted separately, and may use up to another
	// CacheBytes.
	CacheBytes int
	// DrainTimeout is how long running steps may continue after the context of Run has ended.
	DrainTimeout time.Duration
	// RetryBase and RetryCap bound the backoff after a failed attempt.
	RetryBase time.Duration
	RetryCap  time.Duration
	// Tools maps each tool to its capabilities, which are stored with every operation. A run that
	// calls any other tool is parked, because another worker may have that tool. A key can be a
	// pattern such as "fs.*".
	Tools map[string]tools.Capabilities
	// Prefilter, if not nil, is consulted before each poll of the queue.
	Prefilter Prefilter
	// Tracer creates the spans of executions. Nil disables tracing.
	Tracer *tracing.Tracer
	// Seal encrypts the request fields that the tools' data policies hide. Nil disables encryption.
	Seal workflow.Seal
	// ActiveBytes limits the total size of the inputs, journals and responses of the large runs that execute at once. A
	// run is large from 256 KiB. The limit is checked before a run starts, so the total can exceed it. Those runs use
	// about four times their size in memory. Zero means no limit.
	ActiveBytes int
}

// DefaultConfig returns settings for a database in the same region.
func DefaultConfig() Config {
	return Config{
		Slots:             100,
		Queues:            []string{"default"},
		PollInterval:      time.Second,
		LeaseTTL:          30 * time.Second,
		HeartbeatInterval: 5 * time.Second,
		HeartbeatTimeout:  2 * time.Second,
		TrustMargin:       2 * time.Second,
		ParkAfter:         2 * time.Second,
		CacheBytes:        32 << 20,
		DrainTimeout:      30 * time.Second,
		RetryBase:         time.Second,
		RetryCap:          5 * time.Minute,
	}
}

// Validate checks each setting and the relations between them.
func (c Config) Validate() error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("worker config: %w: "+format, append([]any{protocol.ErrInvalid}, args...)...)
	}
	switch {
	case c.Slots < 1:
		return refuse("Slots must be at least 1, not %d", c.Slots)
	case len(c.Queues) == 0:
		return refuse("Queues is empty")
	case c.PollInterval <= 0:
		return refuse("PollInterval must be positive, not %s", c.PollInterval)
	case c.ParkAfter <= 0:
		return refuse("ParkAfter must be positive, not %s", c.ParkAfter)
	case c.CacheBytes < 0:
		return refuse("CacheBytes must not be negative, not %d", c.CacheBytes)
	case c.ActiveBytes < 0:
		return refuse("ActiveBytes must not be negative, not %d", c.ActiveBytes)
	case c.DrainTimeout <= 0:
		return refuse("DrainTimeout must be positive, not %s", c.DrainTimeout)
	case c.RetryBase <= 0 || c.RetryCap < c.RetryBase:
		return refuse("RetryBase %s must be positive and at most RetryCap %s", c.RetryBase, c.RetryCap)
	}
	if err := c.timing().Validate(); err != nil {
		return fmt.Errorf("worker config: lease: %w", err)
	}
	return nil
}

func (c Config) timing() protocol.LeaseTiming {
	return protocol.LeaseTiming{
		TTL:      c.LeaseTTL,
		Interval: c.HeartbeatInterval,
		Timeout:  c.HeartbeatTimeout,
		Margin:   c.TrustMargin,
	}
}
